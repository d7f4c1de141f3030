// Package backup has the procedures snapshot and restore.
package backup
