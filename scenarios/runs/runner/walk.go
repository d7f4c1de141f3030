package runner

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// walk runs random scenarios generated from the seed, until it is interrupted or reaches
// spec.Count or spec.Walk.
func walk(ctx context.Context, spec SuiteSpec) (SuiteResult, error) {
	began := time.Now()
	res := SuiteResult{Seed: spec.Seed}
	fmt.Fprintf(spec.Report, "random walk from seed %d%s: runs until it is interrupted, or -count or -walk is reached\n", spec.Seed, ShardLabel(spec.Shard))
	spec.Lean = true
	batch := spec
	batch.Count = 1 // each is run once
	more := func(n int) bool { return spec.Count == 0 || n < spec.Count }
	for n := 0; ctx.Err() == nil && more(n) && (spec.Walk == 0 || time.Since(began) < spec.Walk); {
		var drawn []scenario.Scenario
		for ; len(drawn) < Workers(spec) && more(n); n++ {
			if ShardOwns(spec.Shard, n) {
				sc := suite.WalkScenario(spec.Seed, n)
				sc.Mutant = spec.Mutant
				drawn = append(drawn, sc)
			}
		}
		res.Results = append(res.Results, batch.runAll(ctx, batch.jobsOf(drawn), began)...)
	}
	return res, batch.conclude(ctx, &res, began)
}
