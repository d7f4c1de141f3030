// Package moment names the points in a run at which a fault can start or an invariant is checked.
//
// A Moment is a point that a run has reached. An At is a pattern for such points. The steps of a
// script are cluster events, calls and lines of output (script.go), and the tasks of a playbook
// (task.go). Step titles of the first release still match (legacy_titles.go).
//
// It has only pure functions. It does not pause a process: package hook does that.
package moment
