// Package scenarios runs procedures on labs under load. It then checks the final state of
// the cluster and the history that the clients recorded.
//
// A Rig is a lab with an inventory. It runs procedures either in this process, for tests,
// or as etcdrill processes, which can be killed. The Drill is the standard run: it takes a
// cluster of real members from creation to destruction while eight clients write, and kills
// one etcdrill process halfway. A rehearsal runs one procedure on a twin, a lab copy of the
// user's own cluster.
//
// A Scenario describes a procedure under faults, as data: the initial cluster, the faults
// and their triggers (Strikes), the expected ending, and extra checks. The etcdrill process
// pauses at a gate at each state of each step, so a fault can start exactly before the step
// "promote":
//
//	{Name: "leader-paused-at-promote", Suites: []string{"learner"}, Tier: PR, Start: grows(),
//		Strikes:   []Strike{brief(recorded(sop.StepPromote), fault.Pause(fault.Leader), partition)},
//		Procedure: addSpare, Ending: survives(sameAgain)},
//
// If a fault was never triggered or never took effect, the verdict is unknown, because the
// run proves nothing. Each scenario gets its own embedded lab. On the container lab they run
// one after another.
//
// Every run leaves a directory with the journal of each etcdrill process, the history of
// the clients, the members' logs, and a summary.
//
// # Files
//
// What is tested:
//
//	scenario.go, moment.go     the types that a scenario is written in
//	scenario_file*.go          scenario files in YAML, with yaml_*.go and scenario.schema.json
//	scenario_init.go           scenario:init, from the templates in starters/
//	scenario_twin.go           a scenario on a twin of a user's inventory
//	procedure*.go              one record per procedure: steps, invariants, goals, sweeps, rehearsal
//	suites.go, suite_*.go      the built-in scenarios, one file per suite
//	follow_remedy.go, mistakes.go   suite diagnosis: following the advice of status, and its faults
//	explore*.go                scenario:explore, with package internal/search
//	scenario_document.go       variants of a scenario file, for explore and for shrink_file.go
//	kill_sweep.go, soak.go     scenarios generated from kill points and from the seed
//	mutant*.go                 run the deliberate bugs of package internal/hook
//
// How it runs:
//
//	select*.go, shard.go       choose scenarios, and find their files
//	run.go                     run several in parallel
//	scenario_run.go            turn one scenario into a list of commands
//	execute.go, command.go     run those commands as processes
//	shell*.go                  run a user's shell command in a lab, with package internal/hosttools
//	script*.go                 run a user's runbook, with faults at the events of cluster_events.go
//	running_lab*.go            lab:shell, lab:exec, lab:fault and lab:logs
//	gate.go                    pause or kill such a process at a step, with package internal/hook
//	fault_injector.go          inject and remove faults
//	fault_timer.go             faults at a time, and repeated
//	scenario_may_stop.go       a command that may stop, as long as it does no harm
//	user_workload.go           the keys load and workload
//	workload.go                the clients
//	rig.go, lab_*.go           create labs; package internal/backend has their common interface
//	postgres_*.go              PostgreSQL, Patroni and vip-manager in a container lab, and their checks
//	cluster*.go                queries to the members, and Cluster, for Go tests and checks
//
// What is checked:
//
//	invariants.go              at a step, while the procedure waits
//	goal.go                    when a procedure exits with status 0
//	inspections.go             at the end of a scenario
//	expectations.go, shell_commands.go   what a scenario file expects, and its own checks
//	checkers.go, file_audit.go histories, journals and files, with package lab/check
//	quorum_*.go                the timeline for quorum-kept, with package internal/quorum
//	survives_restart.go        restart each member after a script
//	cluster_state.go           what changed, with package internal/changes
//	check_list.go, strict.go   the description of each check; -strict
//	cause.go                   put the cause of a failure first
//	twin_capture.go, scenario_capture.go   a lab in the state of a capture, with package internal/twin
//	evidence.go, rundir.go     the run directory, and scenario:check
//	summary.go, report.go, report_effects.go, run_report.go, run_markdown.go, junit.go, coverage.go   the results
//	report_html.go             report.html and the index, with package internal/report
//
// The other entry points are in drill.go, rehearse*.go, story*.go, bench*.go
// and shrink.go.
package scenarios
