// Package rehearse runs one procedure on a twin of a user's cluster, and says what to expect in
// production. Without a procedure, that is the drill (drill.go).
//
// setups.go has what the twin needs for each procedure. plans.go compares the changes of the twin's
// plan with production's, and mismatch.go explains a difference. remedy.go follows the advice of status.
//
// It never connects to production: its caller passes in what was read there.
package rehearse
