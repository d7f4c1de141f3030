package remedy

import (
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// These are the commands with which a cluster is replaced, and the waivers that each needs.

// onlyInMemory returns those of some hosts whose members lose their data when they stop.
func onlyInMemory(v view.View, names []string) []string {
	return slices.DeleteFunc(slices.Clone(names), func(h string) bool { return view.DataLossAtRestart(v, h) == "" })
}

// stopAll stops every member that runs on a host that can be reached. Those without data stop first:
// they could found a cluster once the others are silent. Data that is only in memory is saved before.
func stopAll(v view.View) []advice.Command {
	volatile := onlyInMemory(v, guard.ReachableHostNames(v))
	runs := func(s view.MemberState) bool { return s.Unit.Runs() && !slices.Contains(volatile, s.Host) }
	withoutData := v.MemberStatesWhere(func(s view.MemberState) bool { return runs(s) && s.HasLostData() })
	withData := v.MemberStatesWhere(func(s view.MemberState) bool { return runs(s) && !s.HasLostData() })
	if len(volatile) == 0 {
		return stopMembers(v, slices.Concat(withoutData, withData))
	}
	remedy := stopMembers(v, withoutData)
	for _, h := range volatile {
		save := advice.Run(advice.TargetSnapshot, rescueFile(v, "copy-"+h)).WithValue(advice.FlagFrom, h)
		remedy = append(remedy, save, waiveRecordedCluster(v, advice.Run(advice.TargetStopMember, h), health.MajorityLost))
	}
	return append(remedy, stopMembers(v, withData)...)
}

func stopMembers(v view.View, members []view.MemberState) []advice.Command {
	if len(members) == 0 {
		return nil
	}
	return []advice.Command{stopCommand(v, health.MajorityLost, members...)}
}

// stopCommand stops members, whichever cluster they belong to.
func stopCommand(v view.View, reason string, members ...view.MemberState) advice.Command {
	stop := advice.Run(advice.TargetStopMember, view.JoinHosts(members))
	for _, s := range members {
		if v.MayBelongToOthers(s) {
			stop = stop.WithWaivers(reason, safeguard.OnHost(safeguard.OwnData, s.Host))
		}
	}
	return waiveRecordedCluster(v, stop, reason)
}

func forgetGoneHosts(v view.View) []advice.Command {
	if gone := v.GoneHosts(); len(gone) > 0 {
		return []advice.Command{advice.Run(advice.TargetForgetHost, view.JoinHosts(gone))}
	}
	return nil
}

// Restore restores a snapshot on the hosts that are left.
func Restore(v view.View, file string) []advice.Command {
	restore := advice.Run(advice.TargetRestore, file)
	strays, unfenced := hostsOutOfControl(v, file)
	if canKeepLostHosts(v) {
		waivers := slices.Concat(
			advice.WaiversPerHost(safeguard.Unreachable, unfenced),
			advice.WaiversPerHost(safeguard.Unfenced, strays))
		return []advice.Command{restore.WithWaivers(health.MajorityLost, waivers...)}
	}
	waivers := advice.WaiversPerHost(safeguard.Unfenced, unfenced)
	return append(forgetGoneHosts(v), restore.WithWaivers(health.MajorityLost, waivers...))
}

// canKeepLostHosts reports whether a restore can leave the hosts that are gone in the inventory.
func canKeepLostHosts(v view.View) bool {
	if !v.Linear {
		return false
	}
	quorumIsReachable := len(guard.ReachableHostNames(v)) >= view.Quorum(len(v.Wanted.Hosts))
	return quorumIsReachable || !health.ServesOtherHistory(v)
}

// hostsOutOfControl returns the hosts on which a restore cannot stop etcd. The strays are named by a member,
// and are not in the inventory. All includes the hosts that are gone, and those that only the snapshot names.
func hostsOutOfControl(v view.View, file string) (strays, all []string) {
	strays = health.StrayHosts(v)
	all = slices.Clone(strays)
	for _, s := range v.GoneHosts() {
		all = append(all, s.Host)
	}
	var peers []string
	if saved := v.Admin.Snapshot; saved != nil && saved.Path == file {
		peers = saved.PeerURLs
	}
	isNewOutsider := func(name string, known []string) bool {
		_, isInInventory := v.Wanted.Host(name)
		return !isInInventory && !slices.Contains(known, name)
	}
	for _, l := range v.Looks { // after a split brain, another list may have a member that never started
		for _, m := range l.Members {
			if !m.Started() && isNewOutsider(v.HostOf(m), strays) {
				strays = append(strays, v.HostOf(m))
				peers = slices.Concat(peers, m.PeerURLs)
			}
		}
	}
	for _, u := range peers {
		if isNewOutsider(view.CurrentHost(v, view.HostOfURL(u)), all) {
			all = append(all, view.HostOfURL(u))
		}
	}
	return strays, all
}

// createEmptyCluster replaces what is left of the cluster with an empty one.
func createEmptyCluster(v view.View, hostsGone, dataLeft bool) advice.Command {
	create := advice.Run(advice.TargetCreateCluster).WithValue(advice.FlagClean, "true")
	hasEtcd := slices.ContainsFunc(guard.ReachableHostNames(v), func(h string) bool { return guard.MayHaveEtcd(v, h) })
	enabled := v.MemberStatesWhere(func(s view.MemberState) bool { return s.Unit.Enabled == "enabled" })
	if v.Admin.ClusterID != 0 && !hasEtcd && len(enabled) > 0 { // a cluster that was moved leaves no enabled unit
		create = create.WithWaivers(health.MajorityLost, safeguard.MovedAway)
	}
	hasAbsentPeers := hostsGone || len(health.StrayHosts(v)) > 0
	if dataLeft && hasAbsentPeers {
		create = create.WithWaivers(health.MajorityLost, safeguard.AbsentPeers)
	}
	return create
}

// CreateAgain replaces members that have no keys with one new cluster.
func CreateAgain(v view.View) []advice.Command {
	return []advice.Command{createEmptyCluster(v, false, len(view.HostCopies(v)) > 0)}
}

// rescueFile names a snapshot that a remedy saves.
func rescueFile(v view.View, prefix string) string {
	return filepath.Join(filepath.Dir(v.Inventory.Path), ".etcdrill", prefix+"-"+plan.Stamp(v.Taken)+".db")
}

// RestoreFrom saves one copy, and builds a new cluster from it.
func RestoreFrom(v view.View, c copies.Copy, reason string) []advice.Command {
	remedy, file := saveCopy(v, c, reason)
	remedy = append(remedy, Restore(v, file)...)
	hasLeader := slices.ContainsFunc(v.Looks, func(l view.Look) bool { return l.Leader != 0 })
	if v.Votes().HasQuorum() || hasLeader {
		restore := &remedy[len(remedy)-1]
		*restore = restore.WithWaivers(reason, safeguard.LivingQuorum)
	}
	return remedy
}

// saveCopy returns the commands that make a snapshot of a copy, and its file.
func saveCopy(v view.View, c copies.Copy, reason string) (commands []advice.Command, file string) {
	if c.Kind == copies.Snapshot {
		return nil, c.Path
	}
	if s := view.MemberStateOn(v, c.Host); s.Unit.Runs() && needsStoppedMember(c, s) {
		commands = append(commands, stopCommand(v, reason, s))
	}
	from := c.Host
	if c.Kind == copies.Database || c.Kind == copies.SetAside {
		from += ":" + c.Path
	}
	file = rescueFile(v, "copy-"+c.Host)
	return append(commands, advice.Run(advice.TargetSnapshot, file).WithValue(advice.FlagFrom, from)), file
}

// needsStoppedMember reports whether a copy is read from files that the member on its host writes.
func needsStoppedMember(c copies.Copy, s view.MemberState) bool {
	if c.Kind == copies.Running {
		return s.Report.Learner // a learner serves no snapshot
	}
	return c.Kind != copies.SetAside
}

// waiveRecordedCluster lets a call run on a cluster that differs from the admin host's record.
func waiveRecordedCluster(v view.View, a advice.Command, reason string) advice.Command {
	if guard.ClusterIDAsRecorded().Holds(v) != nil {
		return a.WithWaivers(reason, safeguard.RememberedCluster)
	}
	return a
}

// Resume returns the command that goes on with a recovery. That is the given target, unless a restore
// is unfinished. On a running cluster, createCluster does nothing else.
func Resume(v view.View, otherwise advice.TargetName) advice.Command {
	file, unfinished := health.UnfinishedRestore(v)
	if unfinished && health.RestoredClusterServes(*v.Admin.Restoring, v) {
		return advice.Run(advice.TargetRestore, file)
	}
	return advice.Run(otherwise)
}
