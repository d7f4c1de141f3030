package runner

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func TestParseShard(t *testing.T) {
	for _, text := range []string{"1/1", "2/4", "40/40"} {
		s, err := ParseShard(text)
		require.NoError(t, err)
		require.Equal(t, text, s.String())
	}
	for text, want := range map[string]string{
		"": "use I/N", "2": "use I/N", "a/b": "use I/N", "1/2/3": "use I/N", "1/99999999999999999999": "use I/N",
		"0/4": "the first is 1/4", "5/4": "the last is 4/4", "-1/4": "the first is 1/4", "0/0": "at least 1", "1/-2": "at least 1",
	} {
		_, err := ParseShard(text)
		require.ErrorContains(t, err, want, text)
	}
	_, err := RunSuite(t.Context(), SuiteSpec{Pattern: "add", Shard: Shard{3, 2}})
	require.ErrorIs(t, err, scenario.ErrScenario)
	_, err = RunMutants(t.Context(), SuiteSpec{Shard: Shard{0, 2}}, nil)
	require.ErrorIs(t, err, scenario.ErrScenario)
}

// dryRun returns the runs that a spec reports, without a lab. Every kill sweep finds
// 30 steps, in an order that differs from shard to shard.
func dryRun(t *testing.T, spec SuiteSpec) (names []string, total int) {
	all, err := suite.All(spec.Pattern, spec.Seed)
	require.NoError(t, err)
	picked, err := Pick(all, spec.Pattern)
	require.NoError(t, err)
	runs, twins := spec.schedule(picked)
	for _, a := range runs {
		a.result = execute.Result{Scenario: a.sc, Seed: a.seed, Verdict: result.Pass}
		if !a.sweeps {
			continue
		}
		for step := range 30 {
			kind := step % 10
			if a.sc.Sweep.Points == 0 {
				kind = (step + spec.Shard.Index) % 10
			}
			for _, state := range []journal.State{journal.Began, journal.Recorded, journal.Sent, journal.Answered} {
				a.result.Points = append(a.result.Points, moment.Moment{N: len(a.result.Points) + 1, Step: step + 1, StepID: plan.StepIDs()[kind], State: state})
			}
		}
		spec.expandSweep(a)
		for _, p := range a.points {
			p.result = execute.Result{Scenario: p.sc, Seed: p.seed, Verdict: result.Pass}
		}
	}
	for _, r := range append(resultsOf(runs), twins...) {
		names = append(names, fmt.Sprint(r.Scenario.Name, " ", r.Seed))
		total += cost(r.Scenario)
	}
	return names, total
}

func TestShardsRunEverythingOnce(t *testing.T) {
	testenv.Slow(t)
	for _, spec := range []SuiteSpec{
		{Pattern: "smoke"}, {Pattern: "pr"}, {Pattern: "nightly"}, {Pattern: "learner,restart"}, {Pattern: "add", Count: 9},
		{Pattern: "sweep-add"}, {Pattern: "sweep-restart,restart", Count: 2}, {Pattern: "sweep-*.began.*"}, {Pattern: "walk-3,walk-4"},
	} {
		whole, _ := dryRun(t, spec)
		require.NotEmpty(t, whole)
		slices.Sort(whole)
		for _, n := range []int{1, 2, 3, 7} {
			var together []string
			for i := 1; i <= n; i++ {
				spec.Shard = Shard{i, n}
				names, _ := dryRun(t, spec)
				together = append(together, names...)
			}
			slices.Sort(together)
			require.Equal(t, whole, together, "%s in %d shards", spec.Pattern, n)
		}
	}
}

func TestShardsAreEven(t *testing.T) {
	testenv.Slow(t)
	for _, pattern := range []string{"pr", "nightly", "learner", "sweep-migrate"} {
		for _, n := range []int{2, 4, 5} {
			var sizes, costs []int
			for i := 1; i <= n; i++ {
				names, cost := dryRun(t, SuiteSpec{Pattern: pattern, Shard: Shard{i, n}})
				sizes, costs = append(sizes, len(names)), append(costs, cost)
			}
			require.InEpsilon(t, slices.Max(sizes), slices.Min(sizes), 0.2, "runs of %s: %v", pattern, sizes)
			require.InEpsilon(t, slices.Max(costs), slices.Min(costs), 0.2, "costs of %s: %v", pattern, costs)
		}
	}
	// Dealing these in turn would give all expensive ones to the first shard.
	require.Equal(t, []int{9, 1, 9, 1}, shareOf(Shard{1, 2}, []int{9, 1, 9, 1, 9, 1, 9, 1}, func(n int) int { return n }))
}

func TestFailedSweepIsReportedByEveryShard(t *testing.T) {
	require.Len(t, resultsOf([]*job{{borrowed: true, result: execute.Result{Verdict: result.Violation}}}), 1)
}

func TestShardsOfAWalk(t *testing.T) {
	t.Setenv("PATH", "") // these walks need another etcd, so they are skipped at once
	spec := SuiteSpec{PlaySpec: execute.PlaySpec{Cache: t.TempDir()}, Pattern: "soak", Count: 7, AtOnce: 1, Shard: Shard{2, 3}}
	for suite.WalkScenario(spec.Seed, 1).Start.Etcd == "" || suite.WalkScenario(spec.Seed, 4).Start.Etcd == "" {
		spec.Seed++
	}
	res, err := RunSuite(t.Context(), spec)
	require.NoError(t, err)
	var names []string
	for _, r := range res.Results {
		names = append(names, r.Scenario.Name)
	}
	require.Equal(t, []string{"walk-1", "walk-4"}, names)
}

func TestShardsOfMutants(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel() // each mutant is then reported without a lab
	var want, got []string
	for _, m := range Mutants() {
		want = append(want, m.Name)
	}
	for i := 1; i <= 4; i++ {
		var report strings.Builder
		_, err := RunMutants(ctx, SuiteSpec{Shard: Shard{i, 4}, Report: &report}, nil)
		require.NoError(t, err)
		lines := regexp.MustCompile(`stopped +(\S+)`).FindAllStringSubmatch(report.String(), -1)
		require.InDelta(t, len(want)/4, len(lines), 1)
		for _, line := range lines {
			got = append(got, line[1])
		}
	}
	require.ElementsMatch(t, want, got)
}

func TestEmptyShardPasses(t *testing.T) {
	for _, spec := range []SuiteSpec{{Pattern: "add"}, {Pattern: "add", Lab: "container"}, {Pattern: "soak", Count: 1}} {
		var report strings.Builder
		spec.Shard, spec.Report = Shard{2, 2}, &report
		res, err := RunSuite(t.Context(), spec)
		require.NoError(t, err)
		require.Equal(t, result.Pass, res.Verdict)
		require.Contains(t, report.String(), "shard 2/2 is empty")
	}
	var report strings.Builder
	v, err := RunMutants(t.Context(), SuiteSpec{Shard: Shard{2, 2}, Report: &report}, []string{"no-lock"})
	require.NoError(t, err)
	require.Equal(t, result.Pass, v)
	require.Contains(t, report.String(), "shard 2/2 is empty")
}
