package guard

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// AllHostsReachable requires that every host is reachable. An unreachable host cannot be fenced,
// and could come back with its old data.
func AllHostsReachable() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.Unreachable, func(v view.View) error {
		var all plan.RefusalList
		for _, h := range v.Wanted.Hosts {
			if hv, ok := v.Host(h.Name); !ok || !hv.Reachable() {
				all = append(all, &plan.Refusal{
					Host:   h.Name,
					Found:  h.Name + " cannot be reached: " + hv.Problem,
					Needed: "SSH access to every host before the first change",
					Hint: advice.Say(view.AccessAdvice(hv, "bring the host back") +
						"; or make sure that etcd never starts there again, then add -waive=unreachable:" + h.Name),
				})
			}
		}
		return all.OrElse(nil)
	}))
}

// UnresponsiveRefusals returns the refusals for members that are running but do not respond.
func UnresponsiveRefusals(v view.View, on []string, needed string) plan.RefusalList {
	return plan.Refusal{
		Found: fmt.Sprintf("etcd is running on %s and does not answer the admin host, "+
			"but it may still serve other clients: %s",
			strings.Join(on, ", "), textfmt.FirstLine(v.LookAt(on[0]).Problem)),
		Needed: needed,
		Hint: advice.Say("if its client port cannot be reached from here, add -tunnel; if it serves no clients, "+
			"stop it on that host: %s", show.Systemctl(v, on[0], "stop")),
	}.OnEach(on)
}

// ClusterResponds requires that the cluster to take down responds, so that it can be identified and
// backed up first. If a quorum responds, the other members need not.
func ClusterResponds() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.SilentMembers, func(v view.View) error {
		if silent := UnresponsiveHosts(v); len(silent) > 0 && !v.Votes().HasQuorum() {
			return UnresponsiveRefusals(v, silent, "an answer from the cluster that would be taken down").OrElse(nil)
		}
		return nil
	}))
}

// NoForeignMembers requires that all members in the reported member lists are on hosts of the
// inventory.
func NoForeignMembers() plan.Safeguard {
	return plan.Check(safeguard.InventoryAgrees, func(v view.View) error {
		_, extra := InventoryDrift(v)
		for _, l := range v.Looks {
			for _, m := range l.Members {
				if _, ok := v.Wanted.Host(v.HostOf(m)); !ok && !slices.Contains(extra, v.HostOf(m)) {
					extra = append(extra, v.HostOf(m))
				}
			}
		}
		if len(extra) > 0 {
			return &plan.Refusal{
				Found:  "in the cluster but not in the inventory: " + strings.Join(extra, ", "),
				Needed: "an inventory that names every member",
				Hint:   advice.Say("correct " + v.Inventory.Path),
			}
		}
		return nil
	})
}

// NoAbsentPeers applies when no member responds. It requires that the inventory has all peers
// that the members' configurations name. Members that are missing from the inventory may be
// serving without the others.
func NoAbsentPeers() plan.Safeguard {
	return plan.Waivable(plan.Check(safeguard.AbsentPeers, func(v view.View) error {
		if name, peers := AbsentPeers(v); len(peers) > 0 {
			return &plan.Refusal{
				Host: name,
				Found: fmt.Sprintf("no member answers, and the configuration on %s lists members that are "+
					"not in the inventory: %s", name, strings.Join(peers, ", ")),
				Needed: "an inventory that names every member",
				Hint: advice.Say("if this is an outdated copy of the inventory, correct " + v.Inventory.Path +
					"; if those members were removed earlier: -waive=absent-peers"),
			}
		}
		return nil
	}))
}

// AbsentPeers applies when no member responds. It returns a host with member data, and the
// peers in its etcd.conf that are not in the inventory and were not removed from this admin
// host.
func AbsentPeers(v view.View) (name string, peers []string) {
	if v.Exists() {
		return "", nil
	}
	for _, spec := range v.Wanted.Hosts {
		hv, _ := v.Host(spec.Name)
		c, err := view.InstallationOn(v, hv.Name).Configured()
		if err != nil || c.State != config.StateExisting || len(view.WALHead(hv.Facts, spec)) == 0 {
			continue
		}
		for _, p := range c.Initial {
			h := v.HostOf(view.Member{PeerURLs: []string{p.URL}})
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

// SingleClusterID requires that all responding members belong to the same cluster.
func SingleClusterID() plan.Safeguard {
	return plan.Check(safeguard.OneCluster, func(v view.View) error {
		for _, l := range v.Looks {
			if l.Answers() && l.ClusterID != v.ClusterID() {
				return &plan.Refusal{
					Host: l.Host,
					Found: fmt.Sprintf("%s belongs to cluster %s, but the other members belong to %s "+
						"(cluster ID mismatch)", l.Endpoint, view.ID(l.ClusterID), view.ID(v.ClusterID())),
					Needed: "one cluster ID on all endpoints",
					Hint:   advice.Say("this host belongs to another cluster: remove it from the inventory first"),
				}
			}
		}
		return nil
	})
}
