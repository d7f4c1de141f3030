package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
)

// An etcd that runs on a host without a member is somebody else's, unless there is proof that nobody uses it.
// Its silence is no proof, because it may listen on another address. Nor is its cluster ID, which
// force-new-cluster keeps.

// IsMembersHost reports whether the member list gives the etcd on a host to the cluster. If no member
// answers, the inventory stands in for the list.
func IsMembersHost(v View, name string) bool {
	if !v.Exists() {
		_, inInventory := v.Wanted.Host(name)
		return inInventory
	}
	s := MemberStateOn(v, name)
	if !s.Listed {
		return false
	}
	// Anybody can add a member for a host, whatever runs there.
	hasOtherEtcd := s.Owner.Member != 0 && s.Owner.Member != s.Member.ID
	return s.Member.Started() || !hasOtherEtcd
}

// RunsUnknownEtcd reports whether a host without a member runs an etcd that may be in use.
func RunsUnknownEtcd(v View, name string) bool {
	if IsMembersHost(v, name) {
		return false
	}
	s, report := MemberStateOn(v, name), ReportOn(v, name)
	switch {
	case report.Answers():
		return !dependsOnOurMembers(v, report)
	case hasProcessOutsideUnit(v, name):
		return true
	case !s.Unit.Runs(), v.HasUnusedCluster(name):
		return false
	case isReady(s.Unit):
		return !isBeingRemoved(v, s)
	}
	return !isFailedFormerMember(v, s)
}

// MayBelongToOthers reports whether stopping the etcd on a host needs a waiver of safeguard own-data.
func (v View) MayBelongToOthers(s MemberState) bool {
	return s.Data == DataForeign || RunsUnknownEtcd(v, s.Host)
}

// isReady reports whether etcd has told systemd that it serves, and is not being stopped.
func isReady(u host.Unit) bool { return u.Active == "active" || u.Active == "reloading" }

// dependsOnOurMembers reports whether an answer is from a removed member that has not exited yet. It still
// counts on our members, so it cannot commit anything. force-new-cluster drops all other members.
func dependsOnOurMembers(v View, l Look) bool {
	isOurs := func(id uint64) bool {
		_, listed := v.ByID(id)
		return listed && id != l.MemberID
	}
	switch {
	case l.ClusterID != v.ClusterID():
		return false
	case isOurs(l.Leader):
		return true
	case l.Leader != 0: // it has a quorum without our members
		return false
	}
	return slices.ContainsFunc(l.Members, func(m Member) bool { return isOurs(m.ID) })
}

// hasProcessOutsideUnit reports whether an etcd that the unit does not control has the host's database open.
func hasProcessOutsideUnit(v View, name string) bool {
	database := BackendPath(v.RealPath(name, v.Spec(name).DataDir))
	facts, unit := v.HostOrZero(name).Facts, v.UnitName(name)
	return slices.ContainsFunc(facts.Processes[member.Program], func(p host.Process) bool {
		isInUnit := p.Unit == unit || p.PID == facts.Units[unit].PID
		return !isInUnit && slices.Contains(p.Open, database)
	})
}

// isBeingRemoved reports whether the process on a host already ran when an unfinished run removed its member.
func isBeingRemoved(v View, s MemberState) bool {
	removedAt := v.Admin.Removed[s.Host].Add(v.HostOrZero(s.Host).Skew)
	return hasUnfinishedRemoval(v, s.Host) && s.Unit.Since.Before(removedAt)
}

func hasUnfinishedRemoval(v View, name string) bool {
	return slices.Contains(v.Admin.UnfinishedRun.Removed, name)
}

// isFailedFormerMember reports whether a unit that is not ready, and so serves no client, has no data or that of a
// former member. That data is then compared with the cluster's, like that of a stopped member.
func isFailedFormerMember(v View, s MemberState) bool {
	switch {
	case s.Data == DataMissing:
		return true
	case s.Data == DataUnknown, s.Data == DataForeign:
		return false
	}
	return v.WritesCheckOf(s.Host).Unchecked == "" || hasUnfinishedRemoval(v, s.Host)
}
