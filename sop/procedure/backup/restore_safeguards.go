package backup

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/internal/system/hostlocal"
	"github.com/etcdrill/etcdrill/sop/internal/system/shell"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// safeguards returns the safeguards that must hold before the first change.
func (p Restore) safeguards(v view.View, data procedure.MemberData, canPause plan.Safeguard) (needs []plan.Safeguard) {
	record := data.Record
	if health.HasMoved(v) {
		needs = append(needs, guard.NotElsewhere())
	}
	needs = append(needs, guard.NoClones(v)...)
	if p.Snapshot.NoChecksum {
		needs = append(needs, p.hasChecksum())
	}
	needs = append(needs,
		guard.InventoryValid(),
		guard.NotManagedByKubeadm(),
		p.sameCluster(record),
		guard.AllHostsReachable(),
		enoughHosts(),
		noClusterServes(record),
		p.oldMembersInInventory(record),
		guard.CredentialsValid(),
		guard.ClocksAgree(),
		procedure.CaForCreate(),
		procedure.VersionsMatch(p.Snapshot),
		p.fitsQuota(record),
	)
	for _, h := range guard.ReachableHostNames(v) {
		needs = append(needs,
			step.EtcdInstallable(h),
			data.Restorable(h),
			p.roomToRestore(h, record),
			procedure.PortsFree(h),
			guard.NoProxy(h),
		)
	}
	needs = slices.Concat(needs, procedure.NewCertSafeguards(v), step.RestoreSettingsSafeguards(record, v))
	if data.IsSeeded {
		needs = append(needs, p.roomForCopy())
	}
	if data.IsYetToBeSeeded(v) {
		needs = append(needs, canPause, step.CanResumePatroni(p.Snapshot))
	}
	if data.LacksSeed(v) {
		needs = append(needs, sameDataForAll(data))
	}
	return needs
}

// sameCluster checks that the snapshot belongs to the cluster that was on these hosts.
func (p Restore) sameCluster(note view.Restoring) plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.SnapshotCluster,
		Show: show.Shell(shell.Join("cat", p.File+".json")),
		Holds: func(v view.View) error {
			own, s := note.Former, p.Snapshot
			if begun := v.Admin.Restoring; begun == nil || begun.Token != note.Token {
				own = OwnClusterIDs(v)
			}
			if s.ClusterID != 0 && len(own) > 0 {
				if slices.Contains(own, s.ClusterID) {
					return nil
				}
				return &plan.Refusal{
					Found: fmt.Sprintf("the snapshot belongs to cluster %s, "+
						"but this inventory's cluster is %s", view.ID(s.ClusterID), joinIDs(own)),
					Needed: "a snapshot of this cluster",
					Hint: advice.Say("check that this is the right file and the " +
						"right inventory; if a restore of this snapshot was started from another admin host: " +
						"-waive=snapshot-cluster"),
				}
			}
			// One of the two cluster IDs is unknown, so compare the snapshot's members
			// instead.
			for _, h := range v.Wanted.Hosts {
				if slices.Contains(s.PeerURLs, v.PeerURL(h.Name)) {
					return nil
				}
			}
			for _, c := range view.KnownAddressChanges(v) {
				if slices.Contains(s.PeerURLs, view.AtAddress(v.PeerURL(c.Host), c.Old)) {
					return nil
				}
			}
			return &plan.Refusal{
				Found: fmt.Sprintf("the members in the snapshot are %s, "+
					"and none of them is on this inventory's hosts", textfmt.OrNone(strings.Join(s.PeerURLs, ", "))),
				Needed: "a snapshot of this cluster",
				Hint: advice.Say("check that this is the right file and the right inventory; " +
					"to restore onto hosts that are all new: -waive=snapshot-cluster"),
			}
		},
	})
}

func joinIDs(ids []uint64) string {
	var names []string
	for _, id := range ids {
		names = append(names, view.ID(id))
	}
	return strings.Join(names, ", ")
}

// noClusterServes checks that no cluster is serving on these hosts, except the one that is
// being restored. That includes an unrelated cluster that was started on a host that had lost
// its disk.
func noClusterServes(note view.Restoring) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.LivingQuorum, func(v view.View) error {
		var all plan.RefusalList
		own, made := v.ClusterID(), view.ExpectedClusterID(v, note.Token)
		for _, l := range v.Looks {
			serves := l.Answers() && l.Leader != 0
			isOtherCluster := l.ClusterID != made && !v.IsOwnAnswer(l)
			if procedure.InInventory(v, l.Host) && serves && isOtherCluster {
				backUp := show.Shell("ETCDCTL_ENDPOINTS=%s etcdctl snapshot save %s",
					show.ClientURL(), show.Word("cluster-"+view.ID(l.ClusterID)+".db"))
				all = append(all, &plan.Refusal{
					Host: l.Host,
					Found: fmt.Sprintf("another cluster, %s, is running on this host, at revision %d",
						view.ID(l.ClusterID), l.Revision),
					Needed: "no running cluster on these hosts",
					Hint: advice.Say("back up its data if you need it: %s, then stop it on that host: %s",
						backUp.On(v, l.Host), show.Systemctl(v, l.Host, "stop")),
				})
			}
		}
		if own == made {
			return all.OrElse(nil)
		}
		const needed = "a cluster that has lost its quorum"
		n := v.Votes()
		if n.HasQuorum() || v.Linear {
			newest := view.NewestReport(v).Revision
			history := advice.Etcdctl("get", "", "--prefix", "--keys-only", fmt.Sprint("--rev=", note.Revision))
			hint := advice.Say("to bring back deleted keys without losing the others, read them from etcd's history "+
				"before it is compacted (see docs/tasks/backup-restore.md). This lists the keys at the snapshot's "+
				"revision: %s; to roll the whole cluster back to the snapshot anyway: -waive=living-quorum", history)
			switch dead := slices.DeleteFunc(slices.Clone(v.Voters()), v.Alive); {
			case len(dead) > 0:
				failed := v.HostOf(dead[0])
				hint = advice.Say("replace the failed member instead of restoring the cluster: %s, then %s",
					advice.RemoveMember(failed), advice.AddMember(failed))
			case newest >= note.Revision+view.Bump:
				hint = advice.Say("the cluster seems to have been restored from this snapshot already, "+
					"perhaps from another admin host; if so, "+
					"finish with: %s", advice.ReloadConfig())
			}
			all = append(all, &plan.Refusal{
				Found: fmt.Sprintf("%d of %d voters of cluster %s answer, at revision %d; "+
					"the snapshot is at revision %d", n.Alive(), n.Voters, view.ID(v.ClusterID()), newest,
					note.Revision),
				Needed: needed,
				Hint:   hint,
			})
			return all.OrElse(nil)
		}
		silent := unresponsiveOldMembers(note, v)
		quorum := view.Quorum(cmp.Or(n.Voters, len(v.Wanted.Hosts)))
		if len(silent) == 0 || n.Alive()+len(silent) < quorum {
			return all.OrElse(nil)
		}
		return append(all, guard.UnresponsiveRefusals(v, silent, needed)...).OrElse(nil)
	}))
}

// unresponsiveOldMembers returns the hosts of unresponsive members that do not belong to this restore.
func unresponsiveOldMembers(r view.Restoring, v view.View) []string {
	return slices.DeleteFunc(guard.UnresponsiveHosts(v),
		func(h string) bool { return health.HasRestoredData(r, v, v.Spec(h))(v) == nil })
}

// oldMembersInInventory checks that every member of the old cluster is on a host of the inventory,
// where the restore fences it.
func (p Restore) oldMembersInInventory(note view.Restoring) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Unfenced, func(v view.View) error {
		names := p.unfencedHosts(v, note)
		if len(names) == 0 {
			return nil
		}
		return plan.Refusal{
			Found:  "these members of the old cluster are not in the inventory: " + strings.Join(names, ", "),
			Needed: "an old cluster that cannot come back",
			Hint: advice.Say("stop etcd on those hosts and mask its unit, or make sure that they never come back; " +
				"then add -waive=unfenced"),
		}.OnEach(names).OrElse(nil)
	}))
}

// unfencedHosts returns the old members' hosts that the inventory lacks. It uses the member lists
// of the responding members. If none responds, it uses the snapshot's members, except those that
// were removed by runs from this admin host.
func (p Restore) unfencedHosts(v view.View, note view.Restoring) []string {
	if v.ClusterID() == view.ExpectedClusterID(v, note.Token) {
		return nil
	}
	var names []string
	add := func(name string) {
		_, wanted := v.Wanted.Host(name)
		isElsewhere := !wanted && name != "" && !hostlocal.InURL(name)
		if isElsewhere && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	for _, l := range v.Looks {
		for _, m := range l.Members {
			add(view.CurrentHost(v, v.HostOf(m)))
		}
	}
	if !v.Exists() {
		for _, u := range p.Snapshot.PeerURLs {
			name := v.HostOfStoredURL(u)
			if _, removed := v.Admin.Removed[name]; !removed {
				add(name)
			}
		}
	}
	return names
}

// enoughHosts checks that the reachable hosts form a quorum of the new cluster.
func enoughHosts() plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.Votes,
		Show: show.AsLogin("true"),
		Holds: func(v view.View) error {
			n, up := len(v.Wanted.Hosts), len(guard.ReachableHosts(v))
			if up >= view.Quorum(n) {
				return nil
			}
			return &plan.Refusal{
				Found: fmt.Sprintf("%d of %d hosts can be reached, and the new cluster needs %d", up, n,
					view.Quorum(n)),
				Needed: "a quorum of the new cluster",
				Hint: advice.Say("remove the lost hosts from the inventory with %s, "+
					"and add new members once the cluster is running again",
					advice.Run(advice.TargetForgetHost, "HOSTS")),
			}
		},
	}
}

// fitsQuota checks that the backend fits in the quota. Otherwise etcd would raise NOSPACE
// immediately.
func (p Restore) fitsQuota(note view.Restoring) plan.Safeguard {
	return plan.Safeguard{
		Name: safeguard.Quota,
		Show: show.Shell("grep quota %s", show.Inventory()),
		Holds: func(v view.View) error {
			quota := plan.QuotaIn(plan.RestoredSettings(note, v, v.Wanted.Hosts[0].Name))
			if float64(p.Snapshot.Bytes) > 0.8*float64(quota) {
				return &plan.Refusal{
					Found: fmt.Sprintf("the snapshot size is %d bytes, and the quota would be %d",
						p.Snapshot.Bytes, quota),
					Needed: "a snapshot of at most 80 % of the quota",
					Hint:   advice.Say("raise etcd_quota_backend_bytes in the inventory"),
				}
			}
			return nil
		},
	}
}

// roomToRestore checks that the host has disk space for the snapshot and for the restored
// data.
func (p Restore) roomToRestore(name string, note view.Restoring) plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Disk, guard.OnHost(name, func(v view.View, facts host.Facts) error {
		spec := v.Spec(name)
		if health.HasRestoredData(note, v, spec)(v) == nil {
			return nil
		}
		room := map[string]int64{spec.DataDir: 2 * p.Snapshot.Bytes}
		if procedure.HasSnapshotFile(name, p.data(note).CopyPath(spec))(v) == nil {
			room[spec.DataDir] -= p.Snapshot.Bytes // an earlier run has already copied it
		}
		room[guard.WALParentDir(spec)] += guard.WALPreallocation
		for _, d := range view.DataDirs(spec) {
			if facts.Dirs[d].FreeBytes == 0 && view.IsPermissionProblem(facts.Dirs[d].Problem) {
				return &view.Hidden{Host: name, Path: d}
			}
			if free := facts.Dirs[d].FreeBytes; free < room[d] {
				return &plan.Refusal{
					Host: name,
					Found: fmt.Sprintf("%s are free for %s, and the snapshot size is %s", textfmt.Bytes(free),
						d, textfmt.Bytes(p.Snapshot.Bytes)),
					Needed: textfmt.Bytes(room[d]) + ": twice the snapshot size, and two WAL segments; " +
						"data that is set aside stays on the disk",
					Hint: advice.Say(fmt.Sprintf("free disk space on the host: "+
						"you can delete %s/made-*, but keep %s, which has the data of the old cluster",
						view.RestoreWorkDir(note, d), host.AsidePath(d, note.Stamp))),
				}
			}
		}
		return nil
	})))
}

// roomForCopy checks that the admin host has space for the copy in which Patroni is paused.
func (p Restore) roomForCopy() plan.Safeguard {
	return plan.Waivable(plan.Safeguard{
		Name: safeguard.Disk,
		Show: show.Shell("df -h %s", show.StateDir()),
		Holds: func(v view.View) error {
			if free := v.Admin.StateFreeBytes; free > 0 && free < p.Snapshot.Bytes {
				return &plan.Refusal{
					Found: fmt.Sprintf("the admin host has only %s free for a copy of the snapshot",
						textfmt.Bytes(free)),
					Needed: textfmt.Bytes(p.Snapshot.Bytes) + " in .etcdrill/",
					Hint:   advice.Say("free disk space on the admin host"),
				}
			}
			return nil
		},
	})
}

// sameDataForAll checks that no host is left to get data that differs from that of the running members.
func sameDataForAll(d procedure.MemberData) plan.Safeguard {
	return plan.Check(safeguard.Restored, func(v view.View) error {
		for _, h := range guard.ReachableHostNames(v) {
			if err := d.ExistsOn(v, h)(v); err != nil && !plan.IsHiddenError(err) && d.LacksSeed(v) {
				return &plan.Refusal{
					Host: h,
					Found: "this host has missed a restore that an earlier release began, " +
						"and its data cannot be made again",
					Needed: "the same data on every member",
					Hint: advice.Say("remove the member and add it again: %s, then %s",
						advice.RemoveMember(h), advice.AddMember(h)),
				}
			}
		}
		return nil
	})
}

// AllStoppable requires that no member serves on a host where a new cluster could not stop it.
// Advice waives that only for hosts that seem to be gone.
func AllStoppable() plan.Safeguard {
	return plan.Check(safeguard.Unfenced, func(v view.View) error {
		names := slices.DeleteFunc(health.StrayHosts(v),
			func(h string) bool { return !view.ReportOn(v, h).Answers() })
		for _, s := range v.GoneHosts() {
			if guard.IsReachableFromPeers(v, s.Host) && (v.Admin.Restoring == nil || v.Admin.Restoring.Done) {
				names = append(names, s.Host)
			}
		}
		if len(names) == 0 {
			return nil
		}
		return &plan.Refusal{
			Found: "etcd runs on " + strings.Join(names, ", ") + ", where it cannot be stopped from here",
			Hint:  advice.Say(health.HiddenPeersHint(v)),
		}
	})
}
