// Package suite returns the built-in scenarios. It reads most of them from the files in scenarios/suites, and
// computes the others:
//
//	sweeps.go    the kill sweeps of each procedure
//	layouts.go   the procedures on each layout
//	walk.go      the random walk
//
// The package only describes scenarios, and runs none.
package suite
