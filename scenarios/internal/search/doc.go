// Package search searches for the smallest set of faults under which a command harms a
// cluster. It starts no lab: the caller provides the function that runs a trial.
//
//	plan.go     which faults are tried at which moments, and in what order
//	search.go   running trials within a budget, and grouping and confirming what they find
//	pace.go     how many trials run in parallel
//	shrink.go   reducing a failing input
package search
