package view

import (
	"cmp"
	"slices"
)

// Votes counts the voters of a cluster and how many of them are down. A voter that does
// not answer counts as down, even though it may be running.
//
// Its methods do not rely on etcd's own checks, which change between releases and allow
// the promotion of a learner that is down.
type Votes struct {
	Voters int
	Dead   int
}

// A Verdict says what a membership change does to the quorum.
type Verdict int

// The verdicts, from best to worst.
const (
	Allowed  Verdict = iota // the cluster still tolerates a failure afterwards
	NoSpare                 // the quorum is kept, but no failure is tolerated afterwards
	NoQuorum                // the change would lose the quorum, or cannot be committed
)

// String returns the verdict as one word.
func (v Verdict) String() string {
	return [...]string{"allowed", "no-spare", "no-quorum"}[v]
}

// Quorum returns the number of voters that must agree: a majority of n.
func Quorum(n int) int { return n/2 + 1 }

// Alive returns the number of voters that respond.
func (v Votes) Alive() int { return v.Voters - v.Dead }

// HasQuorum reports whether the available voters form a quorum.
func (v Votes) HasQuorum() bool { return v.Voters > 0 && v.Alive() >= Quorum(v.Voters) }

// Spare is the failure tolerance: how many more voters may fail before the quorum is lost.
// It is negative if the quorum is already lost.
func (v Votes) Spare() int { return v.Alive() - Quorum(v.Voters) }

// Promote judges the promotion of one learner. It counts the new voter as down, because it
// may fail at any moment. Going from one voter to two can never pass that test, but is the
// only way to grow such a cluster, so the verdict is NoSpare.
func (v Votes) Promote() Verdict {
	switch {
	case v.Voters == 1 && v.Dead == 0:
		return NoSpare
	case v.Alive() < Quorum(v.Voters+1):
		return NoQuorum
	}
	// Here the new voter counts as alive, since it has just responded.
	if v.Alive()+1-Quorum(v.Voters+1) < 1 {
		return NoSpare
	}
	return Allowed
}

// RemoveDead judges the removal of a voter that does not answer. That does not reduce the
// failure tolerance, but needs a quorum to be committed.
func (v Votes) RemoveDead() Verdict {
	switch {
	case v.Dead < 1 || v.Voters < 2 || !v.HasQuorum():
		return NoQuorum
	case (Votes{Voters: v.Voters - 1, Dead: v.Dead - 1}).Spare() < 1:
		return NoSpare
	}
	return Allowed
}

// RemoveLiving judges the removal of a voter that answers.
func (v Votes) RemoveLiving() Verdict {
	after := Votes{Voters: v.Voters - 1, Dead: v.Dead}
	switch {
	case v.Alive() < 1 || v.Voters < 2 || !v.HasQuorum() || !after.HasQuorum():
		return NoQuorum
	case after.Spare() < 1:
		return NoSpare
	}
	return Allowed
}

// Restart judges the restart of an available voter: the others must form a quorum without
// it. A cluster that is too small for that is unavailable until the voter is back, and the
// verdict is NoSpare.
func (v Votes) Restart() Verdict {
	without := Votes{Voters: v.Voters, Dead: v.Dead + 1}
	switch {
	case without.HasQuorum():
		return Allowed
	case v.Dead == 0 && v.Voters <= 2:
		return NoSpare
	}
	return NoQuorum
}

// IsPartitioned reports whether a voter responds to the admin host but is partitioned from the
// others: a quorum has a leader, and it reports none, in this observation and the previous
// one. Its vote does not count.
func (v View) IsPartitioned(m Member) bool {
	leader, led := v.Leader()
	before := cmp.Or(v.Before, v.FirstView)
	return led && v.Alive(m) && !m.Learner && m.ID != leader.ID && v.LookOf(m.ID).Leader == 0 && (before == nil || before.IsPartitioned(m))
}

// CountsForQuorum reports whether a voter counts toward the quorum: it is alive and not partitioned.
func (v View) CountsForQuorum(m Member) bool { return v.Alive(m) && !v.IsPartitioned(m) }

// Votes counts the voters and those that are down. A partitioned voter counts as down.
func (v View) Votes() Votes {
	return Votes{Voters: len(v.Voters()), Dead: len(MembersWhere(v, func(m Member) bool { return !m.Learner && !v.CountsForQuorum(m) }))}
}

// ClusterSize is the number of voters. Without any member list it is that of the inventory.
func (v View) ClusterSize() int {
	if v.Exists() {
		return len(v.Voters())
	}
	return cmp.Or(len(StoredVoterURLs(v)), len(v.Wanted.Hosts))
}

// AllMembersServe reports whether every member answers and follows the same leader.
func (v View) AllMembersServe() bool {
	return v.Linear && CheckLeaderAgreed(v) == nil && !slices.ContainsFunc(v.Members, func(m Member) bool { return !v.Alive(m) })
}
