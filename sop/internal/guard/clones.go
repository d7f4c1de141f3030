package guard

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NoClones requires that hosts with new addresses are the members' own, and not copies of machines that
// still exist. It returns no safeguard if no address has changed.
func NoClones(v view.View) []plan.Safeguard {
	if len(view.FoundAddressChanges(v)) == 0 {
		return nil
	}
	return []plan.Safeguard{plan.Waivable(plan.Check(safeguard.ClonedMember, CheckNoClones))}
}

// CheckNoClones is the condition of NoClones.
func CheckNoClones(v view.View) error {
	const needed = "hosts that have moved, and have left no copy behind"
	if twins := view.HostsWithSameMember(v); twins != nil {
		return &plan.Refusal{
			Found:  strings.Join(twins, " and ") + " have the data of the same member, so one of them is a clone",
			Needed: needed,
			Hint:   advice.Say("stop etcd on the clone, and replace it by the right host in the inventory"),
		}
	}
	if found := etcdAtOldAddress(v); found != "" {
		return &plan.Refusal{
			Found:  found,
			Needed: needed,
			Hint: advice.Say("if that is the real member, put its address back into the inventory; " +
				"if it is a leftover copy, stop and disable etcd on it"),
		}
	}
	if name := patroniAtOldAddresses(v); name != "" {
		return &plan.Refusal{
			Found:  "Patroni on " + name + " lists the old addresses, and still sees its leader key in an etcd",
			Needed: needed,
			Hint: advice.Say("if the addresses have changed within the last minute, try again; " +
				"otherwise find the etcd that Patroni uses, and put its hosts into the inventory"),
		}
	}
	return nil
}

// etcdAtOldAddress describes an etcd that may be the original of a member, or returns "".
func etcdAtOldAddress(v view.View) string {
	found := v.Survey
	if found == nil {
		return ""
	}
	for _, p := range found.OldAddresses {
		where := p.Address + ", the old address of " + view.CurrentHost(v, p.Address)
		switch {
		case slices.Contains(view.PresentClusters(v), p.Cluster):
			return "an etcd with this cluster's ID answers at " + where
		case p.Cluster == 0 && p.ReachableFrom != "":
			return "etcd's peer port is open at " + where
		}
	}
	return ""
}

// patroniAtOldAddresses returns a host whose Patroni works although these members have no quorum, or "".
func patroniAtOldAddresses(v view.View) string {
	if v.Linear {
		return ""
	}
	const recently = time.Minute
	old := v.OldClientURLs(v.VacatedAddresses())
	for _, h := range v.Hosts {
		m, err := v.PatroniStatusOn(h.Name)
		seesLeaderKey := err == nil && !m.Unlocked && !m.Failsafe && m.Fresh(h.Facts.Clock, recently)
		if seesLeaderKey && config.MeetsCluster(h.ManagedPatroni().Etcd.Endpoints, old) {
			return h.Name
		}
	}
	return ""
}
