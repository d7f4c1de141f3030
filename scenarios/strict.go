package scenarios

import (
	"context"
	"strings"
)

// strictAllows begins each reason that only -strict gives.
const strictAllows = "-strict allows no "

// strictly fails a result that passed with warnings or was skipped, if the spec is strict. A
// kill point that a run did not need is not a missing test.
func (spec SuiteSpec) strictly(ctx context.Context, r Result) Result {
	var reasons []string
	switch {
	case !spec.Strict || ctx.Err() != nil:
	case r.Verdict == Pass:
		for _, w := range r.Summary.Warnings {
			reasons = append(reasons, strictAllows+"warning: "+w.Checker+": "+w.Reason)
		}
	case r.Verdict == Skipped && r.Scenario.extras.like == nil:
		for _, why := range r.Reasons {
			reasons = append(reasons, strictAllows+"skipped scenario: "+why)
		}
	}
	if len(reasons) > 0 {
		r.Verdict, r.Reasons = Violation, reasons
	}
	return r
}

// failsOnlyStrictly reports whether strictly has changed the result.
func (r Result) failsOnlyStrictly() bool {
	return len(r.Reasons) > 0 && strings.HasPrefix(r.Reasons[0], strictAllows)
}
