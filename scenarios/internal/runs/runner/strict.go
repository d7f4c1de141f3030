package runner

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
)

// applyStrict fails a result that has a warning or was skipped, if the spec is strict and the
// scenario does not expect that. A kill point that a run did not need is not a missing test.
func (spec SuiteSpec) applyStrict(ctx context.Context, r execute.Result) execute.Result {
	expected := scenario.ExtrasOf(&r.Scenario)
	isKillPoint := expected.FinalState != nil
	mayBeSkipped := isKillPoint || slices.Contains(expected.SkippedOn, cmp.Or(spec.Lab, rig.EmbeddedLab))
	var reasons []string
	switch {
	case !spec.Strict || ctx.Err() != nil:
	case r.Verdict == result.Pass:
		for _, w := range r.Summary.Warnings {
			if !slices.Contains(expected.Warnings, w.Checker) {
				reasons = append(reasons, "-strict allows no warning: "+w.Checker+": "+w.Reason)
			}
		}
	case r.Verdict == result.Skipped && !mayBeSkipped:
		for _, why := range r.Reasons {
			reasons = append(reasons, "-strict allows no skipped scenario: "+why)
		}
	}
	if len(reasons) > 0 {
		return execute.FailStrictly(r, reasons)
	}
	return r
}
