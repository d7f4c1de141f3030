package membership

import (
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// safeguards returns the safeguards that must hold before the first change.
func (r hostRemoval) safeguards(v view.View) []plan.Safeguard {
	needs := r.clusterSafeguards(v)
	if !r.member.Learner {
		needs = safeguardsUnderAlarm(v, r.host, r.alarms, needs)
	}
	if r.listed && blocksDefragment(v, r.member, r.alarms) {
		needs = procedure.ReplaceSafeguards(needs, procedure.NoAlarmButNoSpace())
	}
	needs = append(needs, guard.InventoryWritable())
	return append(needs, step.EndpointHostsReachable(v, r.host)...)
}

// clusterSafeguards require nothing of the member that is removed: it may be dead, partitioned or
// slow, or may have raised the alarm itself.
func (r hostRemoval) clusterSafeguards(v view.View) []plan.Safeguard {
	h, m := r.host, r.member
	needs := []plan.Safeguard{
		guard.NotManagedByKubeadm(),
		guard.VotersAcceptCredentials(h),
		guard.QuorumHolds(),
		guard.OneCluster(h),
		guard.ClusterIDAsRecorded(),
		guard.SameMemberList(h),
		guard.NothingElsePending(m),
		guard.InventoryAgrees(h),
		guard.VotersKeepUp(h),
	}
	if !r.listed || m.IsJoining() {
		needs = procedure.ReplaceSafeguards(needs, guard.OneClusterIgnoring(h))
	}
	switch {
	case !r.listed:
		return append(needs, guard.NoMemberOnHost(h))
	case m.Learner:
		return needs
	}
	needs = append(needs, guard.NoAlarm())
	if v.CountsForQuorum(m) { // not for a dead member: no upgrade can finish until it is removed
		needs = append(needs, guard.SameMinorVersion())
	}
	needs = append(needs, guard.CanRemove(m.ID))
	needs = append(needs, spareVoteSafeguards(v, m)...)
	return append(needs, othersAnswer(m.ID))
}

// blocksDefragment reports whether m is a voter that counts as dead and may be removed under a NOSPACE
// alarm. While it is in the member list, the cluster cannot be defragmented.
func blocksDefragment(v view.View, m view.Member, obsolete []view.Alarm) bool {
	isDeadVoter := !m.Learner && !v.CountsForQuorum(m)
	return isDeadVoter && len(obsolete) == 0 && procedure.NoAlarmButNoSpace().Holds(v) == nil
}

// spareVoteSafeguards returns guard.KeepsFailureTolerance, unless the member's data is proven to be
// corrupt and the member is of no use anyway.
func spareVoteSafeguards(v view.View, m view.Member) []plan.Safeguard {
	if isCorrupt(v, v.HostOf(m)) {
		return nil
	}
	return []plan.Safeguard{guard.KeepsFailureTolerance(m.ID)}
}

// othersAnswer checks that every voter responds, except the one to be removed. If that one is
// dead, others may be dead too: one of them has to be removed first, and that does not reduce
// the failure tolerance.
func othersAnswer(id uint64) plan.Safeguard {
	s := guard.EveryVoterAnswers()
	s.Holds = func(v view.View) error {
		m, ok := v.ByID(id)
		if !ok || !v.CountsForQuorum(m) {
			return nil
		}
		return guard.EveryVoterAnswers(v.HostOf(m)).Holds(v)
	}
	return s
}
