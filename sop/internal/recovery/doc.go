// Package recovery decides how Patroni's clusters come back after a restore or a rebuild of etcd.
//
// Patroni obeys its keys without comparing data, so a wrong key can lose committed rows. A paused
// Patroni promotes nothing and runs no initdb. A recovery therefore has two phases:
//
//  1. NewSeed makes the keys that the new cluster starts with. They pause every scope, and give it
//     its present configuration.
//  2. With etcd running, Decide reads every instance of a scope, and chooses the one whose WAL
//     contains that of all others (see rule.go). It becomes the primary, and only then is the scope resumed.
//
// A planned outage has the same second phase. Its first is Live.PauseEdits, in the running cluster.
// A repair that keeps the data of etcd fences the instances that may lack rows (see fencing.go), and has the second
// phase only if Returns finds that a scope needs it.
//
// Whatever cannot be proved leaves the scope paused, which costs time and no data.
//
// The package only reads a View. Package step has the steps, and package engine makes the changes.
package recovery
