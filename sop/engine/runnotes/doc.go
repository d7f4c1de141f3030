// Package runnotes builds the notes that a run prints about a site, such as where it has set data aside.
package runnotes
