package procedure

import (
	"github.com/etcdrill/etcdrill/sop/view"
)

// inInventory reports whether the inventory lists a host in the cluster's group.
func inInventory(v view.View, h string) bool {
	_, found := v.Wanted.Host(h)
	return found
}

// hadMember reports whether a host without a member had one, or was about to get one, according
// to this admin host's journals or to the data on the host.
func hadMember(v view.View, name string) bool {
	_, removed := v.Admin.Removed[name]
	_, added := v.Admin.Added[name]
	if removed || added {
		return true
	}
	h, _ := v.Host(name)
	return hasClusterData(v, name) || len(h.Facts.Dirs[v.Spec(name).DataDir].Aside) > 0
}

// hasClusterData reports whether a host has data with this cluster's ID, other than a default cluster's. That
// only selects steps. Whether they may stop the etcd there, or discard that data, is the engine's decision.
func hasClusterData(v view.View, name string) bool {
	if _, isDefault := v.DefaultClusterOn(name); isDefault {
		return false
	}
	h, _ := v.Host(name)
	who, err := view.Identify(view.WALHead(h.Facts, v.Spec(name)))
	return err == nil && who.Cluster == v.OwnClusterID()
}

// HostOfID returns the host of the member with an ID, or "" if there is no such member.
func HostOfID(v view.View, id uint64) string {
	m, _ := v.ByID(id)
	return v.HostOf(m)
}
