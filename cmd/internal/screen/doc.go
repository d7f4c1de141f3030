// Package screen shows a run on a terminal as a live list of stages.
//
// A finished stage is printed once and scrolls away like any other output. Only
// the running and pending stages, at the bottom, are redrawn.
//
//	console.go   the terminal: permanent text above, a redrawn region below
//	screen.go    the journal that follows a run and updates the console
//	stage.go     the state of one stage, and its lines
package screen
