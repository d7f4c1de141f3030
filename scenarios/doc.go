// Package scenarios plays procedures on labs, under load, and judges what is
// left of the cluster and of what its clients were told.
//
// A Rig is a lab with an inventory and operators for it: in this process, for
// tests, or as processes of their own, which can be killed. The Drill is the
// standard play: a cluster from its creation to its end, on real members, with eight
// clients writing all the while and an operator that is killed halfway. A Rehearsal is
// one procedure on a twin of the user's own cluster.
//
// A Scenario is a procedure under faults, as a row of data: the cluster that it
// begins with, the strikes and their moments, how it has to end, and what is
// looked at beside what is always looked at. The operator waits at a gate at
// every moment of its run, so a strike comes exactly before the step "promote":
//
//	{Name: "leader-paused-at-promote", Suites: []string{"learner"}, Tier: PR, Start: grows(),
//		Strikes:   []Strike{brief(recorded(sop.StepPromote), fault.Pause(fault.Leader), partition)},
//		Procedure: addSpare, Ending: survives(sameAgain)},
//
// A strike that never struck, or never bit, makes the verdict unknown: it
// proves nothing. Each scenario is played on an embedded lab of its own, or one
// after the other on the container lab.
//
// Every run leaves a directory with the journal of every operator, the history of
// every client, the members' logs, and a summary.
//
// # Files
//
// What is tested:
//
//	scenario.go, moment.go     the types that a scenario is written in
//	procedure*.go              one record per procedure: steps, invariants, goals, sweeps, rehearsal
//	suites.go, suite_*.go      the built-in scenarios, one file per suite
//	follow_remedy.go, mistakes.go   suite diagnosis: following the advice of status, and its faults
//	kill_sweep.go, soak.go     scenarios generated from kill points and from the seed
//	mutant*.go                 deliberate bugs that the scenarios must detect
//
// How it runs:
//
//	select.go, shard.go        choose scenarios
//	run.go                     run several in parallel
//	scenario_run.go            turn one scenario into a list of commands
//	execute.go, command.go     run those commands as processes
//	gate.go, kill_points.go    pause or kill such a process at a step
//	fault_injector.go          inject and remove faults
//	workload.go                the clients
//	rig.go, lab_*.go           the embedded lab and the container lab
//	cluster_*.go               queries to the members
//
// What is checked:
//
//	invariants.go              at a step, while the procedure waits
//	goal.go                    when a procedure exits with status 0
//	inspections.go             at the end of a scenario
//	checkers.go, file_audit.go histories, journals and files, with package lab/check
//	evidence.go, rundir.go     the run directory, and scenario:check
//	summary.go, report.go, run_report.go, junit.go, coverage.go   the results
//	report_html.go             report.html and the index, with package internal/report
//
// The other entry points are in drill.go, rehearse*.go, story*.go, bench*.go
// and shrink.go.
package scenarios
