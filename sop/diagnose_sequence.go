package sop

import (
	"slices"
	"strings"
)

// A remedy is checked whole. Each call gets the safeguards of its procedure, on the View that the
// calls before it are expected to leave. That View has only their effect on the members, so the
// safeguards that they satisfy in other ways are skipped.

// satisfiedBy lists those safeguards by target.
var satisfiedBy = map[targetName][]string{
	targetStopMember:   {"stopped", "blank-host", "ports-free", "last-copy", "living-quorum", "silent-members", "remembered-cluster"},
	targetRemoveMember: {"stopped", "blank-host", "last-copy", "member-data", "known-host", "inventory-agrees"},
	targetAddMember:    {"inventory-agrees"},
	targetForgetHost:   {"reachable", "unreachable", "references-reachable", "votes", "inventory-agrees"},
	targetSnapshot:     {"last-copy"},
	targetCompact:      {"alarm-cause", "disk"},
	targetDefrag:       {"alarm-cause"},
	targetReloadConfig: {"alarm-cause"},
	targetRotateCerts:  {"ca", "certificates"},
}

// laterRefusal returns the first later call of a remedy that would be refused, and its index.
func laterRefusal(v View, remedy []advice) (int, *Refusal) {
	for i := 1; i < len(remedy); i++ {
		if v = expectedAfter(v, remedy[i-1]); remedy[i].isCall() {
			if r := v.wouldRefuse(remedy[i]); r != nil {
				return i, r
			}
		}
	}
	return len(remedy), nil
}

// recovery returns what a call that saves or rebuilds a cluster would run, as far as a View of
// status can plan it, and further safeguards that do not need a plan. The procedure may be nil.
func (a advice) recovery(v View) (Procedure, []Safeguard) {
	building := []Safeguard{inventorySound(), notKubeadm(), clocksAgree(), noSecondCluster(), allStoppable(), linked(v.reachableNames()...)}
	const token = "not-chosen-yet"
	switch {
	case a.calls(targetForgetHost):
		return nil, []Safeguard{inventorySound(), mayAdminister(), noSecondCluster()}
	case a.calls(targetSnapshot):
		p := Snapshot{File: a.operand(), Since: v.Taken}
		p.From, _ = a.flag(flagFrom)
		if name, file := p.source(); a.has(flagSurvivors) || name != "" && file == "" && (!answerOn(v, name).Answers() || answerOn(v, name).Learner) {
			return nil, []Safeguard{notKubeadm()} // the plan depends on WALs that status has not read
		}
		return p, nil
	case a.calls(targetRestore) && (v.Admin.Restoring == nil || v.Admin.Restoring.Done):
		return Restore{File: a.operand(), Snapshot: expectedSnapshot(v, a.operand()), Since: v.Taken, Token: token, Stamp: Stamp(v.Taken)}, building
	case a.calls(targetRestore):
		return nil, building
	case a.calls(targetCreateCluster):
		building = append(building, notMovedAway(false))
		if a.has(flagClean) { // otherwise it may resume a run
			return CreateCluster{Clean: new(true), Waive: a.waived, Token: token, Stamp: Stamp(v.Taken)}, building
		}
		return nil, building
	}
	return nil, nil
}

// expectedSnapshot describes a snapshot that exists, or that an earlier call will save.
func expectedSnapshot(v View, file string) Saved {
	if s := v.Admin.Snapshot; s != nil && s.Path == file {
		return *s
	}
	s := Saved{Path: file, Taken: v.Taken, Revision: v.Revision(), SHA256: strings.Repeat("0", 64)}
	for _, h := range v.reachableNames() {
		s.PeerURLs = append(s.PeerURLs, v.PeerURL(h))
	}
	for _, l := range v.Looks {
		if l.Answers() && (s.Bytes == 0 || l.DBSize < s.Bytes) { // any of them may be the source
			s.Bytes = l.DBSize
		}
	}
	return s
}

// removedBy returns the member that a call of removeMember names.
func removedBy(v View, a advice) (Member, bool) {
	if called := v.membersCalled(a.operand()); len(called) == 1 {
		return called[0], true
	}
	return v.leaving(a.operand())
}

// expectedAfter returns the members and answers that are left after a call.
func expectedAfter(v View, a advice) View {
	v.assumed = slices.Concat(v.assumed, satisfiedBy[a.target])
	var gone []memberState
	switch {
	case a.calls(targetRemoveMember):
		m, _ := removedBy(v, a)
		gone = append(gone, memberState{host: a.operand(), member: m})
	case a.calls(targetStopMember):
		for h := range strings.SplitSeq(a.operand(), ",") {
			gone = append(gone, memberState{host: h})
		}
	default:
		return v
	}
	return leaderAwayFrom(v, a.operand()).without(gone)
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
