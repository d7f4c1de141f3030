// Package lifecycle has the procedures that create, stop, start, destroy and purge a whole cluster, and pausePatroni.
package lifecycle
