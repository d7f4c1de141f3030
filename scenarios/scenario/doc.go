// Package scenario defines what a scenario is, validates it, and describes it.
//
//	scenario.go, start.go, ending.go   the types
//	fault_kinds.go, fault_spec.go      the faults that users can name, and their syntax
//	fault_text.go                      the spec of a given fault
//	terms.go                           the special starts and the extra checks that users can name
//	procedure*.go                      one record per procedure: its steps, invariants and goals
//	on_twin.go                         moving a scenario to a user's inventory
//	swarm.go                           random faults from the seed
//
// It may read inventories. It starts no lab and runs no command.
package scenario
