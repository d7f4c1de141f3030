// Package search searches for the smallest set of faults under which a command harms a
// cluster. It starts no lab: the caller provides the clusters that run the trials.
//
//	plan.go     which faults are tried at which moments
//	order.go    in what order
//	search.go   running trials within a budget, and confirming what they find
//	outcome.go  the results, grouped by cause, and what they leave untried
//	pace.go     how many trials run in parallel, and the clusters that are prepared for them
//	shrink.go   reducing a failing input
package search
