// Package scenarios runs procedures on labs, under load and faults. It then checks the final
// state of the cluster and the history that the clients recorded.
//
// The author of a test needs these names:
//
//   - [Scenario] is one test of a command, which may be a [sop.Target] of your own.
//   - [Start] is the cluster to begin with.
//   - [Strike] is a fault, and [At] is when it starts. [ParseFaults] makes both from text.
//   - [Ending] says how the command must end, and what runs after it.
//   - [Sweep] kills the command at each step, and runs it again.
//   - [NewInspection] makes a check of your own, which gets a [Cluster].
//   - [Result] has the [Verdict] and its reasons.
//
// In a Go test, run a scenario with package cmd/etcdtest; see docs/lab/ci.md. Other programs
// call [RunSuite].
//
//	faults, err := scenarios.ParseFaults("pause:follower@promote+1s", "addMember")
//	require.NoError(t, err)
//	etcdtest.RunScenario(t, scenarios.Scenario{
//		Name: "add", Start: scenarios.Start{Spares: 1},
//		Procedure: "addMember 10.10.10.13", Strikes: faults,
//	})
//
// The etcdrill process pauses at each state of each step, so a fault can start exactly before
// a step such as "promote". If a fault was never triggered or never took effect, the verdict is
// [Unknown], because the run proves nothing. Every run leaves a directory with a [Summary], a
// report, the journals, the clients' history and the members' logs.
//
// This package has the names that the manual shows, and those keep working. Most are aliases. The packages
// behind them describe the fields and methods, and may change in every other respect; README.md has their map.
package scenarios
