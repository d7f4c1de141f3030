package sop

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

// takingDown returns a plan that takes the whole cluster down, without its stages. If
// authentication is enabled, the backup needs credentials, which auth checks.
func takingDown(v View, auth Safeguard) Plan {
	return Plan{NoCluster: true, Warnings: append(layoutWarnings(v), unrelatedWarnings(v, v.reachableNames()...)...), Reached: []Safeguard{allReachable()},
		Needs: []Safeguard{inventorySound(), notKubeadm(), auth, allReachable(), oneID(), sameCluster(), noneSilent(), noForeignMembers(), noAbsentPeers()}}
}

// forgetCluster deletes the recorded cluster ID, so that another cluster can replace this one
// in the inventory.
func forgetCluster(title string) Stage {
	return Stage{title, []Step{{ID: StepForgetClusterID, Title: "delete the recorded cluster ID", Act: Remember{Forget: true}, Until: remembers(0)}}}
}

// mayReplace applies etcd_safeguard and etcd_clean for createCluster and destroyCluster.
func mayReplace(v View, clean, safeguard *bool) error {
	mayClean, guarded := v.Wanted.Clean, v.Wanted.Safeguard
	if clean != nil {
		mayClean = *clean
	}
	if safeguard != nil {
		guarded = *safeguard
	}
	at := v.hostsWithEtcd()
	exists := "exists"
	if slices.ContainsFunc(at, func(h string) bool { return !v.hostView(h).Reachable() }) {
		exists = "may exist"
	}
	switch {
	case guarded:
		return refuse("etcd_safeguard", at[0], "the variable protects this cluster; to override it for one run: -safeguard=false", "etcd_safeguard is true, and etcd %s on %s", exists, strings.Join(at, ", "))
	case !mayClean:
		return refuse("etcd_clean", at[0], "to override it for one run: -clean=true", "etcd_clean is false, and etcd %s on %s", exists, strings.Join(at, ", "))
	}
	return nil
}

// saveFirst takes a snapshot of a cluster before it is taken down, if it can provide one. A
// snapshot from before since does not count.
func saveFirst(v View, since time.Time) []Stage {
	if !v.Votes().HasQuorum() { // a quorum is enough even during an election, because a follower provides the snapshot
		return nil
	}
	none := func(v View) error {
		if !v.Exists() {
			return nil
		}
		return fmt.Errorf("the cluster still exists")
	}
	recent := func(v View) error {
		if s := v.Admin.Snapshot; s != nil && s.Taken.Before(since) {
			return errors.New("the newest snapshot was taken before this run")
		}
		return nil
	}
	save := snapshotBefore(none, v)
	save.Until = either(none, All(recent, save.Until))
	return []Stage{{"back up the old cluster", []Step{save}}}
}

// stopAll stops every member, the leader last. A leader that stops with the others spends
// seven seconds trying to transfer leadership to a member that is also stopping.
func stopAll(v View) []Stage {
	leader, led := v.Leader()
	var stop, last []Step
	for _, spec := range v.reachableHosts() {
		h := spec.Name
		steps := []Step{
			disableUnit(v, h),
			stopUnit(v, h),
		}
		if led && v.HostOf(leader) == h {
			last = steps
		} else {
			stop = append(stop, steps...)
		}
	}
	if len(last) > 0 {
		return []Stage{{"stop every member except the leader", abreast(stop)}, {"stop the leader", last}}
	}
	return []Stage{{"stop every member", abreast(stop)}}
}

// removeOldConf returns the steps after which a stopped member cannot start.
func removeOldConf(v View, h string) []Step {
	block := blockStart(v, h)
	steps := slices.Concat(block, keepConf(v, h), []Step{removeFile(StepRemoveConfig, h, v.layout(h).Conf, "remove the old etcd.conf")})
	if len(block) > 0 {
		steps = append(steps, daemonReload(h))
	}
	return steps
}

// takeDown takes a backup if possible, stops every member, then sets all data aside.
func takeDown(v View, stamp string) []Stage {
	var aside []Step
	for _, spec := range v.reachableHosts() {
		h := spec.Name
		// The old configuration must not bootstrap another cluster, because the same token
		// gives the same cluster ID. It is removed first, because a rerun detects unfinished
		// work on a host by its data.
		aside = append(aside, removeOldConf(v, h)...)
		for _, d := range etcdDirs(v, h) {
			aside = append(aside, Step{ID: StepSetAsideData, Title: "set aside " + d, Host: h, Act: On{h, host.SetAside{Path: d, Stamp: stamp}}, Until: dirEmpty(h, d), Needs: []Safeguard{isStopped(h)}})
		}
	}
	stages := slices.Concat(saveFirst(v, time.Time{}), recordAuth(v), stopAll(v))
	stages = append(stages, Stage{"set the data aside", abreast(aside)})
	return append(stages, forgetCluster("delete the record of the old cluster"))
}

// allReachable requires that every host is reachable. An unreachable host cannot be fenced,
// and could come back with its old data.
func allReachable() Safeguard {
	return waivable(Safeguard{Name: "unreachable", Show: "ssh HOST true",
		Holds: func(v View) error {
			var all refusals
			for _, h := range v.Wanted.Hosts {
				if hv, ok := v.Host(h.Name); !ok || !hv.Reachable() {
					all = append(all, &Refusal{Host: h.Name, Found: h.Name + " cannot be reached: " + hv.Problem, Needed: "SSH access to every host before the first change",
						Hint: hv.accessAdvice("bring the host back") + "; or make sure that etcd never starts there again, then add -waive=unreachable:" + h.Name})
				}
			}
			return all.or(nil)
		}})
}

// silent returns the hosts on which a member is running and has become ready, but does not
// respond to the admin host.
func (v View) silent() []string {
	return slices.DeleteFunc(v.reachableNames(), func(name string) bool {
		hv, _ := v.Host(name)
		l := v.LookAt(name)
		return hv.Facts.Units[v.unit(name)].Active != "active" || l.Answers() || l.Denied != ""
	})
}

// tooSilent returns the refusals for members that are running but do not respond.
func (v View) tooSilent(on []string, needed string) refusals {
	return refuseOn(on, Refusal{Found: fmt.Sprintf("etcd is running on %s and does not answer the admin host, but it may still serve other clients: %s", strings.Join(on, ", "), short(v.LookAt(on[0]).Problem)),
		Needed: needed, Hint: "if its client port cannot be reached from here, add -tunnel; if it serves no clients, " +
			"stop it on that host: systemctl stop etcd"})
}

// noneSilent requires that the cluster to take down responds, so that it can be identified and
// backed up first. If a quorum responds, the other members need not.
func noneSilent() Safeguard {
	return waivable(Safeguard{Name: "silent-members", Show: "systemctl status etcd; etcdctl endpoint status",
		Holds: func(v View) error {
			if silent := v.silent(); len(silent) > 0 && !v.Votes().HasQuorum() {
				return v.tooSilent(silent, "an answer from the cluster that would be taken down").or(nil)
			}
			return nil
		}})
}

// noForeignMembers requires that all members in the reported member lists are on hosts of the
// inventory.
func noForeignMembers() Safeguard {
	return Safeguard{Name: "inventory-agrees", Show: "etcdctl member list",
		Holds: func(v View) error {
			_, extra := v.drift()
			for _, l := range v.Looks {
				for _, m := range l.Members {
					if _, ok := v.Wanted.Host(v.HostOf(m)); !ok && !slices.Contains(extra, v.HostOf(m)) {
						extra = append(extra, v.HostOf(m))
					}
				}
			}
			if len(extra) > 0 {
				return &Refusal{Found: "in the cluster but not in the inventory: " + strings.Join(extra, ", "), Needed: "an inventory that names every member", Hint: "correct " + v.Inventory.Path}
			}
			return nil
		}}
}

// noAbsentPeers applies when no member responds. It requires that the inventory has all peers
// that the members' configurations name. Members that are missing from the inventory may be
// serving without the others.
func noAbsentPeers() Safeguard {
	return waivable(Safeguard{Name: "absent-peers", Show: "grep -i initial.cluster /etc/etcd/etcd.conf",
		Holds: func(v View) error {
			if name, peers := v.absentPeers(); len(peers) > 0 {
				return &Refusal{Host: name, Found: fmt.Sprintf("no member answers, and the configuration on %s lists members that are "+
					"not in the inventory: %s", name, strings.Join(peers, ", ")),
					Needed: "an inventory that names every member", Hint: "if this is an outdated copy of the inventory, correct " + v.Inventory.Path + "; if those members were removed earlier: -waive=absent-peers"}
			}
			return nil
		}})
}

// absentPeers applies when no member responds. It returns a host with member data, and the
// peers in its etcd.conf that are not in the inventory and were not removed from this admin
// host.
func (v View) absentPeers() (name string, peers []string) {
	if v.Exists() {
		return "", nil
	}
	for _, spec := range v.Wanted.Hosts {
		hv, _ := v.Host(spec.Name)
		c, err := v.installation(hv.Name).Configured()
		if err != nil || c.State != config.StateExisting || len(logOf(hv.Facts, spec)) == 0 {
			continue
		}
		for _, p := range c.Initial {
			h := v.HostOf(Member{PeerURLs: []string{p.URL}})
			_, in := v.Wanted.Host(h)
			if _, removed := v.Admin.Removed[h]; !in && !removed {
				peers = append(peers, h)
			}
		}
		if len(peers) > 0 {
			return spec.Name, peers
		}
	}
	return "", nil
}

// oneID requires that all responding members belong to the same cluster.
func oneID() Safeguard {
	return Safeguard{Name: "one-cluster", Show: "etcdctl endpoint status --cluster -w json",
		Holds: func(v View) error {
			for _, l := range v.Looks {
				if l.Answers() && l.ClusterID != v.ClusterID() {
					return &Refusal{Host: l.Host, Found: fmt.Sprintf("%s belongs to cluster %s, but the other members belong to %s "+
						"(cluster ID mismatch)", l.Endpoint, ID(l.ClusterID), ID(v.ClusterID())),
						Needed: "one cluster ID on all endpoints", Hint: "this host belongs to another cluster: remove it from the inventory first"}
				}
			}
			return nil
		}}
}

// foundAgain requires that an installation can still be found when its unit is stopped and its
// configuration is removed. The rest of the run depends on that, and so does a rerun.
func foundAgain(v View, name string) []Safeguard {
	in, hv := v.installation(name), v.hostView(name)
	if in.Origin != member.FromHost || isHidden(in.Problem) || in.Template.From != name && in.Template.From != "" { // siblings show the layout
		return nil
	}
	g := v.Inventory.loaded.group
	spec, _ := g.Host(name)
	declared := member.Declared(g, spec)
	after := member.ReadStopped(name, hv.Facts, *in, declared, spec.IsSet("etcd_systemd_unit"))
	var lost []string
	for _, f := range member.Fields() {
		if now := *f.Of(in); now != cmp.Or(*f.Of(&after.Installation), *f.Of(&declared)) && (after.Unit == in.Unit && !after.Own() || f.Variable == "etcd_systemd_unit") {
			lost = append(lost, f.Variable+": "+now)
		}
	}
	if spec.Name == "" || len(lost) == 0 {
		return nil
	}
	r := &Refusal{Host: name, Found: "once etcd is stopped and disabled, this host no longer shows how it is installed",
		Needed: "an installation that can be found again after an interruption", Hint: "add to the inventory: " + strings.Join(lost, ", ")}
	s := Safeguard{Name: "known-layout", Show: "systemctl cat etcd", Holds: func(View) error { return r }}
	return []Safeguard{s}
}
