package sop

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/shell"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// sameCluster checks that the snapshot belongs to the cluster that was on these hosts.
func (p Restore) sameCluster(note Restoring) Safeguard {
	return waivable(Safeguard{Name: "snapshot-cluster", Show: shell.Join("cat", p.File+".json"),
		Holds: func(v View) error {
			own, s := note.Former, p.Snapshot
			if begun := v.Admin.Restoring; begun == nil || begun.Token != note.Token {
				own = v.ownClusters()
			}
			if s.ClusterID != 0 && len(own) > 0 {
				if slices.Contains(own, s.ClusterID) {
					return nil
				}
				return &Refusal{Found: fmt.Sprintf("the snapshot belongs to cluster %s, but this inventory's cluster is %s", ID(s.ClusterID), idsOf(own)), Needed: "a snapshot of this cluster", Hint: "check that this is the right file and the " +
					"right inventory; if a restore of this snapshot was started from another admin host: -waive=snapshot-cluster"}
			}
			// One of the two cluster IDs is unknown, so compare the snapshot's members
			// instead.
			for _, h := range v.Wanted.Hosts {
				if slices.Contains(s.PeerURLs, v.PeerURL(h.Name)) {
					return nil
				}
			}
			return &Refusal{Found: fmt.Sprintf("the members in the snapshot are %s, and none of them is on this inventory's hosts", orNone(strings.Join(s.PeerURLs, ", "))),
				Needed: "a snapshot of this cluster", Hint: "check that this is the right file and the right inventory; " +
					"to restore onto hosts that are all new: -waive=snapshot-cluster"}
		}})
}

func idsOf(ids []uint64) string {
	var names []string
	for _, id := range ids {
		names = append(names, ID(id))
	}
	return strings.Join(names, ", ")
}

// noLivingQuorum checks that no cluster is serving on these hosts, except the one that is
// being restored. That includes an unrelated cluster that was started on a host that had lost
// its disk.
func noLivingQuorum(note Restoring) Safeguard {
	return waivable(Safeguard{Name: "living-quorum", Show: "etcdctl endpoint status --cluster -w table",
		Holds: func(v View) error {
			var all refusals
			own, made := v.ClusterID(), expectedCluster(v, note.Token)
			for _, l := range v.Looks {
				if _, wanted := v.Wanted.Host(l.Host); wanted && l.Answers() && l.Leader != 0 && l.ClusterID != own && l.ClusterID != made {
					all = append(all, &Refusal{Host: l.Host, Found: fmt.Sprintf("another cluster, %s, is running on this host, at revision %d", ID(l.ClusterID), l.Revision), Needed: "no running cluster on these hosts",
						Hint: "back up its data if you need it (etcdctl snapshot save), then stop it on that host: systemctl stop etcd"})
				}
			}
			if own == made {
				return all.or(nil)
			}
			const needed = "a cluster that has lost its quorum"
			n := v.Votes()
			if n.HasQuorum() || v.Linear {
				newest, _ := v.newestRevision()
				hint := "to roll back to the snapshot anyway: -waive=living-quorum"
				switch {
				case n.Dead > 0:
					hint = "replace the failed member instead of restoring the cluster: removeMember HOST, then addMember HOST"
				case newest >= note.Revision+Bump:
					hint = "the cluster seems to have been restored from this snapshot already, perhaps from another admin host; if so, " +
						"finish with: reloadConfig"
				}
				all = append(all, &Refusal{Found: fmt.Sprintf("%d of %d voters of cluster %s answer, at revision %d; the snapshot is at revision %d", n.Alive(), n.Voters, ID(v.ClusterID()), newest, note.Revision),
					Needed: needed, Hint: hint})
				return all.or(nil)
			}
			silent := note.silent(v)
			if of := cmp.Or(n.Voters, len(v.Wanted.Hosts)); len(silent) == 0 || n.Alive()+len(silent) < Quorum(of) {
				return all.or(nil)
			}
			return append(all, v.tooSilent(silent, needed)...).or(nil)
		}})
}

// silent returns the hosts of unresponsive members that do not belong to this restore.
func (r Restoring) silent(v View) []string {
	return slices.DeleteFunc(v.silent(), func(h string) bool { return r.restoredOn(v, v.Spec(h))(v) == nil })
}

// noneElsewhere checks that every member of the old cluster is on a host of the inventory,
// where the restore fences it. It uses the member lists of the responding members. If none
// responds, it uses the snapshot's members, except those that were removed by runs from this
// admin host.
func (p Restore) noneElsewhere(note Restoring) Safeguard {
	return waivable(unfenced(func(v View) error {
		if v.ClusterID() == expectedCluster(v, note.Token) {
			return nil
		}
		var names []string
		add := func(name string) {
			if _, wanted := v.Wanted.Host(name); !wanted && name != "" && !slices.Contains(names, name) {
				names = append(names, name)
			}
		}
		for _, l := range v.Looks {
			for _, m := range l.Members {
				add(v.HostOf(m))
			}
		}
		if !v.Exists() {
			for _, u := range p.Snapshot.PeerURLs {
				name := v.HostOf(Member{PeerURLs: []string{u}})
				if _, removed := v.Admin.Removed[name]; !removed {
					add(name)
				}
			}
		}
		if len(names) == 0 {
			return nil
		}
		return refuseOn(names, Refusal{Found: "these members of the old cluster are not in the inventory: " + strings.Join(names, ", "), Needed: "an old cluster that cannot come back",
			Hint: "stop etcd on those hosts and mask its unit, or make sure that they never come back; then add -waive=unfenced"}).or(nil)
	}))
}

// unfenced is the safeguard against members of an old cluster that a new one cannot stop.
func unfenced(holds Condition) Safeguard {
	return Safeguard{Name: "unfenced", Show: "etcdctl member list", Holds: holds}
}

// enoughHosts checks that the reachable hosts form a quorum of the new cluster.
func enoughHosts() Safeguard {
	return Safeguard{Name: "votes", Show: "ssh HOST true",
		Holds: func(v View) error {
			n, up := len(v.Wanted.Hosts), len(v.reachableHosts())
			if up >= Quorum(n) {
				return nil
			}
			return &Refusal{Found: fmt.Sprintf("%d of %d hosts can be reached, and the new cluster needs %d", up, n, Quorum(n)), Needed: "a quorum of the new cluster",
				Hint: "remove the lost hosts from the inventory (forgetHost HOSTS), and add new members once the cluster is running again"}
		}}
}

// admits checks that etcdrill can log in to the new cluster. Otherwise it could not verify
// that all members have started.
func (p Restore) admits() Safeguard {
	return Safeguard{Name: "auth", Show: "etcdctl auth status",
		Holds: func(View) error {
			if p.Denied == "" {
				return nil
			}
			return &Refusal{Found: p.Denied, Needed: "the root credentials from the time of the snapshot",
				Hint: "set ETCDCTL_USER=root and ETCDCTL_PASSWORD, or etcd_root_password in the inventory, " +
					"to the password from the time of the snapshot; the clients' passwords also revert to that time. " +
					"If the cluster is still running with a different password, change it first: etcdctl --user=root user passwd root"}
		}}
}

// versions checks that the etcd on the hosts has the snapshot's minor version.
func (p Restore) versions() Safeguard {
	return waivable(Safeguard{Name: "versions", Show: "etcd --version",
		Holds: func(v View) error {
			var all refusals
			was := p.Snapshot.Version
			if was == "" {
				was = p.Snapshot.Storage
			}
			for _, h := range v.reachableHosts() {
				hv, _ := v.Host(h.Name)
				is, what := hv.Facts.Etcd.Version, "the host has etcd "+hv.Facts.Etcd.Version
				if hasEtcd(h.Name)(v) != nil && v.Wanted.Version != "" { // the restore installs that version
					is, what = v.Wanted.Version, "etcd_version requires "+v.Wanted.Version
				}
				if is != "" && was != "" && minor(is) != minor(was) {
					all = append(all, &Refusal{Host: h.Name, Found: fmt.Sprintf("%s, but the snapshot is from etcd %s", what, was), Needed: "the snapshot's minor version on every host",
						Hint: "install the snapshot's etcd version and set it in etcd_version; upgrade once the cluster is running again"})
				}
			}
			return all.or(nil)
		}})
}

// quota checks that the backend fits in the quota. Otherwise etcd would raise NOSPACE
// immediately.
func (p Restore) quota(note Restoring) Safeguard {
	return Safeguard{Name: "quota", Show: "grep quota INVENTORY",
		Holds: func(v View) error {
			if quota := quotaIn(note.settingsOf(v, v.Wanted.Hosts[0].Name)); float64(p.Snapshot.Bytes) > 0.8*float64(quota) {
				return &Refusal{Found: fmt.Sprintf("the snapshot size is %d bytes, and the quota would be %d", p.Snapshot.Bytes, quota), Needed: "a snapshot of at most 80 % of the quota", Hint: "raise etcd_quota_backend_bytes in the inventory"}
			}
			return nil
		}}
}

// roomToRestore checks that the host has disk space for the snapshot and for the restored
// data.
func (p Restore) roomToRestore(name string, note Restoring) Safeguard {
	return waivable(Safeguard{Name: "disk", Show: "df -h DATA",
		Holds: func(v View) error {
			facts, err := v.facts(name)
			if err != nil {
				return err
			}
			spec := v.Spec(name)
			if note.restoredOn(v, spec)(v) == nil {
				return nil
			}
			room := map[string]int64{spec.DataDir: 2 * p.Snapshot.Bytes}
			if hasCopy(name, path.Join(note.work(spec.DataDir), note.copyName()))(v) == nil {
				room[spec.DataDir] -= p.Snapshot.Bytes // an earlier run has already copied it
			}
			room[logHome(spec)] += walRoom
			for _, d := range dataDirs(spec) {
				if facts.Dirs[d].FreeBytes == 0 && lacksRights(facts.Dirs[d].Problem) {
					return &Hidden{Host: name, Path: d}
				}
				if free := facts.Dirs[d].FreeBytes; free < room[d] {
					return &Refusal{Host: name, Found: fmt.Sprintf("%s are free for %s, and the snapshot size is %s", Bytes(free), d, Bytes(p.Snapshot.Bytes)),
						Needed: Bytes(room[d]) + ": twice the snapshot size, and two WAL segments; data that is set aside stays on the disk", Hint: fmt.Sprintf("free disk space on the host: "+
							"you can delete %s/made-*, but keep %s, which has the data of the old cluster", note.work(d), host.AsidePath(d, note.Stamp))}
				}
			}
			return nil
		}})
}

// emptyOr checks that the data directory is empty, unless done holds.
func emptyOr(name string, spec inventory.Host, done Condition) Safeguard {
	return Safeguard{Name: "blank-host", Show: "ls -A DATA",
		Holds: func(v View) error {
			if done(v) == nil {
				return nil
			}
			return dirEmpty(name, spec.DataDir)(v)
		}}
}

// isRestored checks that a member has its restored data before it is configured or started.
func isRestored(name string, done Condition) Safeguard {
	return Safeguard{Name: "restored", Show: "ls -A DATA",
		Holds: func(v View) error {
			if err := done(v); err != nil {
				return &Refusal{Host: name, Found: err.Error(), Needed: "the restored data; without it, the member would start empty", Hint: "run the same command again"}
			}
			return nil
		}}
}

// allStoppable requires that no member serves on a host where a new cluster could not stop it.
// Advice waives that only for hosts that seem to be gone.
func allStoppable() Safeguard {
	return unfenced(func(v View) error {
		names := slices.DeleteFunc(v.strayHosts(), func(h string) bool { return !answerOn(v, h).Answers() })
		for _, s := range v.goneHosts() {
			if v.reachedByPeers(s.host) && (v.Admin.Restoring == nil || v.Admin.Restoring.Done) {
				names = append(names, s.host)
			}
		}
		if len(names) == 0 {
			return nil
		}
		return &Refusal{Found: "etcd runs on " + strings.Join(names, ", ") + ", where it cannot be stopped from here", Hint: reachUnseen(v)}
	})
}
