// Package capture is the format of a capture: a description of a cluster from which a lab can
// be built, without secrets or data. docs/lab/rehearsals.md describes it for users.
//
// A capture may come from anybody. It therefore has no free text that a lab uses: each value
// must pass the rule that its field names in the tag "rule". The same rules restrict what is
// written, so a value that could hold a secret is left out, and noted in Capture.Unknown.
package capture
