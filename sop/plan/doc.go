// Package plan defines what a procedure returns: a Plan of steps, each with at most one
// action, the safeguards that must hold before it, and the condition that shows it is done.
// It also defines refusals, step IDs and timeouts, and formats a plan for a dry run.
//
// An action is a value. It declares its effects and the command that makes them by hand, and
// package engine executes it. This package reads a View. It does not connect to a host or
// to etcd, and it knows the built-in procedures only by their traits.
package plan
