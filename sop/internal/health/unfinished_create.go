package health

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// CreateUnfinished reports whether everything on the hosts comes from one interrupted createCluster of
// this inventory. All hosts must have the same token and the IDs that derive from it, and the
// creation must be unfinished.
func CreateUnfinished(v view.View) bool {
	token, ok := UnfinishedCreateToken(v)
	if !ok {
		return false
	}
	id := view.ExpectedClusterID(v, token)
	existed := AnyMemberHasJoined(v)
	for _, h := range v.Wanted.Hosts {
		hv, ok := v.Host(h.Name)
		if !ok || !hv.Reachable() {
			return false
		}
		if existed && !hv.Facts.Dirs[h.DataDir].WAL && (h.WALDir == "" || !hv.Facts.Dirs[h.WALDir].WAL) {
			return false // the creation had completed, and this host has since lost its data
		}
		for _, path := range view.DataDirs(h) {
			d := hv.Facts.Dirs[path]
			if len(guard.DirEntries(d)) == 0 {
				continue
			}
			if !d.WAL {
				if path == h.DataDir && h.WALDir != "" {
					continue
				}
				if guard.HasOnlyInitialFiles(guard.DirEntries(d)) {
					continue
				}
				return false
			}
			who, err := view.Identify(d.WALHead)
			if err != nil || who.Cluster != id || who.Member != view.ExpectedMemberID(v.PeerURL(h.Name), token) {
				return false
			}
		}
		if l := v.LookAt(h.Name); l.Answers() && l.ClusterID != id {
			return false
		}
	}
	return v.Admin.ClusterID != id
}

// CheckConfigsReadable returns an error if a file that CreateUnfinished depends on could not be read, and nil
// otherwise.
func CheckConfigsReadable(v view.View) error {
	for _, h := range v.Wanted.Hosts {
		if why := view.CheckReadableOn(v, h.Name, append(view.DataDirs(h), view.LayoutOn(v, h.Name).Conf)...); why != nil {
			return why
		}
	}
	return nil
}

// UnfinishedCreateToken returns the token that every etcd.conf of an interrupted createCluster has.
// Hosts that the run had not reached have no etcd.conf.
func UnfinishedCreateToken(v view.View) (string, bool) {
	var token string
	for _, h := range v.Wanted.Hosts {
		hv, ok := v.Host(h.Name)
		if !ok || !hv.Reachable() {
			return "", false
		}
		f := hv.Facts.Files[view.LayoutOn(v, h.Name).Conf]
		if !f.Exists {
			continue
		}
		c, err := view.InstallationOn(v, hv.Name).Configured()
		if err != nil || !config.IsToken(c.Token) || len(c.Initial) != len(v.Wanted.Hosts) {
			return "", false
		}
		for _, p := range c.Initial {
			if !slices.ContainsFunc(v.Wanted.Hosts, func(other inventory.Host) bool { return v.PeerURL(other.Name) == p.URL }) {
				return "", false
			}
		}
		if token != "" && c.Token != token {
			return "", false
		}
		token = c.Token
	}
	return token, token != ""
}

// AnyMemberHasJoined reports whether any host has the etcd.conf of a member that has already joined
// or bootstrapped a cluster.
func AnyMemberHasJoined(v view.View) bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		hv, _ := v.Host(h.Name)
		c, err := view.InstallationOn(v, hv.Name).Configured()
		return err == nil && c.State == "existing"
	})
}

// MayHaveServed reports whether a cluster that is configured like an unfinished createCluster may have
// served, and was not created from this admin host.
func MayHaveServed(v view.View) bool {
	used := v.Admin.Snapshot != nil || slices.ContainsFunc(guard.ReachableHostNames(v), func(h string) bool {
		c, exists := view.CopyOn(v, h)
		return exists && !c.Empty || DataNeedsRoot(v, h)
	})
	return used && !slices.ContainsFunc(v.Admin.Begun, func(typed string) bool { return strings.HasPrefix(typed, "createCluster") })
}
