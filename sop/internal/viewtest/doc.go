// Package viewtest builds a View as a plain value, for the table tests of code that only reads one.
// A row begins with a healthy cluster and says what has happened to it:
//
//	viewtest.New().Stop(A, B).Wipe(B).View()
//
// Nothing runs and no time passes. Package fake has the cluster on which procedures run.
package viewtest
