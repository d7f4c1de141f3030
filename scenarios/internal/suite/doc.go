// Package suite holds the built-in scenarios, one file per suite.
//
// They are tables in the words of vocabulary.go:
//
//	{Name: "leader-paused-at-promote", Suites: []string{"learner"}, Tier: PR, Start: oneSpare(),
//		Strikes:   []Strike{brief(recorded(sop.StepPromote), fault.Pause(fault.Leader), partitionTime)},
//		Procedure: addSpare, Ending: survives(sameAgain)},
//
// sweeps.go has the kill sweeps of each procedure, walk.go the random walk, and mistakes.go the
// faults that an administrator causes by hand. The package only describes scenarios, and runs none.
package suite
