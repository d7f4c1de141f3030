package sop

import (
	"slices"
	"strings"
)

// A remedy is checked whole. Its first call gets all the safeguards of its procedure. A later one
// gets those that the calls before it cannot satisfy, on the View that these are expected to leave.

// laterRefusal returns the first later call of a remedy that would be refused, and its index.
func laterRefusal(v View, remedy []advice) (int, *Refusal) {
	for i, a := range remedy {
		// The inventory differs from the member list while members are rebuilt.
		if r := v.firstRefusal(lastingNeeds(v, a), append(a.waived(), "inventory-agrees")); r != nil && i > 0 {
			return i, r
		}
		v = expectedAfter(v, a)
	}
	return len(remedy), nil
}

// lastingNeeds returns the safeguards of a call that are not about the files on its own hosts.
func lastingNeeds(v View, a advice) []Safeguard {
	switch {
	case a.calls("addMember"):
		h := a.args[1]
		return slices.Concat(clusterNeeds(h), membersReachable(v, h), []Safeguard{everyVoterAnswers(), canPromote(h), certificatesGiven(h), peersReach(h)})
	case a.calls("removeMember"):
		m, listed := removedBy(v, a)
		if _, known := v.Wanted.Host(a.args[1]); known && len(v.Alarms()) == 0 { // a removal may disarm one
			return RemoveMember{Host: a.args[1]}.needs(v, m, listed)
		}
	case a.calls("forgetHost"):
		return []Safeguard{noSecondCluster()}
	case a.calls("restore", "createCluster"):
		needs := []Safeguard{inventorySound(), notKubeadm(), clocksAgree(), noSecondCluster(), allStoppable(), linked(v.reachableNames()...)}
		if a.calls("createCluster") {
			needs = append(needs, notMovedAway(false))
		}
		return needs
	}
	return nil
}

// removedBy returns the member that a call of removeMember names.
func removedBy(v View, a advice) (Member, bool) {
	if called := v.membersCalled(a.args[1]); len(called) == 1 {
		return called[0], true
	}
	return v.leaving(a.args[1])
}

// expectedAfter returns the members and answers that are left after a call.
func expectedAfter(v View, a advice) View {
	var gone []memberState
	switch {
	case a.calls("removeMember"):
		m, _ := removedBy(v, a)
		gone = append(gone, memberState{host: a.args[1], member: m})
	case a.calls("stopMember"):
		for h := range strings.SplitSeq(a.args[1], ",") {
			gone = append(gone, memberState{host: h})
		}
	default:
		return v
	}
	return leaderAwayFrom(v, a.args[1]).without(gone)
}

// leaderAwayFrom returns v as it is when the member on a host has transferred its leadership.
func leaderAwayFrom(v View, name string) View {
	leader, _ := v.Leader()
	next, ok := v.heir(name)
	if !ok || v.HostOf(leader) != name {
		return v
	}
	v.Looks, v.Before, v.first = slices.Clone(v.Looks), nil, nil
	for i, l := range v.Looks {
		if l.Leader == leader.ID {
			v.Looks[i].Leader = next.ID
		}
	}
	return v
}

// allStoppable requires that no member serves on a host where a new cluster could not stop it.
// Advice waives that only for hosts that seem to be gone.
func allStoppable() Safeguard {
	return Safeguard{Name: "unfenced", Show: "etcdctl member list", Holds: func(v View) error {
		names := slices.DeleteFunc(v.strayHosts(), func(h string) bool { return !answerOn(v, h).Answers() })
		for _, s := range v.goneHosts() {
			if v.reachedByPeers(s.host) && (v.Admin.Restoring == nil || v.Admin.Restoring.Done) {
				names = append(names, s.host)
			}
		}
		if len(names) == 0 {
			return nil
		}
		return &Refusal{Found: "etcd runs on " + strings.Join(names, ", ") + ", where it cannot be stopped from here", Hint: reachUnseen(v)}
	}}
}

// disconnected reports whether a host can connect to the peer port of no other host, although
// some of them are up. A connection that is refused shows only that etcd is stopped.
func disconnected(v View, name string) (seen bool) {
	for _, h := range v.Wanted.Hosts {
		problem, asked := v.hostView(name).Facts.Dials[dialable(v.PeerURL(h.Name))]
		if !asked || h.Name == name {
			continue
		}
		if !mentions(strings.ToLower(problem), "timeout", "timed out", "no route", "unreachable") {
			return false
		}
		seen = seen || v.hostView(h.Name).Reachable()
	}
	return seen
}

// linked requires that none of some hosts is disconnected. A member that starts there would wait
// for its peers in vain.
func linked(names ...string) Safeguard {
	return Safeguard{Name: "peers-reach", Show: "nc -z HOST PEER_PORT", Holds: func(v View) error {
		for _, h := range names {
			if disconnected(v, h) {
				return &Refusal{Host: h, Found: h + " cannot connect to any other host", Hint: "open the peer ports between the hosts, in both directions"}
			}
		}
		return nil
	}}
}
