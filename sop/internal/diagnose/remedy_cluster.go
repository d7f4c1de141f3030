package diagnose

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// recoverVoters starts or repairs the voters that still have their data.
func recoverVoters(v view.View, down []view.MemberState) advice.Finding {
	f := advice.Finding{Message: fmt.Sprintf("no quorum: %s, and %d are needed", votersAnswering(v), view.Quorum(view.ClusterSize(v)))}
	if len(v.LivingVoters()) >= view.Quorum(view.ClusterSize(v)) {
		f.Message = fmt.Sprintf("no quorum: %s, but they have no leader", votersAnswering(v))
	}
	// A start does not help a member that exits for a known reason. Its own diagnosis says what does.
	exits := func(s view.MemberState) bool {
		return s.Crash.Line != "" && !s.HasLostData() && !health.IsRepairable(v, s)
	}
	start := slices.DeleteFunc(slices.Clone(down), func(s view.MemberState) bool {
		return !s.Reachable || s.HasLostData() || exits(s) || !s.AwaitsStart() && s.Crash.Kind == view.CrashNone || health.IsDisconnected(v, s.Host)
	})
	repair := view.MemberStatesWhere(v, func(s view.MemberState) bool { return health.IsRepairable(v, s) && !health.IsDisconnected(v, s.Host) })
	cutOff := view.MemberStatesWhere(v, func(s view.MemberState) bool { return health.IsDisconnected(v, s.Host) })
	usable := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return (s.Alive || s.Reachable && s.IsExpected(v) && !s.HasLostData()) && !s.Member.Learner && !health.IsDisconnected(v, s.Host)
	})
	const dataIntact = " Do not restore a snapshot: a majority still has its data."
	reconnect := func() {
		f.Cause, f.Manual = unknownCauseWith("connections to the peer ports time out"), "Check the network between the members' peer ports."
		if failed := failedPeerConnections(v); len(failed) > 0 {
			explainConnection(&f, failed[0], "peer")
		}
		f.Manual += dataIntact
	}
	switch {
	case len(cutOff) > 0 && len(usable) < view.Quorum(view.ClusterSize(v)):
		f.Message += "; " + view.JoinHosts(cutOff) + " cannot connect to the other hosts"
		reconnect()
	case len(procedure.HostsWithExpiredCerts(v)) == len(v.Wanted.Hosts) && WouldRefuse(v, advice.Run(advice.TargetRotateCerts)) == nil && len(start) == 0:
		f.Message, f.Remedy = f.Message+": their certificates have expired", []advice.Command{advice.Run(advice.TargetRotateCerts)}
	case len(repair) > 0:
		both := view.MemberStatesWhere(v, func(s view.MemberState) bool {
			return slices.ContainsFunc(slices.Concat(start, repair), func(o view.MemberState) bool { return o.Host == s.Host })
		})
		f.Remedy = []advice.Command{advice.Run(advice.TargetRepairMember, view.JoinHosts(both))}
	case len(start) > 0:
		f.Remedy = []advice.Command{advice.Run(advice.TargetStartMember, view.JoinHosts(start))}
	case slices.ContainsFunc(down, exits):
		f.Manual = "Repair the members that exit, as their diagnoses say." + dataIntact
	case len(cutOff) == 0 && slices.ContainsFunc(down, func(s view.MemberState) bool { return s.Reachable && health.DataNeedsRoot(v, s.Host) }):
		return needsRootFinding(f.Message)
	case len(cutOff) > 0 || len(failedPeerConnections(v)) > 0:
		reconnect()
	default:
		f.Cause, f.Manual = unknownCause, readLogsHint(v)
	}
	return f
}

// rebuildCluster makes a new cluster from the best data that is left.
func rebuildCluster(v view.View) advice.Finding {
	var gone, lost []string // hosts; hosts whose data cannot be used
	var survivors int
	var candidates []copies.Copy
	for _, s := range view.MemberStates(v) {
		c, exists := view.CopyOn(v, s.Host)
		if exists && s.Data != view.DataForeign {
			candidates = append(candidates, c)
		}
		switch {
		case !s.Reachable && !s.Alive:
			gone, lost = append(gone, s.Host), append(lost, s.Host)
		case s.Data == view.DataMissing || s.Data == view.DataForeign || c.Kind == copies.Database || exists && c.Kind != copies.Running && !c.Usable():
			lost = append(lost, s.Host)
		default:
			survivors++
		}
	}
	f := lostMajority(v, lost, gone)
	saved := v.Admin.Snapshot
	ours := saved != nil && saved.ClusterID == view.OwnClusterID(v)
	backups := ownBackups(v)
	if slices.ContainsFunc(candidates, copies.Copy.Usable) { // what was set aside may have a history that was given up
		backups = slices.DeleteFunc(backups, func(c copies.Copy) bool { return c.Kind == copies.SetAside })
	}
	best, usable := copies.Best(slices.Concat(candidates, backups))
	unread := survivors > 0 && !slices.ContainsFunc(candidates, copies.Copy.Usable)
	switch {
	case survivors > 0 && ours && saved.Survivor && procedure.UntouchedSince(v, saved.Taken):
		// The hosts were given up when that snapshot was saved.
		f.Manual, f.When, f.Remedy = fencingHint(gone), advice.Afterwards(), adviseRestore(v, saved.Path)
	case usable && !unread && (best.Kind == copies.Database || best.Kind == copies.SetAside || best.Kind == copies.Running && view.DataLossAtRestart(v, best.Host) != ""):
		f.Message += "; the best copy is " + best.String()
		f.Loses, f.Remedy = "writes that are not in that database, such as those in a WAL that etcd cannot replay", adviseRestoreFrom(v, best, health.MajorityLost)
		if ours && !best.Verified {
			f.Message += "; if that database turns out to be damaged, " + saved.Path + " is the next best"
		}
		return f
	case survivors > 0 && (unread || best.Kind != copies.Snapshot):
		file := rescueFile(v, "survivors")
		waivers := advice.WaiversPerHost(safeguard.Survivors, slices.Concat(lost, health.StrayHosts(v), onlyInMemory(v, guard.ReachableHostNames(v))))
		if withLog := slices.DeleteFunc(candidates, func(c copies.Copy) bool { return c.WALDamage != "" }); max(survivors, len(withLog)) >= view.Quorum(min(view.ClusterSize(v), len(v.Wanted.Hosts))) {
			waivers = append(waivers, "data-quorum")
		}
		// A member that runs does not apply the end of its log, which may have been acknowledged.
		f.Remedy = slices.Concat(adviseStopAll(v), []advice.Command{advice.Run(advice.TargetSnapshot, file).With(advice.FlagSurvivors).WithWaivers(health.MajorityLost, waivers...)}, adviseRestore(v, file))
	case best.Kind == copies.Snapshot:
		f.Loses = fmt.Sprintf("every write after revision %d, which was saved at %s", saved.Revision, saved.Taken.UTC().Format(time.RFC3339))
		if left := slices.DeleteFunc(candidates, func(c copies.Copy) bool { return !c.Usable() }); len(left) > 0 {
			f.Loses += "; the data on " + strings.Join(hostsOfCopies(left), ", ") + " has a lower raft index and is set aside, with any writes of a later cluster that had the same ID"
		}
		f.Remedy = slices.Concat(adviseStopAll(v), adviseRestore(v, saved.Path))
		return f
	default:
		f.Manual = strings.TrimSpace(f.Manual + " No snapshot is known here. If you have a backup, run restore with that file. If the cluster was moved, correct the inventory.")
		f.When = advice.OnlyIf("the data is gone for good, and there is no backup")
		f.Loses = "all data: the new cluster is empty"
		f.Remedy = append(adviseForgetHosts(v), adviseEmptyCluster(v, len(gone) > 0, len(candidates) > 0))
	}
	if survivors > 0 {
		var losses []string
		if len(lost) > 0 {
			losses = append(losses, "writes that reached only "+strings.Join(lost, " and "))
		}
		if more := engine.UnconfirmedLoss(v); more != "" {
			losses = append(losses, more)
		}
		f.Loses = cmp.Or(strings.Join(losses, "; also "), "nothing that the remaining members have")
	}
	return f
}

// lostMajority describes the loss of some hosts or their data, without a remedy. Those in gone cannot be
// reached. A new cluster is only an alternative while any of them may come back.
func lostMajority(v view.View, lost, gone []string) advice.Finding {
	if len(lost) == 0 {
		return advice.Finding{Message: fmt.Sprintf("no quorum: %s, and the others cannot be started", votersAnswering(v)), Cause: unknownCause}
	}
	f := advice.Finding{Message: fmt.Sprintf("no quorum: %s, and the host or the data of %s is missing or damaged", votersAnswering(v), strings.Join(lost, ", "))}
	var steps []string
	if len(gone) > 0 {
		steps = append(steps, "Bring "+strings.Join(gone, ", ")+" back and run status again: nothing is lost then.")
	}
	elsewhere := view.MemberStatesWhere(v, func(s view.MemberState) bool { return health.DataMayBeElsewhere(v, s) })
	if len(elsewhere) > 0 {
		steps = append(steps, findDataHint(v, elsewhere...))
	}
	if len(steps) > 0 {
		f.Cause = unknownCauseWith("a host that is down may come back, and missing data may be on a disk that is not mounted or in another directory")
		condition := "the data of " + strings.Join(lost, ", ") + " is gone for good"
		if len(gone) > 0 {
			condition += ", and etcd on " + strings.Join(gone, ", ") + " is stopped and never starts again"
		}
		f.Manual, f.When = strings.Join(steps, " "), advice.OnlyIf(condition)
	}
	return f
}

// fencingHint is the step that has to precede a new cluster, if some hosts cannot be reached.
func fencingHint(gone []string) string {
	if len(gone) == 0 {
		return ""
	}
	return "A host that does not answer may still run etcd: make sure that etcd is stopped on " + strings.Join(gone, ", ") + ", and never starts there again."
}

// adviseEmptyCluster replaces what is left of the cluster with an empty one.
func adviseEmptyCluster(v view.View, hostsGone, dataLeft bool) advice.Command {
	create := advice.Run(advice.TargetCreateCluster).WithValue(advice.FlagClean, "true")
	// A cluster that was moved away leaves no enabled unit behind.
	if v.Admin.ClusterID != 0 && !slices.ContainsFunc(guard.ReachableHostNames(v), func(name string) bool { return guard.MayHaveEtcd(v, name) }) && len(view.MemberStatesWhere(v, func(s view.MemberState) bool { return s.Unit.Enabled == "enabled" })) > 0 {
		create = create.WithWaivers(health.MajorityLost, safeguard.MovedAway)
	}
	if (hostsGone || len(health.StrayHosts(v)) > 0) && dataLeft {
		create = create.WithWaivers(health.MajorityLost, safeguard.AbsentPeers)
	}
	return create
}

// withEmptyRebuild makes a restore one of two choices, if the cluster has only Patroni's keys.
// Patroni writes those again, so Pigsty recommends an empty cluster.
func withEmptyRebuild(v view.View, f advice.Finding) advice.Finding {
	evidence := view.AdminExtrasOf(&v.Admin).OnlyPatroniEvidence
	if evidence == "" || !slices.ContainsFunc(f.Remedy, func(a advice.Command) bool { return a.Calls(advice.TargetRestore) }) {
		return f
	}
	dataLeft := slices.ContainsFunc(view.MemberStates(v), func(s view.MemberState) bool {
		_, exists := view.CopyOn(v, s.Host)
		return exists && s.Data != view.DataForeign
	})
	create := adviseEmptyCluster(v, len(view.GoneHosts(v)) > 0, dataLeft)
	loses := "etcd's users and roles, if it has any"
	if step.AuthToBeLost(v) != nil || v.Admin.Snapshot != nil && v.Admin.Snapshot.Auth {
		create, loses = create.With(advice.FlagAuth), "etcd's users and roles other than root: Patroni is locked out until you create its user again"
	}
	f.Message += "; " + evidence + " has only Patroni's keys"
	f.Choices = []advice.Choice{
		{Keeps: "etcd's keys, users and roles; the latest primary of each PostgreSQL cluster stays the primary", Loses: f.Loses, Commands: f.Remedy, OnlyIf: f.Condition()},
		{Keeps: "each latest primary, which writes Patroni's keys and its present configuration to an empty cluster",
			Loses:    loses,
			Commands: slices.Concat(adviseStopAll(v), adviseForgetHosts(v), []advice.Command{create}), OnlyIf: f.Condition()},
	}
	f.Loses, f.Remedy = "", nil
	return f
}

// onlyInMemory returns those of some hosts whose members lose their data when they stop.
func onlyInMemory(v view.View, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(h string) bool { return view.DataLossAtRestart(v, h) == "" })
}

// adviseStopAll stops every member that runs on a host that can be reached. It first saves the data
// that would not outlast that.
func adviseStopAll(v view.View) (remedy []advice.Command) {
	volatile := onlyInMemory(v, guard.ReachableHostNames(v))
	stop := func(running []view.MemberState) {
		var foreign []string
		for _, s := range running {
			if s.Data == view.DataForeign {
				foreign = append(foreign, s.Host)
			}
		}
		if len(running) > 0 {
			remedy = append(remedy, waiveRecordedCluster(v, advice.Run(advice.TargetStopMember, view.JoinHosts(running)).WithWaivers(health.MajorityLost, advice.WaiversPerHost(safeguard.OwnData, foreign)...), health.MajorityLost))
		}
	}
	// Those without data stop first: they could found a cluster once the others are silent.
	first := view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return s.Unit.Runs() && s.HasLostData() && !slices.Contains(volatile, s.Host)
	})
	if len(volatile) > 0 {
		stop(first)
		first = nil
	}
	for _, h := range volatile {
		remedy = append(remedy, advice.Run(advice.TargetSnapshot, rescueFile(v, "copy-"+h)).WithValue(advice.FlagFrom, h), waiveRecordedCluster(v, advice.Run(advice.TargetStopMember, h), health.MajorityLost))
	}
	stop(append(first, view.MemberStatesWhere(v, func(s view.MemberState) bool {
		return s.Unit.Runs() && !s.HasLostData() && !slices.Contains(volatile, s.Host)
	})...))
	return remedy
}

func adviseForgetHosts(v view.View) []advice.Command {
	if gone := view.GoneHosts(v); len(gone) > 0 {
		return []advice.Command{advice.Run(advice.TargetForgetHost, view.JoinHosts(gone))}
	}
	return nil
}

// adviseRestore restores a snapshot on the hosts that are left.
func adviseRestore(v view.View, file string) []advice.Command {
	unfenced := health.StrayHosts(v)
	for _, s := range view.GoneHosts(v) {
		unfenced = append(unfenced, s.Host)
	}
	var peers []string
	if saved := v.Admin.Snapshot; saved != nil && saved.Path == file {
		peers = saved.PeerURLs
	}
	strays := health.StrayHosts(v)
	for _, l := range v.Looks { // after a split brain, another list may have a member that never started
		for _, m := range l.Members {
			if _, wanted := v.Wanted.Host(v.HostOf(m)); !wanted && !m.Started() && !slices.Contains(strays, v.HostOf(m)) {
				strays, peers = append(strays, v.HostOf(m)), slices.Concat(peers, m.PeerURLs)
			}
		}
	}
	for _, u := range peers {
		if _, wanted := v.Wanted.Host(view.HostOfURL(u)); !wanted && !slices.Contains(unfenced, view.HostOfURL(u)) {
			unfenced = append(unfenced, view.HostOfURL(u))
		}
	}
	restore := advice.Run(advice.TargetRestore, file)
	if v.Linear && (!health.ServesOtherHistory(v) || len(guard.ReachableHostNames(v)) >= view.Quorum(len(v.Wanted.Hosts))) { // the hosts that are left can form the new cluster
		return []advice.Command{restore.WithWaivers(health.MajorityLost, append(advice.WaiversPerHost(safeguard.Unreachable, unfenced), advice.WaiversPerHost(safeguard.Unfenced, strays)...)...)}
	}
	return append(adviseForgetHosts(v), restore.WithWaivers(health.MajorityLost, advice.WaiversPerHost(safeguard.Unfenced, unfenced)...))
}
