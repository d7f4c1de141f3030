package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withVIPWarning names the VIPs that a plan puts at risk by ending the quorum, even for a restart.
func withVIPWarning(pl plan.Plan, v view.View) plan.Plan {
	if v.Linear && plan.EndsQuorum(pl.Steps(), v) {
		plan.Warn(&pl, v, step.VIPOutageWarnings(v)...)
	}
	return pl
}

// withVIPsKept refuses a defragmentation that would take a VIP down. Under an alarm, the VIP has gone with the
// leader key, and the defragmentation is what brings it back.
func withVIPsKept(pl plan.Plan, v view.View) plan.Plan {
	defragments := func(s plan.Step) bool { return plan.KindOf(s.Act) == plan.KindOf(plan.DefragMember{}) }
	if len(v.Alarms()) == 0 && len(step.VIPsThatNeedEachRead(v)) > 0 && slices.ContainsFunc(pl.Steps(), defragments) {
		pl.Needs = append(slices.Clip(pl.Needs), step.VIPsSurviveSlowMember())
	}
	return pl
}
