package guard

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// machinesDistinct requires that no host on which a plan sets up a member is another of the cluster's hosts under a
// second name. Both would have the same unit and the same files.
func machinesDistinct(pl plan.Plan) plan.Safeguard {
	return plan.Check(safeguard.ValidHosts, func(v view.View) error {
		for _, name := range newMemberHosts(pl) {
			if other := secondName(v, name); other != "" {
				return &plan.Refusal{
					Host:   name,
					Found:  name + " and " + other + " are the same machine",
					Needed: "a machine of its own for each member",
					Hint:   advice.Say("use only one of these names, or correct ansible_host in " + v.Inventory.Path),
				}
			}
		}
		return nil
	})
}

func newMemberHosts(pl plan.Plan) (names []string) {
	for _, s := range pl.Steps() {
		if t := plan.TraitsOfAction(s.Act); t.AddsMember || t.CreatesCluster {
			names = append(names, t.Host)
		}
	}
	return names
}

// secondName returns another name under which the inventory's group or the command has a host, or "".
func secondName(v view.View, name string) string {
	for _, h := range slices.Concat(v.Wanted.Hosts, v.Newcomers) {
		if h.Name != name && isSameMachine(v, name, h.Name) {
			return h.Name
		}
	}
	return ""
}

// isSameMachine reports whether two hosts are known to be one. Containers share their boot ID.
func isSameMachine(v view.View, a, b string) bool {
	x, y := v.HostOrZero(a).Facts, v.HostOrZero(b).Facts
	if x.BootID == "" || x.BootID != y.BootID {
		return false
	}
	return x.System.Hostname == y.System.Hostname && slices.Equal(x.Addrs, y.Addrs)
}
