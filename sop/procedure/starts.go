package procedure

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WaitForQuorum returns the step that waits for an election among members that were started.
func WaitForQuorum(started []string) plan.Step {
	return plan.Step{
		ID:    plan.StepWaitCluster,
		Title: "wait until the members have a leader",
		Until: func(v view.View) error {
			if !v.Linear {
				return whyNoQuorumYet(v, started)
			}
			return guard.HasLeader(v)
		},
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}.Reading(fact.OtherHosts(started...))
}

// whyNoQuorumYet reports the exit of a member that the quorum needs, because no wait repairs that.
func whyNoQuorumYet(v view.View, started []string) error {
	var stayUp []string
	var exit error
	for _, h := range started {
		falling, isDown := errors.AsType[*guard.CrashLoop](guard.MemberComesUp(h)(v))
		if isDown && !wasEndedBySystemd(view.MemberStateOn(v, h)) {
			exit = falling
		} else {
			stayUp = append(stayUp, h)
		}
	}
	if exit != nil && !WillHaveQuorum(v, stayUp) {
		return exit
	}
	return fmt.Errorf("no quorum yet: %s", health.VotersAnswering(v))
}

// wasEndedBySystemd is true for a member that has waited too long for the others. It starts again later.
func wasEndedBySystemd(s view.MemberState) bool {
	return s.Unit.Exit == 0 || s.Unit.Exit == int(syscall.SIGTERM)
}

// BeginRecoveryPlan is the beginning of a plan that brings members back.
func BeginRecoveryPlan(v view.View, names []string) (plan.Plan, error) {
	if err := CheckHosts(v, names); err != nil {
		return plan.Plan{}, err
	}
	return RecoveryPlan(v, names), nil
}

// RecoveryPlan is beginRecoveryPlan for hosts that no user has typed. There may be none.
func RecoveryPlan(v view.View, names []string) plan.Plan {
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
		pl.Leaving = slices.Concat(names, VotersWithoutLeader(v))
	} else {
		pl.Stages = stopMembersWithoutLog(v, names)
	}
	return pl
}

// VotersWithoutLeader returns the hosts whose voters answer, and know no leader.
func VotersWithoutLeader(v view.View) (hosts []string) {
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
	return StageIfAny("stop the members that have lost their data", steps...)
}

// StartMembers returns the stage that enables and starts some members.
func StartMembers(v view.View, names []string) plan.Stage {
	var steps []plan.Step
	for _, h := range names {
		steps = append(steps, EnableUnitSteps(v, h)...)
		steps = append(steps, step.StartUnit(v, h))
	}
	return Stage("start etcd", steps...)
}

// EnableUnitSteps lets systemd start the unit, now and at boot.
func EnableUnitSteps(v view.View, h string) []plan.Step {
	enable := step.EnableUnit(v, h)
	enable.Until = guard.UnitFileState(h, "enabled", "static", "enabled-runtime", "alias", "indirect",
		"generated")
	return []plan.Step{
		step.UnmaskUnit(v, h),
		step.DaemonReload(h),
		enable,
		ResetFailed(v, h),
	}
}

// ResetFailed also clears systemd's start limit, which refuses a start after a crash loop.
func ResetFailed(v view.View, h string) plan.Step {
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

// ReloadForStart loads a member's new unit files. It resets the unit if an earlier member
// on the host has crashed.
func ReloadForStart(v view.View, h string) []plan.Step {
	facts, _ := view.HostFacts(v, h) // step.DaemonReload reports a host that was not inspected
	if u := facts.Units[v.UnitName(h)]; u.Active == "failed" || u.Sub == "auto-restart" {
		return []plan.Step{step.DaemonReload(h), ResetFailed(v, h)}
	}
	return []plan.Step{step.DaemonReload(h)}
}

// AwaitMembers waits until the members on some hosts serve. etcd serves nobody before it
// has a quorum, so there is no wait if these members and those that they can reach are too few
// for one.
func AwaitMembers(v view.View, names []string) plan.Stage {
	const title = "wait for the members"
	if !WillHaveQuorum(v, names) || v.FirstAuthRejection() != nil {
		return Stage(title)
	}
	var steps []plan.Step
	for _, h := range names {
		serves := plan.All(guard.MemberStaysUp(h), FollowsLeader(h))
		wait := step.WaitUntilAnswers(h, serves)
		if !v.Linear && len(names) > 1 {
			wait.Until = unlessOneExits(serves, names)
			wait = wait.Reading(fact.OtherHosts(names...))
		} else {
			wait = wait.Reading(fact.OnlyUnit)
		}
		steps = append(steps, wait)
	}
	return Stage(title, steps...)
}

// WillHaveQuorum reports whether the cluster has a quorum once the members on some hosts run.
func WillHaveQuorum(v view.View, started []string) bool {
	voters := v.MemberStatesWhere(func(s view.MemberState) bool {
		willRun := s.Alive || slices.Contains(started, s.Host) || s.WaitsForQuorum()
		return willRun && !s.Member.Learner && !health.IsDisconnected(v, s.Host)
	})
	return v.Linear || len(voters) >= view.Quorum(v.ClusterSize())
}

// FollowsLeader holds if the member on a host knows a leader, and the cluster serves.
func FollowsLeader(h string) plan.Condition {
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
