package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// transferLeadership returns the step that transfers the leadership away from a host. The transferee is
// on one of the hosts in to, or on any host if to is empty.
func transferLeadership(from string, to []string, moved plan.Condition, needs ...plan.Safeguard) plan.Step {
	return plan.Step{
		ID:           plan.StepTransferLeader,
		Title:        "transfer the leadership",
		Needs:        needs,
		Act:          plan.MoveLeader{From: from, To: to},
		Until:        moved,
		Patience:     plan.Electing,
		WaitsForEtcd: true,
	}
}

// transferIfLeader transfers the leadership away from a member before it becomes busy, unless done holds.
// The leadership is checked when the step runs, because it may have moved since the plan was made.
func transferIfLeader(h string, done plan.Condition, needs ...plan.Safeguard) plan.Step {
	s := transferLeadership(h, nil, plan.AnyOf(done, guard.LeaderElsewhere(h)), needs...)
	s.Host = h
	return s.Reading(fact.OnlyUnit)
}

// hasTransferee checks that another voter can become the leader.
func hasTransferee(from string, among ...string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.Heir,
		WaitsUpTo: plan.Electing,
		Holds: func(v view.View) error {
			if _, found := plan.PickTransferee(v, from, among...); found {
				return nil
			}
			var where, linked string
			if len(among) > 0 {
				where = " on " + strings.Join(among, " or ")
			}
			if len(plan.KnownBrokenLinks(v)) > 0 {
				linked = " and connected to a quorum"
			}
			return fmt.Errorf("no other available voter%s is within %d entries of the leader%s",
				where, plan.MaxLag, linked)
		},
	}
}

// leaderIsOn holds when all live voters agree that the leader is on one of these hosts.
func leaderIsOn(names ...string) plan.Condition {
	return func(v view.View) error {
		if err := view.CheckLeaderAgreed(v); err != nil {
			return err
		}
		if leader, _ := v.Leader(); !slices.Contains(names, v.HostOf(leader)) {
			return fmt.Errorf("the leader is on %s, not on %s", v.HostOf(leader), strings.Join(names, " or "))
		}
		return nil
	}
}

// othersAgreeOnLeader holds when all voters except the one on a host agree on a leader on another
// host. That voter need not agree: it may be partitioned, which may be the reason for removing
// it.
func othersAgreeOnLeader(id uint64, name string) plan.Condition {
	return func(v view.View) error {
		if m, listed := v.ByID(id); listed && !v.Alive(m) {
			return view.CheckLeaderAgreed(v)
		}
		if err := view.CheckLeaderAgreed(v, name); err != nil {
			return err
		}
		leader, _ := v.Leader()
		own := v.LookOf(id)
		claimsLeadership := own.Answers() && own.Leader == id
		if leader.ID == id || claimsLeadership {
			return fmt.Errorf("the leader is on %s", name)
		}
		return nil
	}
}

// WithTransfersBeforePeerURLs moves the leadership away from a member before its peer URL changes. The
// followers send the renewals of leases to that URL of the leader, and Patroni's leader key has a lease.
// The Runner applies it to each plan.
func WithTransfersBeforePeerURLs(pl plan.Plan, v view.View) plan.Plan {
	if len(v.Voters()) < 2 {
		return pl
	}
	pl.Stages = slices.Clone(pl.Stages)
	for i, stage := range pl.Stages {
		var steps []plan.Step
		for _, s := range stage.Steps {
			if update, _ := plan.EffectOf[plan.ChangesMember](s.Act, v); update.Change == plan.GetsPeerURL {
				m, _ := v.ByID(update.ID)
				listedAt := v.HostOf(m)
				transfer := transferIfLeader(listedAt, s.Until, guard.QuorumHolds(), hasTransferee(listedAt))
				transfer.Until = plan.AnyOf(s.Until, othersAgreeOnLeader(update.ID, update.Host))
				transfer.Host = update.Host
				steps = append(steps, transfer)
				s = step.WithSafeguards(s, guard.NotLeader(update.ID))
			}
			steps = append(steps, s)
		}
		pl.Stages[i].Steps = steps
	}
	return pl
}
