package step

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// RunningMembersAnswer holds when every running etcd on a reachable host answers. Rejecting the admin
// host's credentials counts as an answer, and so does a certificate that its CA does not fit.
func RunningMembersAnswer(v view.View) error {
	for _, spec := range v.Wanted.Hosts {
		h, ok := v.Host(spec.Name)
		l := v.LookAt(spec.Name)
		runs := ok && h.Reachable() && h.Facts.Units[v.UnitName(h.Name)].Runs()
		rejectsAdmin := l.Denied != "" || l.FailedWith(view.FailedNoClientCertificate)
		isUp := h.Facts.Units[v.UnitName(spec.Name)].Active == "active"
		hasOtherCA := isUp && l.FailedWith(view.FailedUnknownAuthority, view.FailedClientRejected)
		if runs && !l.Answers() && !rejectsAdmin && !hasOtherCA {
			return fmt.Errorf("etcd on %s is running but does not answer yet", spec.Name)
		}
	}
	return nil
}

// RestartAction returns the action that restarts etcd on a host, without waiting for it.
func RestartAction(v view.View, h string) plan.Act {
	return plan.On{Host: h, Act: host.Systemctl{Verb: host.Restart, Unit: v.UnitName(h), NoBlock: true}}
}

// RestartEtcd returns the step that restarts etcd on a host, unless done holds.
func RestartEtcd(v view.View, h string, done plan.Condition, needs ...plan.Safeguard) plan.Step {
	return plan.Step{
		ID:           plan.StepRestart,
		Title:        "restart etcd",
		Host:         h,
		Needs:        needs,
		Act:          RestartAction(v, h),
		Until:        done,
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

// WaitUntilAnswers waits for the member on a host, until answers holds.
func WaitUntilAnswers(h string, answers plan.Condition) plan.Step {
	return plan.Step{
		ID:           plan.StepWaitMember,
		Title:        "wait until the member answers",
		Host:         h,
		Until:        answers,
		Patience:     plan.Starting,
		WaitsForEtcd: true,
	}
}

// RestartFollower returns the steps that restart a follower and wait until it serves requests
// again.
func RestartFollower(v view.View, h string, done plan.Condition) []plan.Step {
	m, _ := v.At(h)
	needs := guard.MembershipSafeguards("", guard.EveryVoterAnswers(h), guard.VotersKeepUp(), guard.NotLeader(m.ID))
	return []plan.Step{
		RestartEtcd(v, h, done, needs...).Reading(fact.OnlyUnit),
		WaitUntilAnswers(h, plan.All(guard.MemberComesUp(h), guard.HasLeader, guard.CaughtUp(h))).Reading(
			fact.OnlyUnit),
	}
}

// ReloadUnitBeforeRestart returns the step that makes systemd reread an edited unit, unless the restart
// is already done. Otherwise systemd would start etcd with the unit's old options.
func ReloadUnitBeforeRestart(h string, restarted plan.Condition) plan.Step {
	s := DaemonReload(h)
	s.Until = plan.AnyOf(restarted, s.Until)
	return s
}

// Soak waits on a host for a condition that takes the soak time.
func Soak(h string, soak time.Duration, until plan.Condition) plan.Step {
	return plan.Step{
		ID:       plan.StepSoak,
		Title:    "soak",
		Host:     h,
		Until:    until,
		Patience: plan.Settling,
		Longer:   soak,
	}
}
