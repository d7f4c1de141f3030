package etcdtest

import (
	"reflect"
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

// RunSuite runs what scenario:run would for a pattern: scenario files, directories of them, or built-in tiers,
// suites and names. Each scenario is a subtest with its name, so go test -run picks among them. The subtests
// run in parallel, except on the container lab. One that the lab cannot run is skipped, with the reason.
//
// It takes the options WithInventory, WithLab, WithSeed and WithVersion.
func RunSuite(t *testing.T, pattern string, options ...Option) {
	t.Helper()
	runSubtests(t, configure(t, scenarios.Start{}, options), pattern, func([]scenarios.Result) {})
}

// runSubtests calls ended after the last subtest. The result of one that has not run is zero.
func runSubtests(t *testing.T, selection settings, pattern string, ended func([]scenarios.Result)) {
	t.Helper()
	if !reflect.DeepEqual(selection.Start, scenarios.Start{Etcd: selection.Start.Etcd}) {
		t.Fatal("etcdtest: each scenario of a suite has its own cluster; remove WithMembers, WithSpares and WithStart")
	}
	selection.Pattern = pattern
	selection.Etcd = selection.Start.Etcd
	all, err := selection.Select(t.Context())
	if err != nil {
		t.Fatalf("etcdtest: %v", err)
	}
	results := make([]scenarios.Result, len(all))
	t.Cleanup(func() { ended(results) })
	for i, sc := range all {
		t.Run(runner.SituationName(sc), func(t *testing.T) {
			if selection.Lab != "container" {
				t.Parallel()
			}
			spec := configure(t, sc.Start, []Option{WithLab(selection.Lab), WithSeed(selection.Seed)})
			runSelected(t, sc, spec.SuiteSpec, &results[i])
		})
	}
}

func runSelected(t *testing.T, sc scenarios.Scenario, spec scenarios.SuiteSpec, kept *scenarios.Result) {
	t.Helper()
	if sc.Start.Postgres != nil && spec.Lab != "container" {
		t.Skip(`NOT TESTED: PostgreSQL needs WithLab("container"), or ETCDRILL_LAB=container`)
	}
	spec.Source = &scenarios.SuiteSource{Scenarios: []scenarios.Scenario{sc}}
	spec.Count = 1 // otherwise the random walk would never end
	res, err := scenarios.RunSuite(labContext(t), spec)
	if err != nil {
		t.Fatalf("etcdtest: run scenario %s: %v", sc.Name, err)
	}
	*kept = res.Results[0]
	if kept.Verdict == result.Skipped {
		t.Skip("NOT TESTED: " + strings.Join(kept.Reasons, "; "))
	}
	report(t, sc, res)
}
