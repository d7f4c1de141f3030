package health

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// CreateUnfinished reports whether everything on the hosts comes from one interrupted createCluster of
// this inventory. All hosts must have the same token and the IDs that derive from it, and the
// creation must be unfinished.
func CreateUnfinished(v view.View) bool {
	token, found := UnfinishedCreateToken(v)
	if !found || v.Admin.ClusterID == view.ExpectedClusterID(v, token) {
		return false
	}
	hadCompleted := AnyMemberHasJoined(v)
	for _, h := range v.Wanted.Hosts {
		hasLostData := hadCompleted && !hasWAL(v, h)
		if hasLostData || !hasOnlyWhatCreateMade(v, h, token) {
			return false
		}
	}
	return true
}

func hasWAL(v view.View, h inventory.Host) bool {
	dirs := v.HostOrZero(h.Name).Facts.Dirs
	return slices.ContainsFunc(view.DataDirs(h), func(dir string) bool { return dirs[dir].WAL })
}

// hasOnlyWhatCreateMade reports whether the process and the data on a host, if any, belong to its founding
// member of the cluster with a token.
func hasOnlyWhatCreateMade(v view.View, h inventory.Host, token string) bool {
	founder := founderOn(v, h.Name, token)
	if l := v.LookAt(h.Name); l.Answers() && l.ClusterID != founder.Cluster {
		return false
	}
	hasOtherContent := func(path string) bool {
		dir := v.HostOrZero(h.Name).Facts.Dirs[path]
		if dir.WAL {
			return ownerOf(dir.WALHead) != founder
		}
		hasWALElsewhere := path == h.DataDir && h.WALDir != ""
		return !hasWALElsewhere && !isUnused(dir)
	}
	return !slices.ContainsFunc(view.DataDirs(h), hasOtherContent)
}

// isUnused reports whether a directory has at most what etcd creates before its WAL.
func isUnused(dir host.Dir) bool {
	entries := guard.DirEntries(dir)
	return len(entries) == 0 || guard.HasOnlyInitialFiles(entries)
}

// founderOn returns the IDs of the member on a host in a new cluster with a token.
func founderOn(v view.View, name, token string) view.Identity {
	return view.Identity{Member: view.ExpectedMemberID(v.PeerURL(name), token), Cluster: view.ExpectedClusterID(v, token)}
}

// ownerOf returns the IDs at the head of a WAL. They are zero if it has none, and no cluster has that ID.
func ownerOf(walHead []byte) view.Identity {
	who, _ := view.Identify(walHead)
	return who
}

// CheckConfigsReadable returns an error if a file that CreateUnfinished depends on could not be read, and nil
// otherwise.
func CheckConfigsReadable(v view.View) error {
	for _, h := range v.Wanted.Hosts {
		if why := view.CheckReadableOn(v, h.Name, append(view.DataDirs(h), v.LayoutOn(h.Name).Conf)...); why != nil {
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
		facts, err := view.HostFacts(v, h.Name)
		if err != nil {
			return "", false
		}
		if !facts.Files[v.LayoutOn(h.Name).Conf].Exists {
			continue
		}
		c, _ := view.InstallationOn(v, h.Name).Configured() // one that cannot be read has no token
		if !config.IsToken(c.Token) || !namesAllHosts(v, c.Initial) {
			return "", false
		}
		if token != "" && c.Token != token {
			return "", false
		}
		token = c.Token
	}
	return token, token != ""
}

// namesAllHosts reports whether initial-cluster has the hosts of the inventory, and no others.
func namesAllHosts(v view.View, initial []config.Peer) bool {
	isOutside := func(p config.Peer) bool {
		return !slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool { return v.PeerURL(h.Name) == p.URL })
	}
	return len(initial) == len(v.Wanted.Hosts) && !slices.ContainsFunc(initial, isOutside)
}

// AnyMemberHasJoined reports whether any host has the etcd.conf of a member that has already joined
// or bootstrapped a cluster.
func AnyMemberHasJoined(v view.View) bool {
	return slices.ContainsFunc(v.Wanted.Hosts, func(h inventory.Host) bool {
		c, _ := view.InstallationOn(v, h.Name).Configured() // one that cannot be read has no state
		return c.State == config.StateExisting
	})
}

// MayHaveServed reports whether a cluster that is configured like an unfinished createCluster may have
// served, and was not created from this admin host.
func MayHaveServed(v view.View) bool {
	isCreate := func(typed string) bool { return strings.HasPrefix(typed, "createCluster") }
	if slices.ContainsFunc(v.Admin.Begun, isCreate) {
		return false
	}
	mayHaveKeys := func(name string) bool {
		c, exists := view.CopyOn(v, name)
		hasKeys := exists && !c.Empty
		return hasKeys || DataNeedsRoot(v, name)
	}
	return v.Admin.Snapshot != nil || slices.ContainsFunc(guard.ReachableHostNames(v), mayHaveKeys)
}
