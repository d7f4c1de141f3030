package diagnose

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// quorumRules are about a cluster that does not serve. At most one of them applies.
func quorumRules() []Rule {
	explains := []string{"quorum", "votes", "voters-answer", "one-cluster", "member-data", "data-quorum", "last-copy", "second-cluster"}
	critical := func(id, cause string, more ...string) Rule {
		return Rule{ID: id, Severity: advice.SeverityCritical, explains: append(more, explains...), Cause: cause, detect: func(v view.View) []advice.Finding {
			if o := health.ClassifyOutage(v); o.ID() == id {
				return []advice.Finding{outageFinding(v, o)}
			}
			return nil
		}}
	}
	return []Rule{
		critical(health.ProcedureInterrupted, "A procedure that builds the cluster was interrupted."),
		critical(health.NoCluster, "No cluster was created on these hosts, or it was destroyed."),
		critical(health.ClusterUnreachable, "The members may be serving, but the admin host cannot connect to them."),
		critical(health.SplitCluster, "Members that lost their data, or were recovered one by one, have formed another cluster (split brain).",
			"remembered-cluster", "inventory-agrees", "same-hash", "same-list", "no-alarm"),
		critical(health.AddressesChanged, "The members look for each other at the peer URLs in their data, and only a quorum can change those."),
		critical(health.QuorumLost, "Fewer than a majority of the voters are connected, but a majority still has its data."),
		critical(health.MajorityLost, "A majority of the voters has lost its host or its data, so the quorum cannot come back by itself."),
	}
}

// outageFinding describes an outage, with its remedy.
func outageFinding(v view.View, o health.Outage) advice.Finding {
	const mayBeServing = "Do not restore a snapshot: the cluster may be serving."
	switch o.Cause {
	case health.OutageRestoreUnfinished:
		file, _ := health.UnfinishedRestore(v)
		return advice.Finding{Message: "the restore of " + file + " was not finished", Loses: observe.DescribeLostWrites(*v.Admin.Restoring), Remedy: adviseRestore(v, file)}
	case health.OutageSplitBrain:
		return splitBrainFinding(v)
	case health.OutageCreateUnfinished:
		return advice.Finding{Message: "createCluster was not finished", Remedy: []advice.Command{advice.Run(advice.TargetCreateCluster)}}
	case health.OutageNeverCreated:
		return advice.Finding{Message: "no host of the inventory runs etcd or has its data", Remedy: []advice.Command{advice.Run(advice.TargetCreateCluster)}}
	case health.OutageVotersSlow:
		return advice.Finding{Message: "no quorum was confirmed in time: a majority of the voters can be reached, but some are too slow",
			Manual: "Repair member-slow. Do not restore a snapshot: the cluster may still accept writes, and recovers by itself.", Remedy: adviseStartStopped(v)}
	case health.OutageMembersUnreachable:
		f := advice.Finding{Message: "no member answers the admin host" + guard.ColonSuffix(guard.FirstMemberError(v)), Manual: "Check the network and the firewall between the admin host and the members, and SSH."}
		switch {
		case health.SilentOnOwnHosts(v):
			f.Message += "; etcd runs, but does not answer on its own host either"
			f.Cause, f.Manual = unknownCause, readLogsHint(v)
		case o.Silent > 0:
			f.Manual, f.Remedy = "Open the client port to the admin host, or reach it through SSH with -tunnel.", []advice.Command{advice.CheckAgain().With(advice.FlagTunnel)}
		}
		return f
	case health.OutageVotersNotInInventory:
		return advice.Finding{Message: "no member answers, and the hosts have only data of members that were removed or still joining",
			Manual: "To go on, add " + strings.Join(health.StrayHosts(v), ", ") + " to the inventory. " + mayBeServing}
	case health.OutageAddressesChanged:
		moved, oldURLs := health.MovedMembers(v)
		rebuild := rebuildCluster(v)
		return advice.Finding{Message: "no quorum: the data on " + view.JoinHosts(moved) + " has other peer URLs than the configurations: " + strings.Join(oldURLs, ", "),
			Manual: "If you can, go back to those URLs. Then change one member at a time in the inventory, and run repairMember for it.",
			OnlyIf: "the old URLs cannot be used again, and no etcd runs at them", Remedy: rebuild.Remedy, Loses: rebuild.Loses}
	case health.OutageVotersDown:
		return recoverVoters(v, o.Down)
	case health.OutageMembersRunUnseen:
		unseen, mayRun := health.RunningHiddenPeers(v)
		f := advice.Finding{Message: unseen, Manual: "To go on, " + observe.HiddenPeersHint(v) + ". " + mayBeServing}
		// A member outside the inventory may have removed these, and a quorum out of sight may overwrite them.
		if len(health.StrayHosts(v)) == 0 && mayRun < view.Quorum(view.ClusterSize(v)) {
			f.Remedy = recoverVoters(v, o.Down).Remedy
		}
		return f
	case health.OutageDataDirUnknown:
		h := o.Unlocated[0].Host
		return advice.Finding{Host: h, Message: "no quorum: the configuration on " + h + " is missing, so its data directory is unknown",
			Manual: "Do not restore a snapshot: the data may be intact. Set etcd_data in the inventory, or copy " + view.FoundInstallation(view.HostOrZero(v, h)).Conf + " from a backup."}
	case health.OutageDataUnreadable:
		return needsRootFinding("no quorum: " + votersAnswering(v))
	}
	return withEmptyRebuild(v, withRenamedData(v, rebuildCluster(v)))
}

// readLogsHint is the advice for an outage whose cause is not known.
func readLogsHint(v view.View) string {
	return "Read etcd's log on the members (journalctl -u " + view.UnitName(v, view.AnyHost) + "), and check that they reach each other's peer ports. " +
		"Do not restore a snapshot: a majority still has its data."
}

// hasFailedPeerConnection reports whether a host was seen not to reach a member that runs.
func hasFailedPeerConnection(v view.View) bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return len(health.FailedPeerConnections(v, h.Name)) > 0 })
}

// needsRootFinding is a finding whose remedy depends on data that is hidden.
func needsRootFinding(message string) advice.Finding {
	return advice.Finding{Message: message, Manual: "The remedy depends on the members' data, which only root can read.", Remedy: []advice.Command{advice.CheckAgain().With(advice.FlagSudo)}}
}

// votersAnswering says how many voters answer.
func votersAnswering(v view.View) string {
	if !v.Exists() {
		return "no member answers"
	}
	return fmt.Sprintf("%d of %d voters answer", len(v.LivingVoters()), len(v.Voters()))
}
