package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// A member's ID does not identify a host. A cloned host has the ID of its original, and all members that
// were started with etcd's defaults have the same one.

// answerOfOwnProcess returns what answers at the address of an inventory host whose unit runs.
func answerOfOwnProcess(v View, h inventory.Host) Look {
	if !v.UnitRuns(h.Name, v.UnitName(h.Name)) {
		return Look{}
	}
	return v.reportAtURL(v.DirectClientURL(h))
}

// HostsSharingID returns the hosts on which separate processes answer with the same IDs, or nil.
func HostsSharingID(v View) (names []string) {
	isTwice := func(a Look) bool {
		return a.Answers() && slices.ContainsFunc(v.Looks, func(b Look) bool { return haveSameIDs(a, b) })
	}
	if !slices.ContainsFunc(v.Looks, isTwice) {
		return nil
	}
	for _, a := range v.Wanted.Hosts {
		isTwin := func(b inventory.Host) bool {
			isAlias := slices.Equal(v.HostOrZero(a.Name).Facts.Addrs, v.HostOrZero(b.Name).Facts.Addrs)
			return !isAlias && haveSameIDs(answerOfOwnProcess(v, a), answerOfOwnProcess(v, b))
		}
		if slices.ContainsFunc(v.Wanted.Hosts, isTwin) {
			names = append(names, a.Name)
		}
	}
	return names
}

func haveSameIDs(a, b Look) bool {
	return a.Host != b.Host && a.Endpoint != b.Endpoint && a.MemberID == b.MemberID && a.ClusterID == b.ClusterID
}

// LeadersSharingID returns the hosts that each lead a cluster of their own under the same IDs, or nil.
func LeadersSharingID(v View) []string {
	leaders := slices.DeleteFunc(HostsSharingID(v), func(name string) bool {
		l := answerOfOwnProcess(v, v.Spec(name))
		return l.Leader != l.MemberID
	})
	if len(leaders) < 2 {
		return nil
	}
	return leaders
}

// hasBestClaim reports whether a host that has the data of a member is that member's host. The peer URL
// decides first, and then the answer. Of two stopped copies, neither is known to be the member.
func hasBestClaim(v View, name string, m Member) bool {
	if _, isInInventory := v.Wanted.Host(v.HostOf(m)); isInInventory {
		return v.HostOf(m) == name
	}
	answersOn := v.LookOf(m.ID).Host
	_, isInInventory := v.Wanted.Host(answersOn)
	mayBeThisHost := !isInInventory && v.HostOrZero(name).Facts.Units[v.UnitName(name)].Active == "active"
	if v.Alive(m) && !mayBeThisHost {
		return answersOn == name
	}
	return !slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		other, _ := MemberResidingOn(v, h.Name)
		return h.Name != name && other.ID == m.ID
	})
}
