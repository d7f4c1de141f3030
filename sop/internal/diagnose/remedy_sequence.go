package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A remedy is checked whole. Each call gets the safeguards of its procedure, on the View that the
// calls before it are expected to leave. That View has only their effect on the members, so the
// safeguards that they satisfy in other ways are skipped.

// satisfiedBy lists those safeguards by target.
var satisfiedBy = map[advice.TargetName][]string{
	advice.TargetStopMember:   {safeguard.Stopped, safeguard.BlankHost, safeguard.PortsFree, safeguard.LastCopy, safeguard.LivingQuorum, safeguard.SilentMembers, safeguard.RememberedCluster},
	advice.TargetRemoveMember: {safeguard.Stopped, safeguard.BlankHost, safeguard.LastCopy, safeguard.MemberData, safeguard.KnownHost, safeguard.InventoryAgrees},
	advice.TargetAddMember:    {safeguard.InventoryAgrees},
	advice.TargetForgetHost:   {safeguard.Reachable, safeguard.Unreachable, safeguard.ReferencesReachable, safeguard.Votes, safeguard.InventoryAgrees},
	advice.TargetSnapshot:     {safeguard.LastCopy},
	advice.TargetCompact:      {safeguard.AlarmCause, safeguard.Disk},
	advice.TargetDefrag:       {safeguard.AlarmCause},
	advice.TargetReloadConfig: {safeguard.AlarmCause},
	advice.TargetStartMember:  {safeguard.AlarmCause},
	advice.TargetRotateCerts:  {safeguard.CA, safeguard.Certificates},
}

// LaterRefusal returns the first later call of a remedy that would be refused, and its index.
func LaterRefusal(v view.View, remedy []advice.Command) (int, *plan.Refusal) {
	before := v // as it was before the last call that v includes
	for i := 1; i < len(remedy); i++ {
		if i > 1 && isRestart(remedy[i-2], remedy[i-1]) {
			v = before
		}
		if before, v = v, expectedAfter(v, remedy[i-1]); remedy[i].IsCall() {
			if r := WouldRefuse(v, remedy[i]); r != nil {
				return i, r
			}
		}
	}
	return len(remedy), nil
}

// isRestart reports whether two calls stop and start the same members.
func isRestart(first, second advice.Command) bool {
	return first.Calls(advice.TargetStopMember) && second.Calls(advice.TargetStartMember) && first.Operand() == second.Operand()
}

// recoveryOf returns what a call that saves or rebuilds a cluster would run, as far as a View of
// status can plan it, and further safeguards that do not need a plan. The procedure may be nil.
func recoveryOf(a advice.Command, v view.View) (plan.Procedure, []plan.Safeguard) {
	building := []plan.Safeguard{guard.InventoryValid(), guard.NotManagedByKubeadm(), guard.ClocksAgree(), engine.NoSecondCluster(), procedure.AllStoppable(), hostsConnected(guard.ReachableHostNames(v)...)}
	const token = "not-chosen-yet"
	switch {
	case a.Calls(advice.TargetForgetHost):
		return nil, []plan.Safeguard{guard.InventoryValid(), guard.CredentialsValid(), engine.NoSecondCluster()}
	case a.Calls(advice.TargetSnapshot):
		p := procedure.Snapshot{File: a.Operand(), Since: v.Taken}
		p.From, _ = a.Flag(advice.FlagFrom)
		if name, file := procedure.SnapshotSource(p); a.Has(advice.FlagSurvivors) || name != "" && file == "" && (!view.ReportOn(v, name).Answers() || view.ReportOn(v, name).Learner) {
			return nil, []plan.Safeguard{guard.NotManagedByKubeadm()} // the plan depends on WALs that status has not read
		}
		return p, nil
	case a.Calls(advice.TargetRestore) && (v.Admin.Restoring == nil || v.Admin.Restoring.Done):
		return procedure.Restore{File: a.Operand(), Snapshot: expectedSnapshot(v, a.Operand()), Since: v.Taken, Token: token, Stamp: step.Stamp(v.Taken)}, building
	case a.Calls(advice.TargetRestore):
		return nil, building
	case a.Calls(advice.TargetCreateCluster):
		building = append(building, procedure.NotMovedAway(false))
		if a.Has(advice.FlagClean) { // otherwise it may resume a run
			return procedure.CreateCluster{Clean: new(true), Waive: a.WaiversOf, Token: token, Stamp: step.Stamp(v.Taken)}, building
		}
		return nil, building
	}
	return nil, nil
}

// expectedSnapshot describes a snapshot that exists, or that an earlier call will save.
func expectedSnapshot(v view.View, file string) view.Saved {
	if s := v.Admin.Snapshot; s != nil && s.Path == file {
		return *s
	}
	s := view.Saved{Path: file, Taken: v.Taken, Revision: v.Revision(), SHA256: strings.Repeat("0", 64)}
	for _, h := range guard.ReachableHostNames(v) {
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
func removedBy(v view.View, a advice.Command) (view.Member, bool) {
	if called := procedure.MembersMatching(v, a.Operand()); len(called) == 1 {
		return called[0], true
	}
	return procedure.MemberToRemove(v, a.Operand())
}

// expectedAfter returns the members and answers that are left after a call.
func expectedAfter(v view.View, a advice.Command) view.View {
	view.ExtrasOf(&v).AssumedSafeguards = slices.Concat(view.ExtrasOf(&v).AssumedSafeguards, satisfiedBy[a.Target])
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
	view.ExtrasOf(&v).FirstView = nil
	for i, l := range v.Looks {
		if l.Leader == leader.ID {
			v.Looks[i].Leader = next.ID
		}
	}
	return v
}

// hostsConnected requires that none of some hosts is disconnected. A member that starts there would wait
// for its peers in vain.
func hostsConnected(names ...string) plan.Safeguard {
	return plan.Safeguard{Name: safeguard.PeersReach, Show: "nc -z HOST PEER_PORT", Holds: func(v view.View) error {
		for _, h := range names {
			if health.IsDisconnected(v, h) {
				return &plan.Refusal{Host: h, Found: h + " cannot connect to any other host", Hint: "open the peer ports between the hosts, in both directions"}
			}
		}
		return nil
	}}
}
