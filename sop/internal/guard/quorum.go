package guard

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NothingPending requires that there is no learner and no unstarted member, apart from those
// on the hosts in except.
func NothingPending(except ...string) plan.Safeguard {
	return plan.Check(safeguard.NothingPending, func(v view.View) error {
		for _, m := range v.Members {
			h := v.HostOf(m)
			isExempt := slices.Contains(except, h) && HasStandardPeerURL(v, m)
			if isExempt || !m.IsJoining() {
				continue
			}
			what := "learner"
			if !m.Learner {
				what = "unstarted voter"
			}
			if !HasStandardPeerURL(v, m) {
				return &plan.Refusal{
					Host: h,
					Found: fmt.Sprintf("%s has not finished joining, and the peer URL of that host should be %s",
						DescribeMembers([]view.Member{m}), v.PeerURL(h)),
					Needed: "one membership change at a time",
					Hint:   advice.Say("remove it with: %s", RemoveCommand(v, m)),
				}
			}
			return &plan.Refusal{
				Host:   h,
				Found:  fmt.Sprintf("%s %s on %s has not finished joining", what, view.ID(m.ID), h),
				Needed: "one membership change at a time",
				Hint: advice.Say("to finish adding it: %s; to cancel: %s",
					advice.AddMember(h), advice.RemoveMember(h)),
			}
		}
		return nil
	})
}

// CanPromote requires that a quorum remains with one more voter, even if the new member fails.
func CanPromote(name string) plan.Safeguard {
	return plan.Check(safeguard.Votes, func(v view.View) error {
		if m, ok := v.At(name); ok && !m.Learner {
			return nil
		}
		n := v.Votes()
		if n.Promote() != view.NoQuorum {
			return nil
		}
		return &plan.Refusal{
			Found: fmt.Sprintf("%d of %d voters are down; if the new member failed too, "+
				"a cluster of %d voters would have %d available and need %d",
				n.Dead, n.Voters, n.Voters+1, n.Alive(), view.Quorum(n.Voters+1)),
			Needed: "enough available voters for a quorum of the larger cluster",
			Hint:   advice.Say("bring back the members that are down; otherwise, ").Join(deadVotersHint(v)),
		}
	})
}

// deadVotersHint returns a hint on how to reduce the number of dead voters.
func deadVotersHint(v view.View) advice.Text {
	var names []advice.Text
	for _, m := range v.Voters() {
		switch h := v.HostOf(m); {
		case v.Alive(m):
		case mayBeServing(v, h):
			return advice.Say(h + " does not answer: ").Join(mayBeServingHint(h))
		default:
			names = append(names, advice.Say("%s", advice.RemoveMember(h)))
		}
	}
	if len(names) == 0 {
		return advice.Say("first remove the member that is down")
	}
	return advice.Say("first remove the member that is down: ").Join(advice.JoinTexts(names, "; "))
}

// CanRestart requires that the cluster keeps its quorum while the member restarts.
func CanRestart(name string) plan.Safeguard {
	return plan.Check(safeguard.Votes, func(v view.View) error {
		m, listed := view.MemberOnHost(v, name) // it may be listed under another peer URL
		if !listed || !hasVote(v, m) {
			return nil
		}
		n := v.Votes()
		if n.Restart() != view.NoQuorum {
			return nil
		}
		return &plan.Refusal{
			Host: name,
			Found: fmt.Sprintf("%d of %d voters are down; restarting this one would lose the quorum",
				n.Dead, n.Voters),
			Needed: "a quorum without the member that restarts",
			Hint:   advice.Say("first bring back the member that is down; to see how: %s", advice.Status()),
		}
	})
}

// KeepsQuorum requires that a cluster that serves, or may serve although the admin host cannot see it,
// has a quorum without the members on some hosts.
func KeepsQuorum(names ...string) plan.Safeguard {
	isStopped := func(s view.MemberState) bool { return slices.Contains(names, s.Host) }
	return plan.Check(safeguard.Votes, func(v view.View) error {
		voters := v.MemberStatesWhere(func(s view.MemberState) bool { return mayVote(v, s) })
		before := len(voters)
		after := len(slices.DeleteFunc(voters, isStopped))
		quorum := view.Quorum(v.ClusterSize())
		mayServe := v.Linear || before >= quorum
		if !mayServe || after >= quorum || after == before {
			return nil
		}
		return &plan.Refusal{
			Found:  fmt.Sprintf("%d of %d voters would be left", after, v.ClusterSize()),
			Needed: fmt.Sprintf("%d running voters", quorum),
			Hint: advice.Say("stop fewer members, or start the stopped ones first; "+
				"to stop the whole cluster for a planned outage: %s", advice.Run(advice.TargetStopCluster)),
		}
	})
}

// mayVote reports whether a member counts for the quorum or, if the cluster does not serve, may count.
func mayVote(v view.View, s view.MemberState) bool {
	if s.Member.Learner {
		return false
	}
	if v.Linear {
		return s.Alive && v.CountsForQuorum(s.Member)
	}
	if v.HasLeftPeerAddress(s.Host) && CheckNoClones(v) == nil { // its peers cannot reach it
		return false
	}
	mayBeMember := s.Listed || !v.Exists()
	runs := s.Alive || s.Unit.Active == "active"
	return mayBeMember && runs && !s.HasLostData()
}

// hasVote reports whether a member is a voter that counts toward the quorum now.
func hasVote(v view.View, m view.Member) bool { return !m.Learner && v.CountsForQuorum(m) }

// SettledToAdd and SettledToRemove require a quorum of the new cluster size. The new member,
// and voters that have not been up for etcd's HealthInterval, count as dead. etcd makes the
// same check on the connections of the member that receives the request, which is the leader.
// The condition passes with time, so the run waits for it.
func SettledToAdd() plan.Safeguard {
	return enoughSettled(func(v view.View, n int) int {
		if requiresAllConnected(v) {
			return n
		}
		return min(n, view.Quorum(n+1))
	})
}

func enoughSettled(enough func(v view.View, voters int) int) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.Settled,
		WaitsUpTo: plan.Settling,
		Holds: func(v view.View) error {
			if len(settledVoters(v)) >= enough(v, len(v.Voters())) {
				return nil
			}
			return votersUpFor(plan.HealthInterval + plan.SettledMargin)(v)
		},
	}
}

// settledVoters returns the voters that have been up and connected to the leader for etcd's
// HealthInterval, as far as that is known.
func settledVoters(v view.View) []view.Member {
	leader, _ := v.Leader()
	return view.MembersWhere(v, func(m view.Member) bool {
		connectedRecently := hasJustStarted(v, m) || hasJustStarted(v, leader)
		return hasVote(v, m) && (m.ID == leader.ID || !connectedRecently)
	})
}

// hasJustStarted reports whether a member is known to have run for less than etcd's HealthInterval.
func hasJustStarted(v view.View, m view.Member) bool {
	up, known := plan.EtcdUptime(v, v.HostOf(m))
	return known && up < plan.HealthInterval+plan.SettledMargin
}

// requiresAllConnected reports whether etcd requires every voter to be connected before it adds a
// member.
func requiresAllConnected(v view.View) bool {
	for _, m := range v.LivingVoters() {
		if version.Etcd(v.LookOf(m.ID).Version).Has(version.RequiresAllConnected) {
			return true
		}
	}
	return false
}

// maxVoterLag is how many raft entries a voter may be behind the leader.
const maxVoterLag = 10 * plan.MaxLag

// VotersKeepUp requires that no living voter is far behind the leader or stalled, because a
// slow voter is as good as dead in the next step. Voters on the hosts in except are exempt.
func VotersKeepUp(except ...string) plan.Safeguard {
	return plan.Safeguard{
		Name:      safeguard.VotersKeepUp,
		WaitsUpTo: plan.Settling,
		Holds: func(v view.View) error {
			leader, ok := v.Leader()
			if !ok {
				return errors.New("the voters do not agree on a leader")
			}
			head := v.LookOf(leader.ID).Index
			for _, m := range v.LivingVoters() {
				h, l := v.HostOf(m), v.LookOf(m.ID)
				switch {
				case slices.Contains(except, h):
				case l.Applied+maxVoterLag < head:
					return fmt.Errorf("voter on %s is %d entries behind the leader", h, head-l.Applied)
				case IsStalled(v, m):
					return fmt.Errorf("voter on %s has not applied any entry that the leader committed a "+
						"second ago; check whether its disk is stalled",
						h)
				}
			}
			return nil
		},
	}
}

// IsStalled reports whether a responding member has applied no entry since the previous
// observation, although there were entries to apply. A member with a stalled disk still
// reports its in-memory state normally.
func IsStalled(v view.View, m view.Member) bool {
	if v.Before == nil {
		return false
	}
	leader, _ := v.Before.Leader()
	now, was := v.LookOf(m.ID), v.Before.LookOf(m.ID)
	if !now.Answers() || !was.Answers() {
		return false
	}
	hadEntriesToApply := was.Applied < v.Before.LookOf(leader.ID).Applied
	return hadEntriesToApply && now.Applied == was.Applied
}
