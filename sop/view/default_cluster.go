package view

import (
	"path"
	"slices"
	"time"
)

// Debian's package starts etcd as soon as it is installed. With etcd's defaults, that is a cluster of one
// on localhost, and all such clusters have the same IDs. Most are never used, but some are somebody's store.

// DefaultIdentity returns the IDs that etcd derives from its default peer URL and token.
func DefaultIdentity() Identity {
	return Identity{Member: 0x8e9e05c52164694d, Cluster: 0xcdf818194e3a8c32}
}

// A DefaultCluster is a cluster that etcd's defaults have created on a host without a member.
type DefaultCluster struct {
	Dir     string    // its data directory
	Use     string    // why it may have data; empty if its files prove that no client has written to it
	Written bool      // its files were read, and Use is what they show
	Stopped bool      // etcd was not running when they were read
	ReadFor time.Time // the HostView.Taken of the observation for which they were read
}

// DefaultClusterOn returns the default cluster on a host, if its data is still in place.
func (v View) DefaultClusterOn(name string) (DefaultCluster, bool) {
	h := v.HostOrZero(name)
	c := h.DefaultCluster
	return c, c.Dir != "" && h.Facts.Dirs[c.Dir].WAL
}

// HasUnusedCluster reports whether a host has a default cluster to which no client has written.
func (v View) HasUnusedCluster(name string) bool {
	c, exists := v.DefaultClusterOn(name)
	return exists && c.Use == ""
}

// HoldsOnlyUnusedCluster reports whether a directory has nothing but the data of such a cluster.
func HoldsOnlyUnusedCluster(v View, name, dir string) bool {
	c, _ := v.DefaultClusterOn(name)
	hasOnly := func(dir, entry string) bool {
		entries := v.HostOrZero(name).Facts.Dirs[dir].Entries
		return !slices.ContainsFunc(entries, func(e string) bool { return e != entry && e != "lost+found" })
	}
	isOnlyChild := path.Dir(c.Dir) == dir && hasOnly(dir, path.Base(c.Dir))
	return v.HasUnusedCluster(name) && hasOnly(c.Dir, "member") && (dir == c.Dir || isOnlyChild)
}

// WithoutDefaultClusters returns the reports in a View, without the answers of default clusters on new hosts.
// Such a cluster answers once its file has been edited, and may have the IDs of our first member.
func WithoutDefaultClusters(v View) []Look {
	looks := slices.Clone(v.Looks)
	for i, l := range looks {
		isOurs := func(o Look) bool { return showsAsStranger(v, o, l) }
		if isDefaultCluster(l) && slices.ContainsFunc(v.Looks, isOurs) {
			looks[i] = Look{Endpoint: l.Endpoint, Host: l.Host, Problem: "it is the cluster that etcd's package started"}
		}
	}
	return looks
}

// isDefaultCluster reports whether an answer is from a cluster of one with etcd's default IDs and peer URL.
func isDefaultCluster(l Look) bool {
	who := Identity{Member: l.MemberID, Cluster: l.ClusterID}
	if who != DefaultIdentity() || len(l.Members) != 1 {
		return false
	}
	return slices.Equal(l.Members[0].PeerURLs, []string{"http://localhost:2380"})
}

// showsAsStranger reports whether the answer of an inventory host shows that a default cluster is not ours.
// On an inventory host that the run is not about, that cluster is left to the diagnosis.
func showsAsStranger(v View, ours, other Look) bool {
	if _, listed := v.Wanted.Host(ours.Host); !listed || len(ours.Members) == 0 || other.Host == "" {
		return false
	}
	_, inInventory := v.Wanted.Host(other.Host)
	if isDefaultCluster(ours) {
		isSameEtcd := slices.Equal(ours.Members[0].ClientURLs, other.Members[0].ClientURLs)
		return !inInventory && !isSameEtcd
	}
	hasRunThere := func(m Member) bool { return m.Started() && v.HostOf(m) == other.Host }
	isNewHost := !inInventory || v.IsSubject(other.Host)
	return isNewHost && !slices.ContainsFunc(ours.Members, hasRunThere)
}
