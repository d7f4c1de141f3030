package diagnose

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// waiveOtherDifferences lets a call go on although other hosts than its subject differ between the
// inventory and the member list: two such hosts would block each other.
func waiveOtherDifferences(v view.View, a advice.Command, subject string, alsoMissing ...string) advice.Command {
	missing, extra := guard.InventoryDrift(v, subject)
	if len(missing)+len(extra)+len(alsoMissing) > 0 {
		return a.WithWaivers("status", safeguard.InventoryAgrees)
	}
	return a
}

// adviseRemoval removes one member.
func adviseRemoval(v view.View, m view.Member) advice.Command {
	a := advice.Run(advice.TargetRemoveMember, guard.RemovalOperand(v, m))
	if !guard.IsInInventory(v, m) && view.IsJoining(m) {
		return a
	}
	return waiveOtherDifferences(v, step.SkippingClients(v, a, v.HostOf(m)), v.HostOf(m))
}

func adviseAddition(v view.View, name string, alsoMissing ...string) advice.Command {
	return waiveOtherDifferences(v, step.SkippingClients(v, advice.Run(advice.TargetAddMember, name), name), name, alsoMissing...)
}

// mustRebuild reports whether a member has to be removed and added again.
func mustRebuild(v view.View, s view.MemberState) bool {
	return s.Listed && s.IsExpected(v) && s.Reachable && (s.HasLostData() && !view.ServesOtherCluster(v, s) || view.DivergenceEvidence(v, s.Host) != nil)
}

// adviseClearHost stops what runs on a host, removes its member if it has one, and sets its data
// aside. The host stays in the inventory with its variables.
func adviseClearHost(v view.View, s view.MemberState, alsoMissing ...string) (remedy []advice.Command) {
	remove := waiveOtherDifferences(v, step.SkippingClients(v, advice.Run(advice.TargetRemoveMember, s.Host).WithValue(advice.FlagInventory, "none"), s.Host), s.Host, alsoMissing...)
	if s.Data == view.DataForeign {
		remove = remove.WithWaivers("status", safeguard.OnHost(safeguard.OwnData, s.Host))
	}
	if s.Data == view.DataForeign && s.Report.Answers() {
		remedy = append(remedy, advice.Run(advice.TargetStopMember, s.Host).WithWaivers("status", safeguard.OnHost(safeguard.OwnData, s.Host)))
	}
	if s.HasWrongPeerURL(v) {
		remedy = append(remedy, adviseRemoval(v, s.Member))
	}
	return append(remedy, remove)
}

// AdviseRebuildMembers replaces every member whose data is unusable with a new one on the same host.
// All are removed first: no member can be added while a voter is down. The members on the hosts
// in also are replaced although their data is not known to be unusable.
func AdviseRebuildMembers(v view.View, also ...string) (remedy []advice.Command) {
	if !v.Linear {
		return nil
	}
	broken := slices.Concat( // a member that answers cannot be removed while another is down
		view.MemberStatesWhere(v, func(s view.MemberState) bool { return !s.Alive && (mustRebuild(v, s) || slices.Contains(also, s.Host)) }),
		view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Alive && mustRebuild(v, s) }))
	var names []string
	for _, s := range broken {
		remedy, names = append(remedy, adviseClearHost(v, s, names...)...), append(names, s.Host)
	}
	remedy = withStopsFirst(remedy)
	for i, h := range names {
		remedy = append(remedy, adviseAddition(v, h, names[i+1:]...))
	}
	return remedy
}

// withStopsFirst moves stopMember to the front: a foreign member that answers blocks every removal.
func withStopsFirst(remedy []advice.Command) []advice.Command {
	slices.SortStableFunc(remedy, func(a, b advice.Command) int {
		return slices.Index([]bool{true, false}, a.Calls(advice.TargetStopMember)) - slices.Index([]bool{true, false}, b.Calls(advice.TargetStopMember))
	})
	return remedy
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
