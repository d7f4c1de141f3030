// Package diagnose is the command status. Each rule in rules_*.go finds a known failure in a View
// and builds its remedy. remedy_*.go has the parts that remedies share, and checks that they would
// be accepted. report*.go formats the result. A failure needs a rule only if there is a repair to
// offer: package service quotes the evidence for any other.
//
// A rule reads only a View. It may plan a procedure, to learn whether a remedy would be refused,
// but it never runs one. No lower layer calls a rule.
package diagnose
