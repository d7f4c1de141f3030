package view

import "slices"

// A Successor is a host to which a Forward has led, and that has etcd or may have it.
type Successor struct {
	Forward
	Answer  Look
	HasEtcd bool   // the host shows a unit or data; see ShowsEtcd
	Problem string // why the host could not be inspected
	Moves   int    // how many former members' hosts lie between it and the inventory
}

// answers includes a member that only rejects our user.
func (s Successor) answers() bool { return s.Answer.Answers() || s.Answer.Denied != "" }

// MayHaveMember reports whether nothing proves that a successor's host is without a member.
func MayHaveMember(s Successor) bool { return s.answers() || s.HasEtcd || s.Problem != "" }

// A MoveState says what is known of a cluster at the hosts that it has moved to.
type MoveState int

// The states, from the strongest evidence to the weakest.
const (
	MoveAnswers MoveState = iota // members answer there
	MoveSilent                   // none answers, but the hosts have etcd
	MoveUnknown                  // the hosts cannot be asked
)

// A Move says where the inventory's cluster is now.
type Move struct {
	State   MoveState
	Hosts   []string // of the members, sorted
	From    string   // the former member's host that names them
	Problem string   // why the first of the hosts does not answer, or cannot be inspected
}

// MoveOf reports whether the cluster has left the inventory's hosts, and may still exist.
func MoveOf(v View) (Move, bool) {
	if v.Survey == nil || len(v.Survey.Successors) == 0 || v.Linear {
		return Move{}, false
	}
	all := slices.Clone(v.Survey.Successors)
	slices.SortStableFunc(all, func(a, b Successor) int { return b.Moves - a.Moves }) // a host on the way may serve a copy
	if i := slices.IndexFunc(all, func(s Successor) bool { return len(s.Answer.Members) > 0 }); i >= 0 {
		return moveAsListed(v, all[i])
	}
	m := Move{State: MoveUnknown, From: all[0].From, Problem: all[0].Problem}
	for _, s := range all {
		m.Hosts = append(m.Hosts, HostOfURL(s.Endpoint))
		switch {
		case s.answers():
			m.State, m.Problem = MoveAnswers, ""
		case s.HasEtcd && m.State == MoveUnknown:
			m.State, m.Problem = MoveSilent, s.Answer.Problem
		}
	}
	m.Hosts = slices.Compact(slices.Sorted(slices.Values(m.Hosts)))
	return m, m.State == MoveAnswers || len(HostsShowingEtcd(v)) == 0
}

// moveAsListed takes the hosts from a successor's member list. A cluster that has no leader, and still has a
// member with its data in the inventory, has not moved: it needs that member.
func moveAsListed(v View, s Successor) (Move, bool) {
	m := Move{State: MoveAnswers, From: s.From}
	for _, member := range s.Answer.Members {
		m.Hosts = append(m.Hosts, v.HostOf(member))
	}
	slices.Sort(m.Hosts)
	isMemberHost := func(name string) bool { return slices.Contains(m.Hosts, name) }
	return m, s.Answer.Leader != 0 || !slices.ContainsFunc(HostsShowingEtcd(v), isMemberHost)
}
