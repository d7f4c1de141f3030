package etcdtest

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/cmd/cli"
	"github.com/etcdrill/etcdrill/cmd/internal/labdir"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/target"
)

// init takes over if a lab has started this binary.
func init() {
	embedded.Main(os.Args)
	procedure := startedAsEtcdrill() && os.Getenv(target.EnvRegisters) != "true"
	isTool := slices.Contains([]string{"etcdctl", "etcdutl", "etcdrill-tool"}, filepath.Base(os.Args[0]))
	if procedure || isTool { // commands in a lab start those
		cli.Main()
	}
}

func startedAsEtcdrill() bool {
	// The harness sets the variable. The arguments of a test are flags, never a target.
	return os.Getenv("ETCDRILL_CALLED") != "" && len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-")
}

// Start creates a cluster in a lab of its own, and removes both when the test ends. It fails
// the test if that is not possible. Tests that call it may run in parallel.
func Start(t testing.TB, options ...Option) *scenarios.Cluster {
	t.Helper()
	spec := configure(t, scenarios.Start{}, options)
	c, err := runner.StartCluster(labContext(t), spec.SuiteSpec, spec.Start)
	if err != nil {
		t.Fatalf("etcdtest: start a cluster: %v", err)
	}
	c.Notices = os.Stderr // the test's log is lost if go test times out
	t.Cleanup(func() {
		if err := c.Close(context.WithoutCancel(t.Context())); err != nil {
			t.Errorf("etcdtest: remove the cluster: %v", err)
		}
	})
	return c
}

// RunScenario runs a scenario in a lab of its own and logs the result. Any verdict other than
// pass fails the test, also that of a scenario that the lab cannot run. Options override the
// scenario's Start. With WithInventory, the built-in addresses in the scenario, from
// 10.10.10.10 on, stand for the inventory's hosts and then the spares.
func RunScenario(t testing.TB, sc scenarios.Scenario, options ...Option) scenarios.Result {
	t.Helper()
	spec := configure(t, sc.Start, options)
	sc.Start = spec.Start
	spec.Source, spec.Group = &scenarios.SuiteSource{Scenarios: []scenarios.Scenario{sc}}, sc.Start.Group
	res, err := scenarios.RunSuite(labContext(t), spec.SuiteSpec)
	if err != nil {
		t.Fatalf("etcdtest: run scenario %s: %v", sc.Name, err)
	}
	report(t, sc, res)
	return res.Results[0]
}

// report logs the result of one scenario, and fails the test unless it has passed.
func report(t testing.TB, sc scenarios.Scenario, res scenarios.SuiteResult) {
	t.Helper()
	for _, r := range res.Results { // a kill sweep has several
		if r.Verdict != scenarios.Pass && (r.Verdict != result.Skipped || res.Verdict != scenarios.Pass) {
			t.Errorf("%setcdtest: scenario %s: %s: %s",
				describeKill(sc, r.Scenario), r.Scenario.Name, r.Verdict, strings.Join(r.Reasons, "\n"))
		}
	}
	if r := res.Results[0]; r.Dir != "" {
		t.Log("\n" + r.Summary.Text())
	}
}

// labContext is the test's context, with the Docker engine that the user has named.
func labContext(t testing.TB) context.Context {
	return container.WithEngine(t.Context(), os.Getenv("DOCKER_HOST"))
}

// configure applies options to the defaults.
func configure(t testing.TB, start scenarios.Start, options []Option) settings {
	t.Helper()
	if startedAsEtcdrill() { // a lab's process is running the tests, and must not start more labs
		fmt.Fprintln(os.Stderr, "Error: cli.Register was called too late: call it from an init function")
		os.Exit(output.ExitUsage)
	}
	if os.Getenv(envInstance) != "" {
		t.Fatal("etcdtest: an instance of RunClientFaults runs its test up to that call, so the test must start no lab before it")
	}
	s, err := defaults(t.ArtifactDir())
	s.Start = start
	for _, apply := range options {
		if err == nil {
			err = apply(&s)
		}
	}
	if err != nil {
		t.Fatalf("etcdtest: %v", err)
	}
	if s.Lab == "container" || runtime.GOOS != "linux" { // not always: it affects the test's own use of testcontainers
		for name, value := range container.Environment() {
			os.Setenv(name, value)
		}
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("etcdtest: WithSeed(%d) repeats the random choices; go test -artifacts keeps the logs in %s", s.Seed, s.Out)
		}
	})
	return s
}

func defaults(artifacts string) (s settings, err error) {
	s.Seed, s.Lab, s.Machines.Path = rand.Int64(), os.Getenv("ETCDRILL_LAB"), os.Getenv("PATH")
	if s.Executable, err = os.Executable(); err != nil {
		return s, fmt.Errorf("find the test binary: %w", err)
	}
	if s.Root, err = labdir.Embedded(); err != nil {
		return s, err
	}
	if s.Machines.Root, s.Cache, err = labdir.Container(); err != nil {
		return s, err
	}
	s.Machines.Cache = s.Cache
	s.Out, err = os.MkdirTemp(artifacts, "etcd-")
	return s, err
}
