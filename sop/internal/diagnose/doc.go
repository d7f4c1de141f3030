// Package diagnose is the command status. The rules in rules_*.go find known failures in a View,
// remedy_*.go builds the commands that repair them, and report*.go formats the result.
//
// A rule reads only a View. It may plan a procedure, to learn whether a remedy would be refused,
// but it never runs one. No lower layer calls a rule.
package diagnose
