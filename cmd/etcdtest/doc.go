// Package etcdtest starts real etcd clusters for Go tests, runs etcdrill's procedures on
// them, and injects faults.
//
//	func TestWritesWithoutTheLeader(t *testing.T) {
//		c := etcdtest.Start(t, etcdtest.WithMembers(3))
//		require.NoError(t, c.Inject(t.Context(), "pause:leader"))
//		// use c.Client(), or c.Endpoints() and c.ClientConfig()
//	}
//
// Start returns a [scenarios.Cluster], and removes it when the test ends. RunScenario runs a
// [scenarios.Scenario] under load, with all built-in checkers and your own. [RunSuite] runs
// scenario files or a built-in suite, with a subtest for each scenario. [KillAtEachStep] tests that a
// procedure can resume, and [RunClientFaults] that a service survives etcd's faults. All of them know the targets of [cli.Register].
//
// No etcd or etcdrill binary and no TestMain is needed: the lab starts the test binary again
// as its members and as etcdrill, and this package's init function takes over in those
// processes. Packages that are initialized before it are initialized there too, so start
// servers and create files in TestMain, not in init.
//
// Logs, journals and reports go to the test's ArtifactDir. Run go test -artifacts to keep them.
//
// The manual page is docs/lab/ci.md, and _examples has tests to start from.
package etcdtest
