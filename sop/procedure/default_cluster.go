package procedure

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// VacateTitle is the title of the stage that VacateHost fills.
const VacateTitle = "stop the empty cluster that etcd's package started"

// VacateHost returns the steps that clear a new member's host of a view.DefaultCluster to which no client
// has written. That is proven before the stop and again after it. Nothing is deleted.
func VacateHost(v view.View, h string) []plan.Step {
	if !mustVacate(v, h) {
		return nil
	}
	steps := []plan.Step{
		step.WithSafeguards(step.StopUnit(v, h), guard.DefaultClusterUnused(h, false)),
		disableUnusedCluster(v, h),
	}
	dir := v.Spec(h).DataDir
	if !view.HoldsOnlyUnusedCluster(v, h, dir) { // the new member has another directory
		return steps
	}
	return append(steps, step.SetAside(h, dir, defaultClusterStamp(v, h), guard.DefaultClusterUnused(h, true)))
}

// disableUnusedCluster keeps a reboot from starting another cluster. It has the proof after the stop, so a
// unit that is already disabled does not skip it if a client has written.
func disableUnusedCluster(v view.View, h string) plan.Step {
	s := step.WithSafeguards(step.DisableUnit(v, h), guard.DefaultClusterUnused(h, true))
	s.Until = plan.All(s.Until, func(v view.View) error { return guard.CheckNoUsedCluster(v, h) })
	return s
}

// mustVacate reports whether an unused default cluster is in the way, and nothing else is in the data directory.
func mustVacate(v view.View, h string) bool {
	facts, dir := v.HostOrZero(h).Facts, v.Spec(h).DataDir
	unit := facts.Units[v.UnitName(h)]
	isBlank := len(guard.DirEntries(facts.Dirs[dir])) == 0
	startsAtBoot := unit.Enabled == "enabled" && !plan.IsMemberHost(v, h)
	hasTheUnit := unit.Runs() || startsAtBoot
	isElsewhere := v.HasUnusedCluster(h) && isBlank
	runsElsewhere := isElsewhere && hasTheUnit
	return runsElsewhere || view.HoldsOnlyUnusedCluster(v, h, dir)
}

// defaultClusterStamp names the data that is set aside after the time of its creation, so that each plan has the same name.
func defaultClusterStamp(v view.View, h string) string {
	c, _ := v.DefaultClusterOn(h)
	return plan.Stamp(v.HostOrZero(h).Facts.Dirs[c.Dir].Modified)
}

// BlankOrVacated is guard.HostIsBlank before the steps of VacateHost.
func BlankOrVacated(v view.View, h string) plan.Safeguard {
	if mustVacate(v, h) {
		return guard.DefaultClusterUnused(h, false)
	}
	return guard.HostIsBlank(h)
}
