// Package engine runs a plan. A Runner observes the cluster, checks the safeguards and the rules
// against data loss, and takes the lock. For each step it records the action in the journal,
// executes it, and waits until the step's condition holds.
//
// Every action on a member or a host is executed here. The package knows a procedure only by its
// plan and its traits, which it gets from package procedure. It reports through the journal and
// prints nothing.
package engine
