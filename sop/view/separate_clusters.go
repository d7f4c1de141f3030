package view

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
)

// An installer may list the hosts of several zones in one group, and give each zone a cluster of its own.

// A SeparateCluster has all its members on hosts of the inventory's group, and none in common with the
// cluster that was chosen.
type SeparateCluster struct {
	ID    uint64
	Hosts []string // sorted
}

// SeparateClusters returns those that somebody has built on purpose: they have several members, or a Patroni
// of their own. A member that has started alone by mistake has neither.
func SeparateClusters(v View) (all []SeparateCluster) {
	if !v.Exists() {
		return nil
	}
	for _, h := range v.Wanted.Hosts {
		answer := ReportOn(v, h.Name)
		isKnown := slices.ContainsFunc(all, func(c SeparateCluster) bool { return c.ID == answer.ClusterID })
		if len(answer.Members) == 0 || answer.ClusterID == v.ClusterID() || isKnown {
			continue
		}
		hosts := HostsOfMembers(v, answer.Members)
		isElsewhere := func(name string) bool {
			return !isInInventory(v, name) || slices.Contains(HostsOfMembers(v, v.Members), name)
		}
		if slices.ContainsFunc(hosts, isElsewhere) || isPartOfRestore(v, answer.ClusterID) {
			continue
		}
		if len(hosts) > 1 || hasOwnPatroni(v, h.Name, answer.Members[0]) {
			all = append(all, SeparateCluster{ID: answer.ClusterID, Hosts: hosts})
		}
	}
	return all
}

// HostsOfMembers returns the hosts of some members, sorted.
func HostsOfMembers(v View, members []Member) (hosts []string) {
	for _, m := range members {
		hosts = append(hosts, v.HostOf(m))
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}

// isPartOfRestore reports whether a restore replaces another cluster by the chosen one, or the chosen one by it.
func isPartOfRestore(v View, other uint64) bool {
	restore := v.Admin.Restoring
	return restore != nil && (slices.Contains(restore.Former, other) || slices.Contains(restore.Former, v.ClusterID()))
}

// hasOwnPatroni reports whether a member on a host has been written to, and a Patroni lists it and no member of
// the chosen cluster.
func hasOwnPatroni(v View, name string, m Member) bool {
	if ReportOn(v, name).Revision <= 1 {
		return false
	}
	for _, h := range v.Hosts {
		for _, i := range h.PatroniInstances() {
			isListed := func(m Member) bool { return config.MeetsCluster(i.Etcd.Endpoints, URLsNamingMember(v, m, h.Name)) }
			if isListed(m) && !slices.ContainsFunc(v.Members, isListed) {
				return true
			}
		}
	}
	return false
}
