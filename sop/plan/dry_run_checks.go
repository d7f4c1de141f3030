package plan

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A checkOutcome says what a run would do about a safeguard that does not hold.
type checkOutcome int

const (
	checkRefuses   checkOutcome = iota
	checkWaits                  // and refuses if the wait times out
	checkWaived                 // by -waive
	checkNeedsRoot              // a dry run without root cannot evaluate it
)

// A failedCheck is a safeguard that does not hold before the first change.
type failedCheck struct {
	safeguard Safeguard
	outcome   checkOutcome
	why       error
}

// FirstCheck returns the safeguards that a run checks before its first change.
func (p Plan) FirstCheck(v view.View) []Safeguard {
	if p.Empty() {
		return p.Reached
	}
	first, _ := FirstChange(p, v)
	return slices.Concat(p.Needs, first.Needs)
}

// failedChecks evaluates the FirstCheck. Every form of a dry run reports this one result: the
// summary, the text, the last lines and the JSON.
func (p Plan) failedChecks(v view.View, waived []string) (all []failedCheck) {
	check := p.FirstCheck(v)
	isConsequence := followsFromUnreachableHost(check, v)
	for _, s := range check {
		why := s.Holds(v)
		if why == nil || isConsequence(s, why) {
			continue
		}
		c := failedCheck{safeguard: s, why: UnwaivedError(s, why, waived)}
		switch {
		case IsHiddenError(why):
			c.outcome, c.why = checkNeedsRoot, why
		case c.why == nil:
			c.outcome, c.why = checkWaived, why
		case IsWorthWaiting(s, c.why):
			c.outcome = checkWaits
		}
		if !slices.ContainsFunc(all, func(o failedCheck) bool { return o.text() == c.text() }) {
			all = append(all, c)
		}
	}
	return all
}

// needHostAccess are the safeguards that refuse on every host that cannot be reached.
var needHostAccess = []string{
	safeguard.Unreachable, safeguard.ReferencesReachable, safeguard.ClientsReachable, safeguard.ClientCredentials,
	safeguard.Sudo, safeguard.Disk, safeguard.Survivors,
	safeguard.SettingsReadable, safeguard.MembersTrust, safeguard.MembersRenewed,
}

// followsFromUnreachableHost returns a test for the failures of a check that only repeat that one of its
// hosts cannot be reached. That refusal cannot be waived, so the other failures are not reported.
func followsFromUnreachableHost(check []Safeguard, v view.View) func(Safeguard, error) bool {
	var unreachable []string
	for _, s := range check {
		if s.Name != safeguard.Reachable || s.Risk != "" {
			continue
		}
		for _, r := range RefusalsIn(s.Holds(v)) {
			unreachable = textfmt.AppendNew(unreachable, r.Host)
		}
	}
	return func(s Safeguard, why error) bool {
		if missing, ok := errors.AsType[*view.UnreachableError](why); ok {
			return slices.Contains(unreachable, missing.Host)
		}
		refusals := RefusalsIn(why)
		isOnOtherHost := func(r *Refusal) bool { return !slices.Contains(unreachable, r.Host) }
		isOnlyAboutThem := len(refusals) > 0 && !slices.ContainsFunc(refusals, isOnOtherHost)
		return isOnlyAboutThem && slices.Contains(needHostAccess, s.Name)
	}
}

// FirstChange returns the first step that would act.
// A precaution does not count, so that none is taken for a change that would be refused.
func FirstChange(p Plan, v view.View) (Step, bool) {
	for _, s := range p.Steps() {
		if s.Act != nil && !s.IsPrecaution && s.Until(v) != nil {
			return s, true
		}
	}
	return Step{}, false
}

// IsWorthWaiting reports whether a safeguard that fails for this reason can pass with time.
func IsWorthWaiting(s Safeguard, why error) bool {
	return s.WaitsUpTo != Brief && !IsCertainRefusal(why)
}

// text is the line of a check in the text of a plan.
func (c failedCheck) text() string {
	name, found := c.safeguard.Name, ShortenRPCErrors(RefusalReason(c.why))
	switch c.outcome {
	case checkNeedsRoot:
		return fmt.Sprintf("? %s: %v; a run checks it before the first change", name, c.why)
	case checkWaived:
		return fmt.Sprintf("! %s fails, and is waived: %s", name, found)
	case checkWaits:
		return fmt.Sprintf("! %s fails now, and a run would wait for it: %s", name, found)
	}
	return fmt.Sprintf("! %s would refuse now: %s", name, found)
}

// safeguardsWith names the safeguards that have an outcome, each once.
func safeguardsWith(outcome checkOutcome, checks []failedCheck) []string {
	return safeguardsOf(slices.DeleteFunc(slices.Clone(checks), func(c failedCheck) bool { return c.outcome != outcome }))
}

func safeguardsOf(checks []failedCheck) (names []string) {
	for _, c := range checks {
		names = textfmt.AppendNew(names, c.safeguard.Name)
	}
	return names
}

// splitDeciding separates the checks that would keep a run from beginning: those that refuse, or
// else those that it would wait for.
func splitDeciding(checks []failedCheck) (deciding, others []failedCheck) {
	outcome := checkWaits
	if len(safeguardsWith(checkRefuses, checks)) > 0 {
		outcome = checkRefuses
	}
	for _, c := range checks {
		if c.outcome == outcome {
			deciding = append(deciding, c)
		} else {
			others = append(others, c)
		}
	}
	return deciding, others
}

// findings says what a check has found on each host.
func (c failedCheck) findings() (all []advice.Note) {
	for _, r := range RefusalsIn(c.why) {
		all = append(all, advice.Note{Host: r.Host, Details: textfmt.WithHost(r.Host, r.Found)})
	}
	if len(all) == 0 {
		return []advice.Note{{Host: hostOfFailure(c.why), Details: c.why.Error()}}
	}
	return all
}

func checksResult(checks []failedCheck) string {
	deciding, _ := splitDeciding(checks)
	return resultNaming(strings.Join(safeguardsOf(deciding), ", "), checks)
}

// resultNaming is the result of some checks, with a text that stands for the deciding safeguards.
func resultNaming(names string, checks []failedCheck) string {
	has := func(outcome checkOutcome) bool { return len(safeguardsWith(outcome, checks)) > 0 }
	switch {
	case has(checkRefuses):
		return "a run would be REFUSED now, by " + names
	case has(checkWaits):
		return "a run would wait for " + names + ", and be REFUSED if the wait times out"
	case has(checkNeedsRoot):
		return "no safeguard refuses it so far; the run checks the rest"
	case has(checkWaived):
		return "only waived safeguards fail now"
	}
	return "no safeguard refuses it now"
}

// Objections returns the refusals that a run would get in a View before its first change. It
// leaves out safeguards that may only need time.
func (p Plan) Objections(v view.View, names ...string) []*Refusal {
	var all []*Refusal
	missing := missingWaivers(p.FirstCheck(v), v, names)
	for _, c := range p.failedChecks(v, names) {
		if c.outcome == checkRefuses {
			all = append(all, refusalOf(v, c.safeguard, c.why).withWaivers(missing, names))
		}
	}
	return all
}
