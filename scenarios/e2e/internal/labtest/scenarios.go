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

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
)

// PlaySpec returns the settings for a scenario with seed 1, in temporary directories.
func PlaySpec(t *testing.T) execute.PlaySpec {
	t.Helper()
	return execute.PlaySpec{Executable: Program(t), Root: t.TempDir(), Out: t.TempDir(), Seed: 1, Loopback: !HasNamespaces(t)}
}

// ContainerSuite selects the container lab, or skips the test.
func ContainerSuite(t *testing.T) scenarios.SuiteSpec {
	if _, err := container.Answers(t.Context()); err != nil {
		t.Skip("NOT TESTED: this test needs Docker:", err)
	}
	root, err := os.MkdirTemp("", "runbooks") // sockets need a short path
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	return scenarios.SuiteSpec{Lab: "container", Machines: scenarios.MachineSpec{Root: root, Cache: EtcdCache(t), Path: os.Getenv("PATH")}}
}

// RunScenarios runs the scenarios that match a pattern, and returns their summaries by name.
func RunScenarios(t *testing.T, spec scenarios.SuiteSpec, pattern string) map[string]*scenarios.Summary {
	spec.Pattern, spec.Report = pattern, t.Output()
	spec.PlaySpec = scenarios.PlaySpec{Seed: 1, Executable: Program(t), Root: t.TempDir(), Out: OutputDir(t), Cache: EtcdCache(t)}
	res, err := scenarios.RunSuite(t.Context(), spec)
	require.NoError(t, err)
	sums := map[string]*scenarios.Summary{}
	for _, r := range res.Results {
		sums[r.Scenario.Name] = &r.Summary
	}
	return sums
}

// RequireLabsAgree requires the same outcome of each scenario that ran on both labs.
func RequireLabsAgree(t *testing.T, embedded, container map[string]*scenarios.Summary) {
	t.Helper()
	compared := 0
	var disagreements []string
	for name, real := range container {
		simulated, ran := embedded[name]
		if !ran || real.Verdict == scenarios.Skipped || simulated.Verdict == scenarios.Skipped {
			continue
		}
		if isStarved(simulated) || isStarved(real) {
			testenv.Starved(t, name)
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
	require.GreaterOrEqual(t, compared, 2, "too few scenarios ran on both labs")
}

func isStarved(sum *scenarios.Summary) bool {
	return sum.Verdict == scenarios.Unknown && strings.Contains(strings.Join(sum.Reasons, " "), "starved of CPU")
}

// LabsAgree reports whether both labs have decided, and with the same outcome.
func LabsAgree(simulated, real *scenarios.Summary) bool {
	isDecided := simulated.Verdict == scenarios.Pass || simulated.Verdict == scenarios.Violation
	return isDecided && OutcomeOf(simulated) == OutcomeOf(real)
}

// OutcomeOf returns a run's verdict. A pass includes its warnings and its expected violations.
func OutcomeOf(sum *scenarios.Summary) string {
	var notes []string
	if sum.Verdict != scenarios.Pass {
		return string(sum.Verdict)
	}
	for _, f := range sum.Warnings {
		notes = append(notes, f.Checker)
	}
	for _, f := range sum.Checks {
		if f.Verdict == scenarios.Violation {
			notes = append(notes, f.Checker)
		}
	}
	slices.Sort(notes)
	return strings.Join(append([]string{string(sum.Verdict)}, slices.Compact(notes)...), ", ")
}

// RunEmbedded is RunScenarios on embedded labs.
func RunEmbedded(t *testing.T, pattern string) map[string]*scenarios.Summary {
	return RunScenarios(t, scenarios.SuiteSpec{Lab: "embedded"}, pattern)
}

// RunOnTwoContainerLabs divides the scenarios between two labs. Such a lab runs one scenario at
// a time, and uses about one processor.
func RunOnTwoContainerLabs(t *testing.T, pattern string) map[string]*scenarios.Summary {
	specs := []scenarios.SuiteSpec{ContainerSuite(t), ContainerSuite(t)}
	shares := make([]map[string]*scenarios.Summary, len(specs))
	var labs sync.WaitGroup
	for i, spec := range specs {
		spec.Shard = scenarios.Shard{Index: i + 1, Count: len(specs)}
		labs.Go(func() {
			t.Run(fmt.Sprint("lab", i+1), func(t *testing.T) { shares[i] = RunScenarios(t, spec, pattern) })
		})
	}
	labs.Wait()
	all := map[string]*scenarios.Summary{}
	for _, share := range shares {
		require.NotEmpty(t, share, "a lab has run no scenario")
		maps.Copy(all, share)
	}
	return all
}
