package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/version"
)

// nothingPending requires that there is no learner and no unstarted member, apart from those
// on the hosts in except.
func nothingPending(except ...string) Safeguard {
	return Safeguard{Name: "nothing-pending", Show: "etcdctl member list",
		Holds: func(v View) error {
			for _, m := range v.Members {
				h := v.HostOf(m)
				if slices.Contains(except, h) && v.addressable(m) || !m.pends() {
					continue
				}
				what := "learner"
				if !m.Learner {
					what = "unstarted voter"
				}
				if !v.addressable(m) {
					return &Refusal{Host: h, Found: fmt.Sprintf("%s has not finished joining, and the peer URL of that host should be %s", describeMembers([]Member{m}), v.PeerURL(h)), Needed: "one membership change at a time",
						Hint: "remove it with: " + v.removeCommand(m)}
				}
				return &Refusal{Host: h, Found: fmt.Sprintf("%s %s on %s has not finished joining", what, ID(m.ID), h), Needed: "one membership change at a time",
					Hint: fmt.Sprintf("to finish adding it: addMember %s; to cancel: removeMember %s", h, h)}
			}
			return nil
		}}
}

// canPromote requires that a quorum remains with one more voter, even if the new member fails.
func canPromote(name string) Safeguard {
	return Safeguard{Name: "votes", Show: "etcdctl endpoint status --cluster",
		Holds: func(v View) error {
			if m, ok := v.At(name); ok && !m.Learner {
				return nil
			}
			n := v.Votes()
			if n.Promote() != NoQuorum {
				return nil
			}
			return &Refusal{Found: fmt.Sprintf("%d of %d voters are down; if the new member failed too, "+
				"a cluster of %d voters would have %d available and need %d", n.Dead, n.Voters, n.Voters+1, n.Alive(), Quorum(n.Voters+1)),
				Needed: "enough available voters for a quorum of the larger cluster", Hint: "bring back the members that are down; otherwise, " + v.withoutTheDead()}
		}}
}

// withoutTheDead returns a hint on how to reduce the number of dead voters.
func (v View) withoutTheDead() string {
	var names []string
	for _, m := range v.Voters() {
		switch h := v.HostOf(m); {
		case v.Alive(m):
		case v.mayServe(h):
			return h + " does not answer: " + outOfSight
		default:
			names = append(names, "removeMember "+h)
		}
	}
	if len(names) == 0 {
		return "first remove the member that is down"
	}
	return "first remove the member that is down: " + strings.Join(names, "; ")
}

// canRemove requires that a quorum remains after the removal of a voter, dead or alive.
func canRemove(id uint64) Safeguard {
	return Safeguard{Name: "votes", Show: "etcdctl endpoint status --cluster",
		Holds: func(v View) error {
			m, ok := v.ByID(id)
			if !ok || m.Learner {
				return nil
			}
			n := v.Votes()
			if n.Voters == 1 {
				return &Refusal{Host: v.HostOf(m), Found: "this member is the last voter", Needed: "at least one remaining voter", Hint: "to take the cluster down: destroyCluster"}
			}
			verdict, left := n.RemoveLiving(), Votes{n.Voters - 1, n.Dead}
			if !v.counts(m) {
				verdict, left = n.RemoveDead(), Votes{n.Voters - 1, n.Dead - 1}
			}
			if verdict != NoQuorum {
				return nil
			}
			return &Refusal{Host: v.HostOf(m), Found: fmt.Sprintf("%d of %d voters are down; after the removal %d of %d would be "+
				"available, and a quorum needs %d", n.Dead, n.Voters, left.Alive(), left.Voters, Quorum(left.Voters)),
				Needed: "a quorum before and after the removal", Hint: "bring back the members that are down; otherwise, " + v.withoutTheDead()}
		}}
}

// keepsSpare requires that the cluster still tolerates one failure after the removal.
func keepsSpare(id uint64) Safeguard {
	return waivable(Safeguard{Name: "spare", Show: "etcdctl endpoint status --cluster",
		Holds: func(v View) error {
			m, ok := v.ByID(id)
			if !ok || m.Learner || !v.counts(m) {
				return nil // removing a dead voter does not reduce failure tolerance
			}
			n := v.Votes()
			if n.RemoveLiving() == Allowed && tolerance(workingVoters(v, v.HostOf(m)), linksKnownBroken(v), Quorum(n.Voters-1)) == 0 {
				return &Refusal{Host: v.HostOf(m), Found: "links between the remaining voters are broken, so the cluster would tolerate no failure",
					Needed: "a cluster that still tolerates one failure", Hint: "repair the links first (status shows them), or add -waive=spare"}
			}
			if n.RemoveLiving() != NoSpare {
				return nil
			}
			return &Refusal{Host: v.HostOf(m), Found: fmt.Sprintf("with %d voters left, %d of them available, the cluster would tolerate no failure", n.Voters-1, n.Alive()-1),
				Needed: "a cluster that still tolerates one failure", Hint: "add a member first (addMember HOST), or add -waive=spare"}
		}})
}

// canRestart requires that the cluster keeps its quorum while the member restarts.
func canRestart(name string) Safeguard {
	return Safeguard{Name: "votes", Show: "etcdctl endpoint status --cluster",
		Holds: func(v View) error {
			m, ok := v.At(name)
			if !ok || m.Learner || !v.Alive(m) {
				return nil
			}
			n := v.Votes()
			if n.Restart() != NoQuorum {
				return nil
			}
			return &Refusal{Host: name, Found: fmt.Sprintf("%d of %d voters are down; restarting this one would lose the quorum", n.Dead, n.Voters),
				Needed: "a quorum without the member that restarts", Hint: "first bring back the member that is down (status shows how)"}
		}}
}

// settledMargin covers the time between the start of a process and its peer connections.
const settledMargin = 300 * time.Millisecond

// settledToAdd and settledToRemove require a quorum of the new cluster size. The new member,
// and voters that have not been up for etcd's HealthInterval, count as dead. etcd makes the
// same check on the connections of the member that receives the request, which is the leader.
// The condition passes with time, so the run waits for it.
func settledToAdd() Safeguard {
	return settled(func(v View, n int) int {
		if v.wantsAllConnected() {
			return n
		}
		return min(n, Quorum(n+1))
	})
}

func settledToRemove(id uint64) Safeguard {
	return settled(func(v View, n int) int {
		if m, ok := v.ByID(id); ok && v.counts(m) {
			return Quorum(n-1) + 1 // the member to remove is among those counted
		}
		return Quorum(n - 1)
	})
}

func settled(enough func(v View, voters int) int) Safeguard {
	return Safeguard{Name: "settled", Passing: Settling, Show: "systemctl show -p ActiveEnterTimestamp etcd",
		Holds: func(v View) error {
			if len(v.settledVoters()) >= enough(v, len(v.Voters())) {
				return nil
			}
			return upFor(HealthInterval + settledMargin)(v)
		}}
}

// settledVoters returns the voters that have been up and connected to the leader for etcd's
// HealthInterval, as far as that is known.
func (v View) settledVoters() []Member {
	young := func(m Member) bool {
		up, known := v.uptime(v.HostOf(m))
		return known && up < HealthInterval+settledMargin
	}
	leader, led := v.Leader()
	return slices.DeleteFunc(v.LivingVoters(), func(m Member) bool {
		return young(m) && m.ID != leader.ID || led && young(leader) && m.ID != leader.ID
	})
}

// wantsAllConnected reports whether etcd requires every voter to be connected before it adds a
// member. Versions before 3.5.30 and 3.6.11 do.
func (v View) wantsAllConnected() bool {
	for _, m := range v.LivingVoters() {
		is, ok := version.Parse(v.LookOf(m.ID).Version)
		if !ok || is.Before(3, 5, 30) || is.Line() == "3.6" && is.Before(3, 6, 11) {
			return true
		}
	}
	return false
}

// votersKeepUp requires that no living voter is far behind the leader or stalled, because a
// slow voter is as good as dead in the next step. Voters on the hosts in except are exempt.
func votersKeepUp(except ...string) Safeguard {
	return Safeguard{Name: "voters-keep-up", Passing: Settling, Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			leader, ok := v.Leader()
			if !ok {
				return errors.New("the voters do not agree on a leader")
			}
			head := v.LookOf(leader.ID).Index
			for _, m := range v.LivingVoters() {
				h, l := v.HostOf(m), v.LookOf(m.ID)
				switch {
				case slices.Contains(except, h):
				case head > l.Applied && head-l.Applied > 10*MaxLag:
					return fmt.Errorf("voter on %s is %d entries behind the leader", h, head-l.Applied)
				case v.standsStill(m):
					return fmt.Errorf("voter on %s has not applied any entry that the leader committed a second ago; check whether its disk is stalled", h)
				}
			}
			return nil
		}}
}

// standsStill reports whether a responding member has applied no entry since the previous
// observation, although there were entries to apply. A member with a stalled disk still
// reports its in-memory state normally.
func (v View) standsStill(m Member) bool {
	if v.Before == nil {
		return false
	}
	leader, _ := v.Before.Leader()
	now, was := v.LookOf(m.ID), v.Before.LookOf(m.ID)
	return now.Answers() && was.Answers() && now.Applied == was.Applied && now.Applied < v.Before.LookOf(leader.ID).Applied
}
