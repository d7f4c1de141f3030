package procedure

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/view"
)

// InInventory reports whether the inventory lists a host in the cluster's group.
func InInventory(v view.View, h string) bool {
	_, found := v.Wanted.Host(h)
	return found
}

// HadMember reports whether a host without a member had one, or was about to get one, according
// to this admin host's journals or to the data on the host.
func HadMember(v view.View, name string) bool {
	_, removed := v.Admin.Removed[name]
	_, added := v.Admin.Added[name]
	if removed || added {
		return true
	}
	h, _ := v.Host(name)
	return HasClusterData(v, name) || len(h.Facts.Dirs[v.Spec(name).DataDir].Aside) > 0
}

// HasClusterData reports whether a host has data with this cluster's ID, other than a default cluster's. That
// only selects steps. Whether they may stop the etcd there, or discard that data, is the engine's decision.
func HasClusterData(v view.View, name string) bool {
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

// WithNew returns a list with the items that it does not have yet.
func WithNew[T comparable](list []T, items ...T) []T {
	for _, item := range items {
		if !slices.Contains(list, item) {
			list = append(slices.Clip(list), item)
		}
	}
	return list
}
