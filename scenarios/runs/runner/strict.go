package runner

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// applyStrict fails a result that has a warning or was skipped, if the spec is strict and the
// scenario does not expect that.
func (spec SuiteSpec) applyStrict(ctx context.Context, r execute.Result) execute.Result {
	expected := &r.Scenario
	var reasons []string
	switch {
	case !spec.Strict || ctx.Err() != nil:
	case r.Verdict == result.Pass:
		for _, w := range r.Summary.Warnings {
			if !slices.Contains(expected.Warnings, w.Checker) {
				reasons = append(reasons, "-strict allows no warning: "+w.Checker+": "+w.Reason)
			}
		}
	case spec.isUnexpectedSkip(r):
		for _, why := range r.Reasons {
			reasons = append(reasons, "-strict allows no skipped scenario: "+why)
		}
	}
	if len(reasons) > 0 {
		return execute.FailStrictly(r, reasons)
	}
	return r
}

// isUnexpectedSkip reports whether a scenario was skipped, and does not expect that on this kind of
// lab. A kill point that a run did not need is not a missing test.
func (spec SuiteSpec) isUnexpectedSkip(r execute.Result) bool {
	expected := &r.Scenario
	isKillPoint := expected.FinalState != nil
	isExpected := slices.Contains(expected.SkippedOn, spec.labKind())
	return r.Verdict == result.Skipped && !isKillPoint && !isExpected
}

// skippedFiles returns the names of the user's own scenarios that did not run, and that keep a run from
// passing. The built-in suites are meant to be run on any lab, with the scenarios that it supports.
func (spec SuiteSpec) skippedFiles(results []execute.Result) (names []string) {
	for _, r := range results {
		if r.Scenario.File != "" && spec.isUnexpectedSkip(r) {
			names = append(names, r.Scenario.Name)
		}
	}
	return slices.Compact(names)
}

func (spec SuiteSpec) labKind() string { return cmp.Or(spec.Lab, rig.EmbeddedLab) }
