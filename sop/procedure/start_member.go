package procedure

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StartMember starts members that are stopped, with the data that they have. It needs no
// quorum, so it also brings a whole cluster back. It refuses a member whose data is lost:
// one that returns without its log can make the cluster lose acknowledged writes.
type StartMember struct {
	Hosts []string // inventory names
}

// String implements Procedure.
func (p StartMember) String() string { return "startMember " + strings.Join(p.Hosts, ",") }

// Traits implements plan.HasTraits.
func (p StartMember) Traits() plan.ProcedureTraits { return plan.ProcedureTraits{IgnoresClients: true} }

// Plan implements Procedure.
func (p StartMember) Plan(v view.View) (plan.Plan, error) {
	pl, err := beginRecoveryPlan(v, p.Hosts)
	if err != nil {
		return plan.Plan{}, err
	}
	addStages(&pl, startMembers(v, p.Hosts), awaitMembers(v, p.Hosts))
	return step.UnlessDone(pl, v), nil
}

// beginRecoveryPlan is the beginning of a plan that brings members back.
func beginRecoveryPlan(v view.View, names []string) (plan.Plan, error) {
	if err := checkHosts(v, names); err != nil {
		return plan.Plan{}, err
	}
	return recoveryPlan(v, names), nil
}

// recoveryPlan is beginRecoveryPlan for hosts that no user has typed. There may be none.
func recoveryPlan(v view.View, names []string) plan.Plan {
	needs := []plan.Safeguard{
		guard.InventoryValid(),
		guard.NotManagedByKubeadm(),
		guard.HostsReachable(names...),
		guard.ClusterIDAsRecorded(),
	}
	needs = append(needs, addressSafeguards(v, names)...)
	for _, h := range names {
		needs = append(needs, guard.HasMemberData(h))
	}
	pl := plan.Plan{Needs: needs, Reached: needs, NoCluster: !v.Linear, Leaving: names}
	if v.Linear { // a partitioned voter cannot write, and the others are needed all the more
		pl.Leaving = slices.Concat(names, votersWithoutLeader(v))
	} else {
		pl.Stages = stopMembersWithoutLog(v, names)
	}
	return pl
}

func votersWithoutLeader(v view.View) (hosts []string) {
	for _, m := range v.LivingVoters() {
		if v.LookOf(m.ID).Leader == 0 {
			hosts = append(hosts, v.HostOf(m))
		}
	}
	return hosts
}

// stopMembersWithoutLog stops the members that have lost their log. In the election that follows, they
// would vote for anyone, even for a member that lacks acknowledged writes.
func stopMembersWithoutLog(v view.View, except []string) []plan.Stage {
	var steps []plan.Step
	for _, s := range v.MemberStates() {
		hasLostLog := s.Data == view.DataMissing || s.Crash.Kind == view.CrashLostLog
		isRunning := s.Unit.Runs() && s.IsExpected(v)
		if hasLostLog && isRunning && !slices.Contains(except, s.Host) {
			steps = append(steps, step.StopUnit(v, s.Host))
		}
	}
	return stageIfAny("stop the members that have lost their data", steps...)
}

func startMembers(v view.View, names []string) plan.Stage {
	var steps []plan.Step
	for _, h := range names {
		steps = append(steps, enableUnitSteps(v, h)...)
		steps = append(steps, step.StartUnit(v, h))
	}
	return stage("start etcd", steps...)
}

// enableUnitSteps lets systemd start the unit, now and at boot.
func enableUnitSteps(v view.View, h string) []plan.Step {
	enable := step.EnableUnit(v, h)
	enable.Until = guard.UnitFileState(h, "enabled", "static", "enabled-runtime", "alias", "indirect",
		"generated")
	return []plan.Step{
		step.UnmaskUnit(v, h),
		step.DaemonReload(h),
		enable,
		resetFailed(v, h),
	}
}

// resetFailed also clears systemd's start limit, which refuses a start after a crash loop.
func resetFailed(v view.View, h string) plan.Step {
	return step.OnHost(plan.StepResetFailed, "reset the failed unit", h,
		host.Systemctl{Verb: host.ResetFailed, Unit: v.UnitName(h)}, unitNotFailed(h))
}

func unitNotFailed(h string) plan.Condition {
	return func(v view.View) error {
		facts, err := view.HostFacts(v, h)
		if err == nil && facts.Units[v.UnitName(h)].Active == "failed" {
			return fmt.Errorf("%s on %s has failed", v.UnitName(h), h)
		}
		return err
	}
}

// reloadForStart loads a member's new unit files. It resets the unit if an earlier member
// on the host has crashed.
func reloadForStart(v view.View, h string) []plan.Step {
	facts, _ := view.HostFacts(v, h) // step.DaemonReload reports a host that was not inspected
	if u := facts.Units[v.UnitName(h)]; u.Active == "failed" || u.Sub == "auto-restart" {
		return []plan.Step{step.DaemonReload(h), resetFailed(v, h)}
	}
	return []plan.Step{step.DaemonReload(h)}
}

// awaitMembers waits until the members on some hosts serve. etcd serves nobody before it
// has a quorum, so there is no wait if these members and those that they can reach are too few
// for one.
func awaitMembers(v view.View, names []string) plan.Stage {
	const title = "wait for the members"
	if !willHaveQuorum(v, names) || v.FirstAuthRejection() != nil {
		return stage(title)
	}
	var steps []plan.Step
	for _, h := range names {
		serves := plan.All(guard.MemberStaysUp(h), followsLeader(h))
		wait := step.WaitUntilAnswers(h, serves)
		if !v.Linear && len(names) > 1 {
			wait.Until = unlessOneExits(serves, names)
			wait = wait.Reading(fact.OtherHosts(names...))
		} else {
			wait = wait.Reading(fact.OnlyUnit)
		}
		steps = append(steps, wait)
	}
	return stage(title, steps...)
}

// willHaveQuorum reports whether the cluster has a quorum once the members on some hosts run.
func willHaveQuorum(v view.View, started []string) bool {
	voters := v.MemberStatesWhere(func(s view.MemberState) bool {
		willRun := s.Alive || slices.Contains(started, s.Host) || s.WaitsForQuorum()
		return willRun && !s.Member.Learner && !health.IsDisconnected(v, s.Host)
	})
	return v.Linear || len(voters) >= view.Quorum(v.ClusterSize())
}

func followsLeader(h string) plan.Condition {
	return func(v view.View) error {
		if !v.Linear || view.MemberStateOn(v, h).Report.Leader == 0 {
			return fmt.Errorf("the member on %s has no leader yet", h)
		}
		return nil
	}
}

// unlessOneExits is c, but reports any of the named members that exits. The others may wait for
// its vote in vain.
func unlessOneExits(c plan.Condition, names []string) plan.Condition {
	return func(v view.View) error {
		err := c(v)
		for _, h := range names {
			if f, exits := errors.AsType[*guard.CrashLoop](guard.MemberStaysUp(h)(v)); exits && err != nil {
				return f
			}
		}
		return err
	}
}

// StartMemberStep returns the step of a user's procedure that starts a member and waits until it serves.
func StartMemberStep(v view.View, h string) plan.Step {
	return plan.Step{
		ID:           plan.StepStart,
		Title:        "start etcd",
		Host:         h,
		Act:          step.StartUnit(v, h).Act,
		Until:        plan.All(guard.MemberComesUp(h), followsLeader(h), guard.CaughtUp(h)),
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}
