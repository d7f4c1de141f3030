package procedure

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// StartMember starts members that are stopped, with the data that they have. It needs no
// quorum, so it also brings a whole cluster back. It refuses a member whose data is lost:
// one that returns without its log can make the cluster lose acknowledged writes.
type StartMember struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p StartMember) String() string { return "startMember " + strings.Join(p.Hosts, ",") }

func (p StartMember) traits() plan.ProcedureTraits { return plan.ProcedureTraits{IgnoresClients: true} }

// Plan implements Procedure.
func (p StartMember) Plan(v view.View) (plan.Plan, error) {
	pl, err := beginRecoveryPlan(v, p.Hosts)
	if err != nil {
		return plan.Plan{}, err
	}
	var start []plan.Step
	for _, h := range p.Hosts {
		start = append(start, enableUnitSteps(v, h)...)
		start = append(start, step.StartUnit(v, h))
	}
	pl.Stages = append(pl.Stages, plan.Stage{Title: "start etcd", Steps: start}, awaitMembers(v, p.Hosts))
	return step.UnlessDone(pl, v), nil
}

// checkHosts refuses a list of hosts that is empty, repeats a host, or names one that the
// inventory does not have.
func checkHosts(v view.View, names []string) error {
	hint := "name hosts of the inventory, separated by commas: " + view.JoinHosts(view.MemberStates(v))
	for i, h := range names {
		if _, ok := v.Wanted.Host(h); !ok {
			if slices.Contains(health.StrayHosts(v), h) {
				hint = "the cluster knows that host, so add " + h + " to the inventory"
			}
			return plan.Refuse("known-host", "", hint, "%q is not in group %s of the inventory", h, v.Wanted.Name)
		}
		if slices.Contains(names[:i], h) {
			return plan.Refuse("valid-hosts", h, hint, "%s is given twice", h)
		}
	}
	if len(names) == 0 {
		return plan.Refuse("valid-hosts", "", hint, "no host is given")
	}
	return nil
}

// beginRecoveryPlan is the beginning of a plan that brings members back.
func beginRecoveryPlan(v view.View, names []string) (plan.Plan, error) {
	if err := checkHosts(v, names); err != nil {
		return plan.Plan{}, err
	}
	needs := []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.HostsReachable(names...), guard.ClusterIDAsRecorded()}
	for _, h := range names {
		needs = append(needs, guard.HasMemberData(h))
	}
	p := plan.Plan{Needs: needs, Reached: needs, NoCluster: !v.Linear, Parting: names}
	if v.Linear {
		for _, m := range v.LivingVoters() { // a partitioned voter cannot write, and the others are needed all the more
			if v.LookOf(m.ID).Leader == 0 {
				p.Parting = append(slices.Clip(p.Parting), v.HostOf(m))
			}
		}
		return p, nil
	}
	// In the election that follows, a member without its log votes for anyone, even for a
	// member that lacks acknowledged writes.
	var stop []plan.Step
	for _, s := range view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Data == view.DataMissing || s.Crash.Kind == view.CrashLostLog }) {
		if s.Unit.Runs() && s.IsExpected(v) && !slices.Contains(names, s.Host) {
			stop = append(stop, step.StopUnit(v, s.Host))
		}
	}
	if len(stop) > 0 {
		p.Stages = []plan.Stage{{Title: "stop the members that have lost their data", Steps: stop}}
	}
	return p, nil
}

// enableUnitSteps lets systemd start the unit, now and at boot.
func enableUnitSteps(v view.View, h string) []plan.Step {
	boots := step.EnableUnit(v, h)
	boots.Until = guard.UnitFileState(h, "enabled", "static", "enabled-runtime", "alias", "indirect", "generated")
	return []plan.Step{
		step.UnmaskUnit(v, h),
		step.DaemonReload(h),
		boots,
		resetFailed(v, h),
	}
}

// resetFailed also clears systemd's start limit, which refuses a start after a crash loop.
func resetFailed(v view.View, h string) plan.Step {
	notFailed := func(v view.View) error {
		facts, err := view.HostFacts(v, h)
		if err == nil && facts.Units[view.UnitName(v, h)].Active == "failed" {
			return fmt.Errorf("%s on %s has failed", view.UnitName(v, h), h)
		}
		return err
	}
	return plan.Step{ID: plan.StepResetFailed, Title: "reset the failed unit", Host: h, Act: plan.On{Host: h, Act: host.Systemctl{Verb: host.ResetFailed, Unit: view.UnitName(v, h)}}, Until: notFailed}
}

// reloadForStart loads a member's new unit files. It resets the unit if an earlier member
// on the host has crashed.
func reloadForStart(v view.View, h string) []plan.Step {
	facts, _ := view.HostFacts(v, h) // step.DaemonReload reports a host that was not inspected
	if u := facts.Units[view.UnitName(v, h)]; u.Active == "failed" || u.Sub == "auto-restart" {
		return []plan.Step{step.DaemonReload(h), resetFailed(v, h)}
	}
	return []plan.Step{step.DaemonReload(h)}
}

// awaitMembers waits until the members on some hosts serve. etcd serves nobody before it
// has a quorum, so there is no wait if these members and those that they can reach are too few
// for one.
func awaitMembers(v view.View, names []string) plan.Stage {
	stage := plan.Stage{Title: "wait for the members"}
	up := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return !s.Member.Learner && !health.IsDisconnected(v, s.Host) && (s.Alive || slices.Contains(names, s.Host) || s.WaitsForQuorum())
	})
	if !v.Linear && len(up) < view.Quorum(view.ClusterSize(v)) || view.FirstAuthRejection(v) != nil {
		return stage
	}
	for _, h := range names {
		follows := func(v view.View) error {
			if !v.Linear || view.MemberStateOn(v, h).Report.Leader == 0 {
				return fmt.Errorf("the member on %s has no leader yet", h)
			}
			return nil
		}
		step := plan.Step{ID: plan.StepWaitMember, Title: "wait until the member answers", Host: h, Until: plan.All(guard.MemberStaysUp(h), follows), Patience: plan.Starting, Etcd: true, Sees: &view.Glimpse{Unit: true}}
		if !v.Linear && len(names) > 1 {
			step.Until, step.Sees, step.Also = unlessOneExits(step.Until, names), nil, names
		}
		stage.Steps = append(stage.Steps, step)
	}
	return stage
}

// unlessOneExits is c, but reports any of the named members that exits. The others may wait for
// its vote in vain.
func unlessOneExits(c plan.Condition, names []string) plan.Condition {
	return func(v view.View) error {
		err := c(v)
		for _, h := range names {
			if f, exits := errors.AsType[*guard.Falling](guard.MemberStaysUp(h)(v)); exits && err != nil {
				return f
			}
		}
		return err
	}
}
