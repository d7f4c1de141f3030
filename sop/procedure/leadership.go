package procedure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// TransferLeadership returns the step that transfers the leadership away from a host. The transferee is
// on one of the hosts in to, or on any host if to is empty.
func TransferLeadership(from string, to []string, moved plan.Condition, needs ...plan.Safeguard) plan.Step {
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

// TransferIfLeader transfers the leadership away from a member before it becomes busy, unless done holds.
// The leadership is checked when the step runs, because it may have moved since the plan was made.
func TransferIfLeader(h string, done plan.Condition, needs ...plan.Safeguard) plan.Step {
	s := TransferLeadership(h, nil, plan.AnyOf(done, guard.LeaderElsewhere(h)), needs...)
	s.Host = h
	return s.Reading(fact.OnlyUnit)
}

// HasTransferee checks that another voter can become the leader.
func HasTransferee(from string, among ...string) plan.Safeguard {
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

// LeaderIsOn holds when all live voters agree that the leader is on one of these hosts.
func LeaderIsOn(names ...string) plan.Condition {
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

// OthersAgreeOnLeader holds when all voters except the one on a host agree on a leader on another
// host. That voter need not agree: it may be partitioned, which may be the reason for removing
// it.
func OthersAgreeOnLeader(id uint64, name string) plan.Condition {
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
