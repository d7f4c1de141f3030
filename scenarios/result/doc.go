// Package result holds the result of a run: its verdict, its Summary, and the directory that stores it.
//
// It formats a summary for the terminal (text*.go) and for package report (html.go), and writes and
// reads the files of a run (rundir.go, saved_run.go). JSON keys and file names are promises to users.
//
// It combines the findings of the checks into the verdict. It runs no check, and never connects to a lab.
package result
