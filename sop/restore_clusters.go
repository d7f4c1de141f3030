package sop

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// These queries say which clusters the hosts have, and how a recorded restore relates to them.

// isOf reports whether the hosts have only the clusters that this restore replaces or has
// created. The record of an abandoned restore does not apply to a cluster that was created
// later.
func (r Restoring) isOf(v View) bool {
	id := expectedCluster(v, r.Token)
	if r.Done && !r.made(v) || !r.Done && r.outlived(v) {
		return false
	}
	return !slices.ContainsFunc(v.presentClusters(), func(other uint64) bool { return other != id && !slices.Contains(r.Former, other) })
}

// outlived reports whether the new cluster has served clients, and a host has lost its
// member's data since. That data must not be restored again: a member that returns without the
// entries that it acknowledged and the votes that it cast corrupts the cluster.
func (r Restoring) outlived(v View) bool {
	served := v.ClusterID() == expectedCluster(v, r.Token)
	for _, h := range v.reachableHosts() {
		hv, _ := v.Host(h.Name)
		c, err := v.installation(hv.Name).Configured()
		served = served || err == nil && c.Token == r.Token // written only after all hosts had their data
	}
	return served && slices.ContainsFunc(v.reachableHosts(), func(h inventory.Host) bool {
		hv, _ := v.Host(h.Name)
		if who, err := Identify(logOf(hv.Facts, h)); err == nil && slices.Contains(r.Former, who.Cluster) {
			return false // it was unreachable until now, and never got the new data
		}
		err := r.restoredOn(v, h)(v)
		return err != nil && !isHidden(err)
	})
}

// made reports whether the running cluster is the one that this restore creates, and has a
// quorum.
func (r Restoring) made(v View) bool {
	return v.ClusterID() == expectedCluster(v, r.Token) && v.Votes().HasQuorum()
}

// ownClusters returns the IDs that this inventory's cluster is known to have or to have had:
// those of the responding members and of the data on the hosts, the recorded ID, and the IDs
// of the clusters that it was restored from.
func (v View) ownClusters() []uint64 {
	ids := append(v.presentClusters(), v.Admin.ClusterID)
	if r := v.Admin.Restoring; r != nil && (slices.Contains(ids, expectedCluster(v, r.Token)) || !r.Done && r.isOf(v)) {
		ids = append(ids, r.Former...)
	}
	return sortedIDs(ids)
}

// presentClusters returns the cluster IDs of the responding members and of the data on the
// hosts.
func (v View) presentClusters() []uint64 {
	ids := []uint64{v.ClusterID()}
	for _, h := range v.Wanted.Hosts {
		hv, _ := v.Host(h.Name)
		if who, err := Identify(logOf(hv.Facts, h)); err == nil {
			ids = append(ids, who.Cluster)
		}
	}
	return sortedIDs(ids)
}

func sortedIDs(ids []uint64) []uint64 {
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), func(id uint64) bool { return id == 0 })
}

// untouchedSince reports whether the inventory's hosts have member data, none of which was
// written after t. The time t is by the admin host's clock.
func (v View) untouchedSince(t time.Time) bool {
	found := false
	for _, h := range v.Wanted.Hosts {
		hv, _ := v.Host(h.Name)
		for _, d := range dataDirs(h) {
			written := hv.Facts.Dirs[d].Changed
			if written.After(t.Add(hv.Skew)) {
				return false
			}
			found = found || !written.IsZero()
		}
	}
	return found
}

// newestRevision returns the newest revision that any member reports, with or without a
// quorum, and that member's host.
func (v View) newestRevision() (newest int64, where string) {
	for _, l := range v.Looks {
		if l.Answers() && l.Revision > newest {
			newest, where = l.Revision, l.Host
		}
	}
	return newest, where
}
