// Package runner selects scenarios, runs them in parallel, and reports their results.
//
//	select.go, shard.go               which scenarios run
//	run.go, queue.go                  running them; sweep.go adds kill points, walk.go random scenarios
//	fallback.go                       the second run of a script, on the container lab
//	text.go, junit.go, markdown.go    the reports, with coverage.go and index.go
//	shrink*.go                        minimizing a scenario that fails
//	mutant*.go                        showing that the scenarios detect deliberate bugs
//
// It leaves each single run to package execute, and never connects to a member.
package runner
