package predict

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A remedy is checked whole. Each call gets the safeguards of its procedure, on the View that the
// calls before it are expected to leave. That View has only their effect on the members, so the
// safeguards that they satisfy in other ways are skipped.

// satisfiedBy lists those safeguards by target.
var satisfiedBy = map[advice.TargetName][]string{
	advice.TargetStopMember: {
		safeguard.Stopped, safeguard.BlankHost, safeguard.PortsFree, safeguard.LastCopy,
		safeguard.LivingQuorum, safeguard.SilentMembers, safeguard.RememberedCluster,
	},
	advice.TargetRemoveMember: {
		safeguard.Stopped, safeguard.BlankHost, safeguard.LastCopy,
		safeguard.MemberData, safeguard.KnownHost, safeguard.InventoryAgrees,
	},
	advice.TargetAddMember: {safeguard.InventoryAgrees},
	advice.TargetForgetHost: {
		safeguard.Reachable, safeguard.Unreachable, safeguard.ReferencesReachable,
		safeguard.Votes, safeguard.InventoryAgrees,
	},
	advice.TargetSnapshot:     {safeguard.LastCopy},
	advice.TargetCompact:      {safeguard.AlarmCause, safeguard.Disk},
	advice.TargetDefrag:       {safeguard.AlarmCause},
	advice.TargetReloadConfig: {safeguard.AlarmCause},
	advice.TargetStartMember:  {safeguard.AlarmCause},
	advice.TargetRotateCerts:  {safeguard.CA, safeguard.Certificates},
}

// LaterRefusal returns the first later call of a remedy that would be refused, and its index.
// The assumed safeguards are taken to hold.
func LaterRefusal(v view.View, commands []advice.Command, assumed ...string) (int, *plan.Refusal) {
	expected := []checker{{view: v, assumed: assumed}} // before each command
	for i := 1; i < len(commands); i++ {
		before := expected[i-1]
		if i > 1 && isRestart(commands[i-2], commands[i-1]) { // the start undoes the stop
			before = expected[i-2]
		}
		now := checker{
			view:    expectedAfter(before.view, commands[i-1]),
			assumed: slices.Concat(before.assumed, satisfiedBy[commands[i-1].Target]),
		}
		if r := Refusal(now.view, commands[i], now.assumed...); r != nil {
			return i, r
		}
		expected = append(expected, now)
	}
	return len(commands), nil
}

// SequenceRefusal returns the first refusal that any call of a remedy would meet, or nil.
func SequenceRefusal(v view.View, commands []advice.Command) *plan.Refusal {
	if r := Refusal(v, commands[0]); r != nil {
		return r
	}
	_, r := LaterRefusal(v, commands)
	return r
}

// isRestart reports whether two calls stop and start the same members.
func isRestart(first, second advice.Command) bool {
	return first.Calls(advice.TargetStopMember) && second.Calls(advice.TargetStartMember) && first.Operand() == second.Operand()
}

// removedBy returns the member that a call of removeMember names.
func removedBy(v view.View, a advice.Command) (view.Member, bool) {
	if called := membership.MembersMatching(v, a.Operand()); len(called) == 1 {
		return called[0], true
	}
	return membership.MemberToRemove(v, a.Operand())
}

// expectedAfter returns the members and answers that are left after a call.
func expectedAfter(v view.View, a advice.Command) view.View {
	var gone []view.MemberState
	switch {
	case a.Calls(advice.TargetRemoveMember):
		m, _ := removedBy(v, a)
		gone = append(gone, view.MemberState{Host: a.Operand(), Member: m})
	case a.Calls(advice.TargetStopMember):
		for h := range strings.SplitSeq(a.Operand(), ",") {
			gone = append(gone, view.MemberState{Host: h})
		}
	default:
		return v
	}
	return withoutMembers(leaderAwayFrom(v, a.Operand()), gone)
}

// leaderAwayFrom returns v as it is when the member on a host has transferred its leadership.
func leaderAwayFrom(v view.View, name string) view.View {
	leader, _ := v.Leader()
	next, ok := plan.PickTransferee(v, name)
	if !ok || v.HostOf(leader) != name {
		return v
	}
	v.Looks = slices.Clone(v.Looks)
	v.Before = nil
	v.FirstView = nil
	for i, l := range v.Looks {
		if l.Leader == leader.ID {
			v.Looks[i].Leader = next.ID
		}
	}
	return v
}

// withoutMembers returns the View that is expected after these members were removed.
func withoutMembers(v view.View, removed []view.MemberState) view.View {
	gone := func(id uint64) bool {
		return slices.ContainsFunc(removed, func(s view.MemberState) bool { return s.Member.ID == id })
	}
	corrupt := slices.ContainsFunc(removed, func(s view.MemberState) bool { return view.DivergenceEvidence(v, s.Host) != nil })
	remaining := func(all []view.Member) []view.Member {
		return slices.DeleteFunc(slices.Clone(all), func(m view.Member) bool { return gone(m.ID) })
	}
	v.Members = remaining(v.Members)
	v.Looks = slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool {
		return slices.ContainsFunc(removed, func(s view.MemberState) bool { return s.Host == l.Host })
	})
	for i, l := range v.Looks {
		v.Looks[i].Members = remaining(l.Members)
		v.Looks[i].Alarms = slices.DeleteFunc(slices.Clone(l.Alarms), func(text string) bool {
			a := view.ParseAlarm(text)
			return a.Kind == "CORRUPT" && (gone(a.Member) || corrupt)
		})
	}
	return v
}
