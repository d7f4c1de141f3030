package judge

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// marginsCheck never fails. Its warnings have the names of the diagnoses.
const marginsCheck = "margins-kept"

// RecordMargins notes what status reports before the first script, which does not answer for that.
func (ev *Evidence) RecordMargins(ctx context.Context) {
	if ev.marginsBefore != nil {
		return
	}
	ev.marginsBefore = &[]report.Diagnosis{}
	if len(ev.Members) > 0 {
		*ev.marginsBefore, _ = ev.askStatus(ctx, rules.MarginDays) // all that it reports later is then new
	}
}

func (ev *Evidence) checkMargins(ctx context.Context) error {
	switch {
	case ev.marginsBefore == nil:
		return startIsUnknown
	case ev.hasOtherFailure():
		return notRun("another check has failed")
	}
	after, err := ev.askStatus(ctx, rules.MarginDays)
	if err != nil {
		return rules.Undecided("%v", err)
	}
	covered := slices.Clone(ev.Changes.Intended.Kinds)
	for _, kind := range []changes.Kind{changes.Endpoints, changes.Authentication, changes.Alarms} {
		if slices.ContainsFunc(ev.Summary.Warnings, func(w result.Finding) bool { return w.Checker == kind.Warning() }) {
			covered = append(covered, kind)
		}
	}
	return ev.noteOutcome(rules.MarginsKept(rules.Margins{
		Before: *ev.marginsBefore, After: after, LostHosts: ev.LostHosts,
		Covered: covered, StatesMembers: ev.Scope.statesMembers(),
	}))
}
