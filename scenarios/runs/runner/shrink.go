package runner

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// shrinkTries is how many times a reduced scenario runs before it counts as not failing. A
// failureText may be intermittent.
const shrinkTries = 2

// failsLike returns a function that runs a scenario, and reports whether it fails as r did.
func (spec SuiteSpec) failsLike(ctx context.Context, r execute.Result) func(scenario.Scenario) bool {
	one := spec.PlaySpec
	one.Seed, one.Lean = r.Seed, true
	return func(s scenario.Scenario) bool {
		row, outcome := scenario.Sentence(s), "no longer fails in the same way"
		if s.Quiet {
			row += "; without load"
		}
		still := false
		for try := 0; try < shrinkTries && !still && ctx.Err() == nil; try++ {
			still = failsAs(spec.play(ctx, s, one), r)
		}
		if still {
			outcome = "still fails"
		}
		fmt.Fprintf(spec.Report, "shrink: %s: %s\n", row, outcome)
		return still
	}
}

// failsAs reports whether r contains the first violation of first. A scenario that fails for
// another reason is a different finding, and most reductions cause some other failure.
func failsAs(r execute.Result, first execute.Result) bool {
	for _, f := range first.Summary.Blamed {
		if f.Verdict == result.Violation {
			return slices.ContainsFunc(r.Summary.Blamed, func(g result.Finding) bool {
				return g.Verdict == result.Violation && result.FindingKind(g) == result.FindingKind(f)
			})
		}
	}
	return false
}

// shrink removes one part of s at a time, as long as the remainder still fails. It returns
// when no more parts can be removed.
func shrink(s scenario.Scenario, fails func(scenario.Scenario) bool) scenario.Scenario {
	return search.Shrink(s, smallerThan, fails)
}

// smallerThan returns the variants of s with one part removed, the largest parts first.
func smallerThan(s scenario.Scenario) []scenario.Scenario {
	var all []scenario.Scenario
	without := func(f func(*scenario.Scenario)) {
		c := s
		c.Strikes = slices.Clone(s.Strikes)
		c.Start.Before, c.Ending.Then = slices.Clone(s.Start.Before), slices.Clone(s.Ending.Then)
		f(&c)
		all = append(all, c)
	}
	if n := len(s.Strikes); n > 2 {
		without(func(c *scenario.Scenario) { c.Strikes = c.Strikes[:n/2] })
		without(func(c *scenario.Scenario) { c.Strikes = c.Strikes[n/2:] })
	}
	for i := range s.Strikes {
		without(func(c *scenario.Scenario) { c.Strikes = slices.Delete(c.Strikes, i, i+1) })
	}
	if !s.Quiet && !s.Ending.Untouched {
		without(func(c *scenario.Scenario) { c.Quiet = true })
	}
	for i := range s.Start.Before {
		without(func(c *scenario.Scenario) { c.Start.Before = slices.Delete(c.Start.Before, i, i+1) })
	}
	// Keep the last follow-up command if the procedure may stop midway. The checks are not
	// meaningful on a half-finished state.
	if n := len(s.Ending.Then); n > 1 || n == 1 && !scenario.MayEndMidway(s.Ending) {
		without(func(c *scenario.Scenario) { c.Ending.Then = c.Ending.Then[:n-1] })
	}
	return all
}
