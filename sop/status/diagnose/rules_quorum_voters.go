package diagnose

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/status/diagnose/clientadvice"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// againstRestore says why a restore is not the remedy, as far as that was seen.
func againstRestore(v view.View) string {
	if health.StoppedDataHidden(v) {
		return "Do not restore a snapshot yet: a majority may have its data, which only root can see."
	}
	return "Do not restore a snapshot: a majority still has its data."
}

// recoverVoters advises how the quorum comes back while a majority still has its data. Nothing is lost.
func recoverVoters(v view.View, o health.Outage) advice.Finding {
	f, down := advice.Finding{Message: describeMissingQuorum(v, o)}, o.Down
	if health.StoppedDataHidden(v) {
		f.Cause = advice.KnownCause("Fewer than a majority of the voters work. Whether the others have any data was not seen; that takes -sudo.")
	}
	isCutOff := func(s view.MemberState) bool { return health.IsDisconnected(v, s.Host) }
	// A start does not help a member that exits for a known reason. Its own diagnosis says what does.
	exits := func(s view.MemberState) bool {
		etcd := health.MemberService(v, s)
		isKilled := etcd.IsKilledRepeatedly() || (s.Unit.Sub == "auto-restart" && etcd.RanOutOfMemory())
		return (s.Crash.Line != "" || isKilled) && !s.HasLostData() && !health.IsRepairable(v, s)
	}
	canStart := func(s view.MemberState) bool {
		isDown := slices.ContainsFunc(down, func(d view.MemberState) bool { return d.Host == s.Host })
		isStopped := s.AwaitsStart() || s.Crash.Kind != view.CrashNone
		hasData := s.Reachable && !s.HasLostData()
		return isDown && isStopped && hasData && !exits(s) && !isCutOff(s)
	}
	canBeRepaired := func(s view.MemberState) bool { return health.IsRepairable(v, s) && !isCutOff(s) }
	canVote := func(s view.MemberState) bool {
		hasData := s.Reachable && s.IsExpected(v) && !s.HasLostData()
		return (s.Alive || hasData) && !s.Member.Learner && !isCutOff(s)
	}
	needsRoot := func(s view.MemberState) bool { return s.Reachable && health.DataNeedsRoot(v, s.Host) }
	cutOff, stopped := v.MemberStatesWhere(isCutOff), v.MemberStatesWhere(canStart)
	allExpired := len(rotation.HostsWithExpiredCerts(v)) == len(v.Wanted.Hosts)
	rotate := advice.Run(advice.TargetRotateCerts)

	// The first way that applies is recommended.
	switch {
	case len(cutOff) > 0 && len(v.MemberStatesWhere(canVote)) < view.Quorum(v.ClusterSize()):
		f.Message += "; " + view.JoinHosts(cutOff) + " cannot connect to the other hosts"
		adviseReconnect(v, &f)
	case allExpired && len(stopped) == 0 && predict.Refusal(v, rotate) == nil:
		f.Message += ": their certificates have expired"
		f.Recommend(rotate)
	case slices.ContainsFunc(v.MemberStates(), canBeRepaired): // repairMember also starts the stopped ones
		both := v.MemberStatesWhere(func(s view.MemberState) bool { return canBeRepaired(s) || canStart(s) })
		f.Recommend(advice.Run(advice.TargetRepairMember, view.JoinHosts(both)))
	case slices.ContainsFunc(stopped, func(s view.MemberState) bool { return s.Unit.Load == "not-found" && needsRoot(s) }):
		return needsRootFinding(f.Message) // the cluster may have been removed
	case len(stopped) > 0:
		f.Recommend(advice.Run(advice.TargetStartMember, view.JoinHosts(stopped)))
	case slices.ContainsFunc(down, exits):
		f.Instruct("Repair the members that exit. " + againstRestore(v))
		for _, s := range down {
			if exits(s) {
				f.CausedBy = append(f.CausedBy, advice.Program{Host: s.Host})
			}
		}
	case len(cutOff) == 0 && slices.ContainsFunc(down, needsRoot):
		return needsRootFinding(f.Message)
	case len(cutOff) > 0 || len(failedPeerConnections(v)) > 0:
		adviseReconnect(v, &f)
	default:
		f.Cause = advice.UnknownCause()
		f.Instruct(readLogsHint(v))
	}
	return f
}

// silentVoters is about members that run and may have their quorum. A restart would end what they still serve.
func silentVoters(v view.View, o health.Outage) advice.Finding {
	f := recoverVoters(v, o)
	f.Cause = advice.UnknownCause()
	f.Instruct("")
	f.Advise(f.Remedy().OnlyIf("their clients cannot use them either, so that they have to be restarted"))
	shown := health.MemberService(v, o.Down[0]).Cause()
	differs := func(s view.MemberState) bool { return health.MemberService(v, s).Cause().Cause != shown.Cause }
	if !slices.ContainsFunc(o.Down, differs) {
		clientadvice.ExplainBy(&f, shown)
		for _, s := range o.Down[1:] { // each host has a command of its own
			f.AddText(health.MemberService(v, s).Cause().Hint)
		}
	}
	f.Add(mayBeServing)
	return f
}

func describeMissingQuorum(v view.View, o health.Outage) string {
	quorum := view.Quorum(v.ClusterSize())
	switch {
	case o.QuorumMayServe(v):
		return "the quorum is not known: etcd runs on a majority, but no member answers"
	case health.CountAnsweringVoters(v) >= quorum:
		return fmt.Sprintf("no quorum: %s, but they have no leader", health.VotersAnswering(v))
	}
	return fmt.Sprintf("no quorum: %s, and %d are needed", health.VotersAnswering(v), quorum)
}

func adviseReconnect(v view.View, f *advice.Finding) {
	f.Cause = advice.UnknownCauseWith("connections to the peer ports fail")
	f.Instruct("Check the network between the members' peer ports.")
	if failed := failedPeerConnections(v); len(failed) > 0 {
		explainConnection(f, mostInformative(failed), "peer")
	}
	f.Add(againstRestore(v))
}
