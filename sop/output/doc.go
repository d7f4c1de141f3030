// Package output presents a run: its progress on a terminal or as JSON lines, the summary at its
// end with the next command, and its exit status.
//
// It formats records, refusals and diagnoses. It observes nothing and changes nothing, and no
// other layer may decide anything by its text.
package output
