package diagnose

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/status/remedy"
	"github.com/etcdrill/etcdrill/sop/view"
)

// quorumRules are about a cluster that does not serve. At most one of them applies.
func quorumRules() []Rule {
	explains := []string{safeguard.Quorum, safeguard.Votes, safeguard.VotersAnswer, safeguard.OneCluster, safeguard.MemberData, safeguard.DataQuorum, safeguard.LastCopy, safeguard.SecondCluster}
	critical := func(id string, cause advice.Cause, more ...string) Rule {
		return Rule{ID: id, Severity: advice.SeverityCritical, explains: append(more, explains...), Cause: cause, detect: func(v view.View) []advice.Finding {
			if o := health.ClassifyOutage(v); o.ID() == id {
				return []advice.Finding{outageFinding(v, o)}
			}
			return nil
		}}
	}
	unreachable := critical(health.ClusterUnreachable,
		advice.UnknownCauseWith("the admin host cannot connect to the members, which may be serving"))
	unreachable.meaning = "No member answers the admin host, although the cluster may be serving."
	stopped := critical(health.ClusterStopped, advice.KnownCause("stopCluster has begun a planned outage, "+
		"and startCluster has not ended it."))
	stopped.detect = plannedOutage
	return []Rule{
		critical(health.ProcedureInterrupted, advice.KnownCause("A procedure that builds the cluster was interrupted.")),
		critical(health.ClusterMoved, advice.KnownCause("The inventory is outdated: "+
			"it lists hosts whose members were removed."), safeguard.MovedAway),
		critical(health.NoCluster, advice.KnownCause("No cluster has started on these hosts, or it was destroyed. "+
			"If they replace a lost cluster that has a backup, use restore instead of createCluster.")),
		stopped,
		unreachable,
		critical(health.SplitCluster, advice.KnownCause("The hosts have data with different histories (split brain)."),
			safeguard.RememberedCluster, safeguard.InventoryAgrees, safeguard.SameHash, safeguard.SameList, safeguard.NoAlarm),
		critical(health.AddressesChanged, advice.KnownCause("The members still look for each other at their old "+
			"peer URLs. Only a quorum can change those URLs.")),
		critical(health.QuorumLost, advice.KnownCause("Fewer than a majority of the voters work, "+
			"but a majority still has its data.")),
		critical(health.MajorityLost, advice.KnownCause("A majority of the voters has no usable data, "+
			"so the quorum cannot come back by itself.")),
	}
}

const mayBeServing = "Do not restore a snapshot: the cluster may be serving."

// outageFinding describes an outage, with its remedy.
func outageFinding(v view.View, o health.Outage) advice.Finding {
	switch o.Cause {
	case health.OutageRestoreUnfinished:
		file, _ := health.UnfinishedRestore(v)
		message := "the restore of " + file + " was not finished"
		if health.RestoredClusterServes(*v.Admin.Restoring, v) {
			message += "; the restored cluster serves, and the command keeps what has been written to it"
		}
		return advice.Finding{Message: message,
			Advice: advice.Steps{advice.Do(remedy.Restore(v, file)...).Losing(view.DescribeLostWrites(*v.Admin.Restoring))}}
	case health.OutageMoved:
		return movedCluster(v)
	case health.OutageSplitBrain:
		return splitBrainFinding(v)
	case health.OutageCreateUnfinished:
		return advice.Finding{Message: "createCluster was not finished",
			Advice: advice.Steps{advice.Do(advice.Run(advice.TargetCreateCluster))}}
	case health.OutageNeverStarted:
		return failedFirstStart(v)
	case health.OutageHostsNotRead:
		return hostsNotRead(v)
	case health.OutageNeverCreated:
		return advice.Finding{Message: "no host of the inventory runs etcd or has its data",
			Advice: advice.Steps{advice.Do(advice.Run(advice.TargetCreateCluster))}}
	case health.OutageVotersSlow:
		f := advice.Finding{Message: "no quorum was confirmed in time: a majority of the voters can be reached, but some are too slow",
			Cause:  advice.KnownCause("Voters answer too slowly."),
			Advice: advice.Steps{advice.Do(remedy.StartStopped(v)...)}}
		if len(f.Commands()) == 0 {
			f.Instruct("Repair member-slow. Do not restore a snapshot: the cluster may still accept writes, and recovers by itself.")
		}
		return f
	case health.OutageMembersUnreachable:
		f := advice.Finding{Message: "no member answers the admin host" + guard.ColonSuffix(guard.FirstMemberError(v)),
			Advice: advice.Steps{advice.Say("Check the network and the firewall between the admin host and the members, and SSH.")}}
		switch running := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Unit.Active == "active" }); {
		case health.SilentOnOwnHosts(v):
			f.Message += "; etcd runs, but does not answer on its own host either"
			f.Cause = advice.UnknownCause()
			f.Instruct(readLogsHint(v))
		case len(running) > 0:
			isRejected := func(s view.MemberState) bool { return s.Report.FailedWith(view.FailedNoRoute) }
			explainClientConnection(&f, v, running[max(0, slices.IndexFunc(running, isRejected))]) // see mostTelling
		default:
			f.Add("If all these hosts are lost for good, restore a backup onto others: see docs/tasks/backup-restore.md.")
			mentionOwnStop(v, &f)
		}
		return f
	case health.OutageVotersNotInInventory:
		return advice.Finding{Message: "no member answers, and the hosts have only data of members that were removed or still joining",
			Advice: advice.Steps{advice.Say("To go on, add " + strings.Join(health.HostsToAdd(v), ", ") + " to the inventory. " + mayBeServing)}}
	case health.OutageAddressesChanged:
		return changedAddresses(v)
	case health.OutageVotersSilent:
		return silentVoters(v, o)
	case health.OutageVotersDown:
		return recoverVoters(v, o)
	case health.OutageMembersRunUnseen:
		unseen, mayRun := health.RunningHiddenPeers(v)
		f := advice.Finding{Message: unseen,
			Advice: advice.Steps{advice.Say("To go on, " + health.HiddenPeersHint(v) + ". " + mayBeServing)}}
		// A member outside the inventory may have removed these, and a quorum out of sight may overwrite them.
		if len(health.StrayHosts(v)) == 0 && mayRun < view.Quorum(v.ClusterSize()) {
			f.Recommend(recoverVoters(v, o).Commands()...)
		}
		return f
	case health.OutageDataDirUnknown:
		h := o.Unlocated[0].Host
		return advice.Finding{Host: h,
			Message: "no quorum: the configuration on " + h + " is missing, so its data directory is unknown",
			Cause:   advice.UnknownCause(),
			Advice:  advice.Steps{advice.Say("Do not restore a snapshot: the data may be intact. Set etcd_data in the inventory, or copy " + v.DiscoveryOn(h).Conf + " from a backup.")}}
	case health.OutageDataUnreadable:
		return needsRootFinding("no quorum: " + health.VotersAnswering(v))
	}
	rebuild := unlessVoterJoins(v, remedy.RebuildCluster(v))
	return remedy.WithEmptyRebuild(v, remedy.WithRenamedData(v, rebuild))
}

// movedCluster is about an inventory from before a move. No command on its hosts helps.
func movedCluster(v view.View) advice.Finding {
	m, _ := view.MoveOf(v)
	manual := "To go on, " + guard.MoveHint(v, m) + ". Do not build a cluster on the old hosts"
	if m.State == view.MoveUnknown {
		manual += ", unless you know that the other one is gone; that needs -waive=moved-away"
	}
	return advice.Finding{Message: guard.DescribeMove(m), Advice: advice.Steps{advice.Say(manual + ".")}}
}

// readLogsHint is the advice for an outage whose cause is not known.
func readLogsHint(v view.View) string {
	log := advice.RunOnHost(view.AnyHost, shell.Join("journalctl", "-u", v.UnitName(view.AnyHost)))
	return "Check that the members reach each other's peer ports. " + againstRestore(v) +
		" Read etcd's log on the members:" + plan.CommandLine(v, log)
}

// failedPeerConnections returns the attempts of all hosts to reach a member that runs.
func failedPeerConnections(v view.View) (all []health.FailedConnection) {
	for _, h := range v.Wanted.Hosts {
		all = append(all, health.FailedPeerConnections(v, h.Name)...)
	}
	return all
}

// needsRootFinding is a finding whose remedy depends on data that is hidden.
func needsRootFinding(message string) advice.Finding {
	return advice.Finding{Message: message, Cause: advice.UnknownCause(),
		Advice: advice.Steps{advice.Say("The remedy depends on the members' data, which only root can read."),
			advice.Do(advice.StatusAsRoot())}}
}

// hostsNotRead is about an outage whose remedy depends on hosts that are up and refuse the login.
func hostsNotRead(v view.View) advice.Finding {
	refusing := v.RefusingHosts()
	return advice.Finding{
		Message: "no quorum: " + health.VotersAnswering(v) + ", and " + view.JoinHosts(refusing) + " could not be inspected",
		Cause:   advice.UnknownCauseWith("those hosts are up, and may have their data"),
		Advice: advice.Steps{advice.Say("To go on, " + view.AccessAdvice(v.HostOrZero(refusing[0].Host), "") + ". Do not restore a snapshot before. " +
			"If an address now belongs to another machine, take it out of the inventory with forgetHost.")},
	}
}
