package explore

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario/search"
)

// beforeStart names the moment without a step.
const beforeStart = "before the start"

// headline follows the verdict. It begins with how much of the plan the verdict covers.
func (x *exploration) headline() string {
	switch {
	case x.baselineTooSlow:
		return "the budget ended during the run without faults, so no fault was tried; raise -budget"
	case x.baseline.Verdict != result.Pass:
		return "the scenario does not pass without faults, so no fault was tried"
	}
	n, planned := x.found.Count, len(x.found.Outcomes)
	covered := planned - n(search.NotTried, search.Inconclusive)
	text := fmt.Sprintf("covers %d of %s", covered, textfmt.Pluralize(planned, "trial"))
	switch {
	case len(x.found.Findings) > 0:
		text += fmt.Sprintf("; the first finding took %.0f s", x.firstFinding.Seconds())
	case n(search.Unconfirmed) > 0:
		text += fmt.Sprintf("; %d failed and could not be confirmed", n(search.Unconfirmed))
	case planned > 0 && covered == 0:
		text += "; raise -budget"
	}
	return text
}

// coverage says what was not tried, and how the trials ended, in lines that begin with a label.
func (x *exploration) coverage() (lines []string) {
	if x.baseline.Verdict != result.Pass {
		return nil
	}
	if note := x.baseline.Fallback; note != "" {
		lines = append(lines, "lab: "+note)
	}
	if steps := x.untriedSteps(); len(steps) > 0 {
		lines = append(lines, "steps not tried: "+strings.Join(steps, ", "))
	}
	if kinds := x.found.Untried(func(f search.Fault) string { return f.Kind.String() }); len(kinds) > 0 {
		lines = append(lines, "faults not tried: "+strings.Join(kinds, ", "))
	}
	return append(lines,
		"trials: "+x.counts(),
		fmt.Sprintf("time: %.0f s, seed %d", time.Since(x.began).Seconds(), x.Seed))
}

// untriedSteps are in the order of the run.
func (x *exploration) untriedSteps() (steps []string) {
	untried := x.found.Untried(func(f search.Fault) string { return f.Moment.String() })
	for _, m := range x.moments {
		if slices.Contains(untried, m.String()) {
			steps = append(steps, cmp.Or(m.String(), beforeStart))
		}
	}
	return steps
}

func (x *exploration) counts() string {
	n := x.found.Count
	parts := []string{fmt.Sprintf("%d did no harm", n(search.Passed, search.Stopped))}
	add := func(count int, what string) {
		if count > 0 {
			parts = append(parts, fmt.Sprint(count, " ", what))
		}
	}
	add(n(search.Warning), "gave a warning")
	add(n(search.Violation), "failed")
	add(n(search.Unconfirmed), "failed once")
	add(n(search.Inconclusive), "had no result")
	add(x.found.CutShort, "did not end within the budget")
	return strings.Join(parts, ", ")
}
