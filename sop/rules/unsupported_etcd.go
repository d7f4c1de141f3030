package rules

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// withSupportedEtcd refuses a planned change of a cluster whose etcd is older than any that we test. Our steps
// rely on what it may lack, such as learners. A repair cannot wait for an upgrade, and goes on.
func withSupportedEtcd(p plan.Procedure, pl plan.Plan, v view.View) plan.Plan {
	if len(view.UnsupportedReleases(v)) == 0 || pl.ReadOnly || isRepair(p, v) {
		return pl
	}
	pl.Needs = slices.Insert(slices.Clone(pl.Needs), 0, etcdIsSupported())
	return pl
}

// isRepair reports whether a procedure brings a cluster or its clients back, or clears up after that.
func isRepair(p plan.Procedure, v view.View) bool {
	call := advice.ParseStored(p.String())
	switch {
	case call.Calls(advice.TargetStartMember, advice.TargetStopMember, advice.TargetRepairMember, advice.TargetRestore,
		advice.TargetStartCluster, advice.TargetPausePatroni, advice.TargetForgetHost, advice.TargetPurgeHost, advice.TargetAlarmDisarm):
		return true
	case call.Calls(advice.TargetCompact, advice.TargetDefrag):
		return len(v.Alarms()) > 0
	case call.Calls(advice.TargetRemoveMember):
		return !view.MemberStateOn(v, call.Operand()).Alive
	case call.Calls(advice.TargetReloadConfig): // it updates the clients' lists
		return !call.HasArguments()
	}
	return false
}

func etcdIsSupported() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SupportedVersion, func(v view.View) error {
		tooOld := view.UnsupportedReleases(v)
		if len(tooOld) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found:  "etcd " + strings.Join(tooOld, " and ") + " is not supported, so etcdrill repairs this cluster, and plans no other change",
			Needed: "etcd " + version.OldestEtcd() + " or newer",
			Hint:   advice.Say("upgrade to that version by hand first; to see how: %s", advice.Status()),
		}
	}))
}
