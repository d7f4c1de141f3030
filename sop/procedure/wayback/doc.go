// Package wayback finds the command that undoes a run, for its last lines.
package wayback
