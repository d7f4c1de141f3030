package remedy

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WaiveOtherDifferences lets a call go on although other hosts than its subject differ between the
// inventory and the member list: two such hosts would block each other.
func WaiveOtherDifferences(v view.View, a advice.Command, subject string, alsoMissing ...string) advice.Command {
	missing, extra := guard.InventoryDrift(v, subject)
	if len(missing)+len(extra)+len(alsoMissing) > 0 {
		return a.WithWaivers("status", safeguard.InventoryAgrees)
	}
	return a
}

// RemoveMember removes one member.
func RemoveMember(v view.View, m view.Member) advice.Command {
	a := advice.Run(advice.TargetRemoveMember, guard.RemovalOperand(v, m))
	if !guard.IsInInventory(v, m) && m.IsJoining() {
		return a
	}
	return WaiveOtherDifferences(v, step.SkippingClients(v, a, v.HostOf(m)), v.HostOf(m))
}

// AddMember adds a host, although the hosts in alsoMissing are not members yet.
func AddMember(v view.View, name string, alsoMissing ...string) advice.Command {
	add := step.SkippingClients(v, advice.Run(advice.TargetAddMember, name), name)
	return WaiveOtherDifferences(v, add, name, alsoMissing...)
}

// MustRebuild reports whether a member has to be removed and added again.
func MustRebuild(v view.View, s view.MemberState) bool {
	hasJoined := s.Listed && s.IsExpected(v)
	if !hasJoined || !s.Reachable {
		return false
	}
	if view.DivergenceEvidence(v, s.Host) != nil {
		return true
	}
	return s.HasLostData() && !v.ServesOtherCluster(s)
}

// ClearHost stops what runs on a host, removes its member if it has one, and sets its data
// aside. The host stays in the inventory with its variables.
func ClearHost(v view.View, s view.MemberState, alsoMissing ...string) (remedy []advice.Command) {
	if s.Data == view.DataForeign && s.Report.Answers() {
		remedy = append(remedy, waiveForeignData(advice.Run(advice.TargetStopMember, s.Host), s))
	}
	if s.HasWrongPeerURL(v) {
		remedy = append(remedy, RemoveMember(v, s.Member))
	}
	remove := advice.Run(advice.TargetRemoveMember, s.Host).WithValue(advice.FlagInventory, "none")
	remove = WaiveOtherDifferences(v, step.SkippingClients(v, remove, s.Host), s.Host, alsoMissing...)
	return append(remedy, waiveForeignData(remove, s))
}

// waiveForeignData lets a call act on a host that has the data of another cluster.
func waiveForeignData(a advice.Command, s view.MemberState) advice.Command {
	if s.Data == view.DataForeign {
		return a.WithWaivers("status", safeguard.OnHost(safeguard.OwnData, s.Host))
	}
	return a
}

// RebuildMembers replaces every member whose data is unusable with a new one on the same host.
// All are removed first: no member can be added while a voter is down. The members on the hosts
// in also are replaced although their data is not known to be unusable.
func RebuildMembers(v view.View, also ...string) (remedy []advice.Command) {
	if !v.Linear {
		return nil
	}
	down := v.MemberStatesWhere(func(s view.MemberState) bool {
		isBroken := MustRebuild(v, s) || slices.Contains(also, s.Host)
		return !s.Alive && isBroken
	})
	answering := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Alive && MustRebuild(v, s) })
	var names []string
	for _, s := range slices.Concat(down, answering) { // a member that answers cannot be removed while another is down
		remedy = append(remedy, ClearHost(v, s, names...)...)
		names = append(names, s.Host)
	}
	remedy = withStopsFirst(remedy)
	for i, h := range names {
		remedy = append(remedy, AddMember(v, h, names[i+1:]...))
	}
	return remedy
}

// withStopsFirst moves stopMember to the front: a foreign member that answers blocks every removal.
func withStopsFirst(remedy []advice.Command) []advice.Command {
	var stops, others []advice.Command
	for _, a := range remedy {
		if a.Calls(advice.TargetStopMember) {
			stops = append(stops, a)
		} else {
			others = append(others, a)
		}
	}
	return append(stops, others...)
}

// StartStopped starts the members that could take the place of a slow one in the quorum.
func StartStopped(v view.View) []advice.Command {
	stopped := v.MemberStatesWhere(func(s view.MemberState) bool {
		isStopped := s.Reachable && !s.Alive && !s.Unit.Runs()
		canReturn := s.IsExpected(v) && !s.HasLostData()
		return isStopped && canReturn
	})
	if len(stopped) == 0 {
		return nil
	}
	return []advice.Command{advice.Run(advice.TargetStartMember, view.JoinHosts(stopped))}
}

// FindDataHint says how to give members their own data back.
func FindDataHint(v view.View, states ...view.MemberState) string {
	if !slices.ContainsFunc(states, func(s view.MemberState) bool { return s.Unit.Load != "not-found" }) {
		return fmt.Sprintf("etcd is not installed on %s. Check that the address leads to the right machine, and that "+
			"its disks are mounted. If not, correct that and run status again.", view.JoinHosts(states))
	}
	return fmt.Sprintf("On %s, check that the data disk is mounted, and that data-dir and wal-dir in %s name the directories "+
		"that the member last served from. If not, stop etcd there, correct that and run status again. Never start it with an older copy.",
		view.JoinHosts(states), health.SettingFile(v, states[0].Host, "data-dir"))
}
