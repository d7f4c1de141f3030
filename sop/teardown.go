package sop

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// takingDown is a plan that takes the whole cluster down, without its stages. To save what
// is there a user is needed where authentication is on, for whom auth looks.
func takingDown(auth Safeguard) Plan {
	return Plan{NoCluster: true, Reached: []Safeguard{allReachable()},
		Needs: []Safeguard{inventorySound(), notKubeadm(), auth, allReachable(), oneID(), sameCluster(), noneSilent(), noForeignMembers(), noAbsentPeers()}}
}

// forgetCluster lets another cluster take the place of this one in the inventory.
func forgetCluster(title string) Stage {
	return Stage{title, []Step{{ID: StepForgetClusterID, Title: "delete the recorded cluster ID", Act: Remember{Forget: true}, Until: remembers(0)}}}
}

// mayReplace is the safeguard table of createCluster and destroyCluster.
func mayReplace(v View, clean, safeguard *bool) error {
	mayClean, guarded := v.Wanted.Clean, v.Wanted.Safeguard
	if clean != nil {
		mayClean = *clean
	}
	if safeguard != nil {
		guarded = *safeguard
	}
	at := v.hostsWithEtcd()
	switch {
	case guarded:
		return refuse("etcd_safeguard", at[0], "the variable protects this cluster; to override it for one run: -safeguard=false", "etcd_safeguard is true, and etcd exists on %s", strings.Join(at, ", "))
	case !mayClean:
		return refuse("etcd_clean", at[0], "to override it for one run: -clean=true", "etcd_clean is false, and etcd exists on %s", strings.Join(at, ", "))
	}
	return nil
}

// saveFirst takes a snapshot of a cluster that is to be taken down, where it can give one.
// One from before since will not do.
func saveFirst(v View, since time.Time) []Stage {
	if !v.Votes().HasQuorum() { // enough also while they elect a leader: a follower gives it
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

// stopAll stops every member, the leader last: one that stops with the others tries
// for seven seconds to hand over to a member that is going as well.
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

// takeDown saves what can be saved, stops every member, then sets all data
// aside.
func takeDown(v View, stamp string) []Stage {
	var aside []Step
	for _, spec := range v.reachableHosts() {
		h := spec.Name
		// What the old cluster was started with must not found another one: an
		// equal token means an equal cluster ID. It goes first, since it is the
		// data that tells a rerun that something is left here.
		aside = append(aside, keepConf(v, h)...)
		aside = append(aside, removeFile(StepRemoveConfig, h, v.layout().Conf, "remove the old etcd.conf"))
		for _, d := range dataDirs(spec) {
			aside = append(aside, Step{ID: StepSetAsideData, Title: "set aside " + d, Host: h, Act: On{h, host.SetAside{Path: d, Stamp: stamp}}, Until: dirEmpty(h, d), Needs: []Safeguard{isStopped(h)}})
		}
	}
	stages := slices.Concat(saveFirst(v, time.Time{}), recordAuth(v), stopAll(v))
	stages = append(stages, Stage{"set the data aside", abreast(aside)})
	return append(stages, forgetCluster("delete the record of the old cluster"))
}

// allReachable: a host that cannot be looked at could come back with its old
// data, and cannot be fenced.
func allReachable() Safeguard {
	return Safeguard{Name: "unreachable", Show: "ssh HOST true", Risk: "if that host comes back, its old member can disrupt or corrupt the cluster",
		Holds: func(v View) error {
			var all refusals
			for _, h := range v.Wanted.Hosts {
				if hv, ok := v.Host(h.Name); !ok || !hv.Reachable() {
					all = append(all, &Refusal{Host: h.Name, Found: h.Name + " cannot be reached: " + hv.Problem, Needed: "SSH access to every host before the first change",
						Hint: "bring the host back; or make sure that etcd never starts there again, then add -waive=unreachable:" + h.Name})
				}
			}
			return all.or(nil)
		}}
}

// silent are the hosts on which a member runs that was ready to serve, and does not
// answer us.
func (v View) silent() []string {
	return slices.DeleteFunc(v.reachableNames(), func(name string) bool {
		hv, _ := v.Host(name)
		l := v.LookAt(name)
		return hv.Facts.Units[v.unit()].Active != "active" || l.Answers() || l.Denied != ""
	})
}

// tooSilent refuses for silent members.
func (v View) tooSilent(on []string, needed string) refusals {
	return refuseOn(on, Refusal{Found: fmt.Sprintf("etcd is running on %s and does not answer the admin host, but it may still serve other clients: %s", strings.Join(on, ", "), short(v.LookAt(on[0]).Problem)),
		Needed: needed, Hint: "if its client port cannot be reached from here, add -tunnel; if it serves no clients, " +
			"stop it on that host: systemctl stop etcd"})
}

// noneSilent: what is to be taken down answers, so that it is known what it is, and
// that a snapshot of it can be saved first. With a quorum it is known without the rest.
func noneSilent() Safeguard {
	return Safeguard{Name: "silent-members", Show: "systemctl status etcd; etcdctl endpoint status", Risk: "a cluster that still serves other clients is " +
		"taken down without a snapshot",
		Holds: func(v View) error {
			if silent := v.silent(); len(silent) > 0 && !v.Votes().HasQuorum() {
				return v.tooSilent(silent, "an answer from the cluster that would be taken down").or(nil)
			}
			return nil
		}}
}

// noForeignMembers: the members that answer live on the inventory's hosts.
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

// noAbsentPeers: where nobody answers, what members last knew of the others tells whether
// the inventory has them all. Those that it lacks may serve without these.
func noAbsentPeers() Safeguard {
	return Safeguard{Name: "absent-peers", Show: "grep -i initial.cluster /etc/etcd/etcd.conf",
		Risk: "members on other hosts may be running; they would form a second cluster (split brain) or lose their quorum",
		Holds: func(v View) error {
			if name, peers := v.absentPeers(); len(peers) > 0 {
				return &Refusal{Host: name, Found: fmt.Sprintf("no member answers, and the configuration on %s lists members that are "+
					"not in the inventory: %s", name, strings.Join(peers, ", ")),
					Needed: "an inventory that names every member", Hint: "if this is an outdated copy of the inventory, correct " + v.Inventory.Path + "; if those members were removed earlier: -waive=absent-peers"}
			}
			return nil
		}}
}

// absentPeers gives a host with a member's data whose etcd.conf names members on hosts
// that the inventory does not have and that were not removed from here, if none answers.
func (v View) absentPeers() (name string, peers []string) {
	if v.Exists() {
		return "", nil
	}
	for _, spec := range v.Wanted.Hosts {
		hv, _ := v.Host(spec.Name)
		c, err := v.confOn(hv)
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

// oneID: the hosts are not of two clusters at once.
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
