// Package diagnose finds the known failures of a cluster. Examine observes it, and each rule in rules_*.go
// finds one failure in that View and asks package remedy for its commands. ApplyRules then refers each
// diagnosis to one that explains it (consequences.go), or offers its commands (offer.go).
// Package report prints the result.
//
// A failure needs a rule only if there is a repair to offer: package service quotes the evidence for any other.
// A rule reads only a View, and never runs a procedure. No lower layer calls a rule.
package diagnose
