package labtest

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

// PlaySpec returns the settings for a scenario with seed 1, in temporary directories.
func PlaySpec(t *testing.T) execute.PlaySpec {
	t.Helper()
	return execute.PlaySpec{Executable: Program(t), Root: t.TempDir(), Out: t.TempDir(), Seed: 1, Loopback: !HasNamespaces(t)}
}

// ContainerSuite selects the container lab, or skips the test.
func ContainerSuite(t *testing.T) runner.SuiteSpec {
	if _, err := container.Answers(t.Context()); err != nil {
		t.Skip("NOT TESTED: this test needs Docker:", err)
	}
	root, err := os.MkdirTemp("", "runbooks") // sockets need a short path
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	return runner.SuiteSpec{Lab: "container", Machines: rig.MachineSpec{Root: root, Cache: EtcdCache(t), Path: os.Getenv("PATH")}}
}

// RunScenarios runs the scenarios that match a pattern, and returns their summaries by name.
func RunScenarios(t *testing.T, spec runner.SuiteSpec, pattern string) map[string]*result.Summary {
	spec.Pattern, spec.Report = pattern, t.Output()
	spec.PlaySpec = execute.PlaySpec{Seed: 1, Executable: Program(t), Root: t.TempDir(), Out: OutputDir(t), Cache: EtcdCache(t)}
	res, err := runner.RunSuite(t.Context(), spec)
	require.NoError(t, err)
	sums := map[string]*result.Summary{}
	for _, r := range res.Results {
		sums[r.Scenario.Name] = &r.Summary
	}
	return sums
}

// RequireLabsAgree requires the same outcome of each scenario that ran on both labs, and at least so many of those.
func RequireLabsAgree(t *testing.T, embedded, container map[string]*result.Summary, atLeast int) {
	t.Helper()
	compared := 0
	var disagreements []string
	for name, real := range container {
		simulated, ran := embedded[name]
		if !ran || real.Verdict == result.Skipped || simulated.Verdict == result.Skipped {
			continue
		}
		compared++
		t.Logf("%s: %s on the container lab, %s on the embedded lab", name, OutcomeOf(real), OutcomeOf(simulated))
		if !LabsAgree(simulated, real) {
			t.Logf("container: %s\nembedded: %s", real.Text(), simulated.Text())
			disagreements = append(disagreements, fmt.Sprintf("%s: container: %s %q; embedded: %s %q",
				name, OutcomeOf(real), real.Reasons, OutcomeOf(simulated), simulated.Reasons))
		}
	}
	require.Empty(t, disagreements, "the labs disagree, or do not know")
	require.GreaterOrEqual(t, compared, atLeast, "too few scenarios ran on both labs")
}

// LabsAgree reports whether both labs have decided, and with the same outcome.
func LabsAgree(simulated, real *result.Summary) bool {
	isDecided := simulated.Verdict == result.Pass || simulated.Verdict == result.Violation
	return isDecided && OutcomeOf(simulated) == OutcomeOf(real)
}

// OutcomeOf returns a run's verdict. A pass includes its warnings and its expected violations.
func OutcomeOf(sum *result.Summary) string {
	var notes []string
	if sum.Verdict != result.Pass {
		return string(sum.Verdict)
	}
	for _, f := range sum.Warnings {
		notes = append(notes, f.Checker)
	}
	for _, f := range sum.Checks {
		if f.Verdict == result.Violation {
			notes = append(notes, f.Checker)
		}
	}
	slices.Sort(notes)
	return strings.Join(append([]string{string(sum.Verdict)}, slices.Compact(notes)...), ", ")
}

// RunEmbedded is RunScenarios on embedded labs.
func RunEmbedded(t *testing.T, pattern string) map[string]*result.Summary {
	return RunScenarios(t, runner.SuiteSpec{Lab: "embedded"}, pattern)
}

// RunOnTwoContainerLabs divides the scenarios between two labs. Such a lab runs one scenario at
// a time, and uses about one processor.
func RunOnTwoContainerLabs(t *testing.T, pattern string) map[string]*result.Summary {
	specs := []runner.SuiteSpec{ContainerSuite(t), ContainerSuite(t)}
	shares := make([]map[string]*result.Summary, len(specs))
	var labs sync.WaitGroup
	for i, spec := range specs {
		spec.Shard = runner.Shard{Index: i + 1, Count: len(specs)}
		labs.Go(func() {
			t.Run(fmt.Sprint("lab", i+1), func(t *testing.T) { shares[i] = RunScenarios(t, spec, pattern) })
		})
	}
	labs.Wait()
	all := map[string]*result.Summary{}
	for _, share := range shares {
		require.NotEmpty(t, share, "a lab has run no scenario")
		maps.Copy(all, share)
	}
	return all
}
