// Package engine runs a plan. A Runner observes the cluster, checks the safeguards and those of
// package rules, and takes the lock. For each step it records the action in the journal,
// executes it, and waits until the step's condition holds.
//
// Every action on a member or a host is executed from here, by package perform. The engine knows a
// procedure only by its plan and its traits. It reports through the journal and prints nothing.
package engine
