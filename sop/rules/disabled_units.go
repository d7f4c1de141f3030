package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WithDisabledUnitWarning names the members that a plan leaves running, and that would not start after a reboot.
func WithDisabledUnitWarning(pl plan.Plan, v view.View) plan.Plan {
	if pl.Empty() || pl.ReadOnly || pl.NoCluster {
		return pl
	}
	disabled := v.MemberStatesWhere(func(s view.MemberState) bool {
		setsUnit := func(step plan.Step) bool {
			return step.Host == s.Host && (step.ID == plan.StepEnableUnit || step.ID == plan.StepDisableUnit)
		}
		return s.Alive && s.Unit.Enabled == "disabled" && !slices.ContainsFunc(pl.Steps(), setsUnit)
	})
	if hosts := view.JoinHosts(disabled); hosts != "" {
		plan.WarnOfFollowUp(&pl, v, advice.Notef("etcd's unit is disabled on %s, and will not start after a reboot", hosts).
			Advise("; to enable it, run %s", advice.Run(advice.TargetStartMember, hosts)))
	}
	return pl
}
