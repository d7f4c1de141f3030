package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/version"
)

// nothingPending: no learner and no unstarted member, but for the host's own.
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

// canPromote: the votes allow one more voter, the newcomer counted as dead.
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
				Needed: "enough available voters for a quorum of the larger cluster", Hint: v.withoutTheDead()}
		}}
}

// withoutTheDead is how to have fewer dead voters.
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

// canRemove: the votes allow the removal, of a dead voter or a living one.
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

// keepsSpare: after the removal something may still fail.
func keepsSpare(id uint64) Safeguard {
	return Safeguard{Name: "spare", Show: "etcdctl endpoint status --cluster",
		Risk: "the cluster will tolerate no failure: one more failed member stops all writes",
		Holds: func(v View) error {
			m, ok := v.ByID(id)
			if !ok || m.Learner || !v.counts(m) {
				return nil // a dead voter's removal lowers nothing
			}
			n := v.Votes()
			if n.RemoveLiving() != NoSpare {
				return nil
			}
			return &Refusal{Host: v.HostOf(m), Found: fmt.Sprintf("with %d voters left, %d of them available, the cluster would tolerate no failure", n.Voters-1, n.Alive()-1),
				Needed: "a cluster that still tolerates one failure", Hint: "add a member first (addMember HOST), or add -waive=spare"}
		}}
}

// canRestart: the cluster writes on without the member for a while.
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

// settledMargin covers the time from a process's start to its connections.
const settledMargin = 300 * time.Millisecond

// settledToAdd and settledToRemove: with those counted as dead that have not been
// up for etcd's HealthInterval, there would be a quorum of the new size, the
// newcomer counted as dead too. That is what etcd itself asks of the connections
// of the member that it is asked by, which is the leader. It only needs time, so
// it is waited for.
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
			return Quorum(n-1) + 1 // it is among those that are counted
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

// settledVoters are those that have been up, and connected to the leader, for
// etcd's HealthInterval, as far as that is known.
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

// wantsAllConnected: before 3.5.30 and 3.6.11 etcd wanted every voter connected
// before it let another member be announced.
func (v View) wantsAllConnected() bool {
	for _, m := range v.LivingVoters() {
		is, ok := version.Parse(v.LookOf(m.ID).Version)
		if !ok || is.Before(3, 5, 30) || is.Line() == "3.6" && is.Before(3, 6, 11) {
			return true
		}
	}
	return false
}

// votersKeepUp: no living voter is far behind the leader, or stands still; a slow one
// counts as dead in the next step. Those on the hosts in except may be.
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

// standsStill reports whether a member that answers has taken in nothing since the look
// before, though there was something: where a disk hangs, all that is in memory is told
// as ever.
func (v View) standsStill(m Member) bool {
	if v.Before == nil {
		return false
	}
	leader, _ := v.Before.Leader()
	now, was := v.LookOf(m.ID), v.Before.LookOf(m.ID)
	return now.Answers() && was.Answers() && now.Applied == was.Applied && now.Applied < v.Before.LookOf(leader.ID).Applied
}
