// Package hook holds the test hooks that run inside an etcdrill process in a lab.
//
// A Gate pauses the process at each moment of its run, until the harness replies through a
// Listener. KillPoints kills it at a numbered point. A Mutant gives it one deliberate bug,
// which the scenarios must detect. Package scenarios exports all three to cmd/cli.
package hook
