// Package execute runs one list of commands on one lab, under load and faults, and collects the
// evidence that package judge reads.
//
//	run.go, phases.go     Run builds the lab; the Executor runs the set-up, the test and the checks
//	command.go            one Invocation, from its preparation on; verdict.go judges how it has exited
//	play.go, scenario*.go Play turns a scenario into phases
//	injector*.go          faults, and the invariants at each moment
//	script*.go, shell*.go a user's runbook and shell commands
//	disaster.go           a script that begins on a cluster that does not work
//	lab_limit.go          the verdict of a script that needs what its lab lacks
//	health_interval.go    the wait for a settled cluster before a script
//	turn.go               a cluster that is prepared before its faults are known
//	load.go, postgres.go  the clients
//	workload*.go          the user's own client
//	collect.go            what the checkers get; summarize.go measures each command
//	cluster*.go           Cluster, for Go tests and users' checks
//
// It checks how a command exited and which files it changed. Other checks belong in package judge.
// It does not select scenarios, read their files, or know the built-in ones.
package execute
