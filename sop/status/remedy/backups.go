package remedy

import (
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ChoicesAfterRollback are for a cluster that serves older data than it had: its best backup, or the
// cluster as it is.
func ChoicesAfterRollback(v view.View, reason string) (choices advice.Choices) {
	if best, found := copies.Best(ownBackups(v)); found {
		choices = append(choices, advice.Choice{
			Keeps:    fmt.Sprintf("%s (revision %d)", best, best.Revision),
			Loses:    "what is only in the running cluster; its data is set aside",
			Commands: RestoreFrom(v, best, reason),
		})
	}
	accept := advice.Run(advice.TargetSnapshot, rescueFile(v, "accepted"))
	return append(choices, advice.Choice{
		Keeps:    "the running cluster as it is",
		Loses:    "the writes that it has lost",
		Commands: []advice.Command{waiveRecordedCluster(v, accept, reason)},
	})
}

// ownBackups returns the newest snapshot if it is known to be of this cluster, and the data that was set
// aside on its hosts unless it is known to be of another.
func ownBackups(v view.View) []copies.Copy {
	own := ownClusterIDs(v)
	return slices.DeleteFunc(view.BackupCopies(v), func(c copies.Copy) bool {
		if slices.Contains(own, c.Cluster) {
			return false
		}
		bothAreKnown := c.Cluster != 0 && len(own) > 0
		return c.Kind == copies.Snapshot || bothAreKnown
	})
}

// ownClusterIDs returns the ID of the cluster that runs or is recorded. Without one, it returns those
// of the data on the hosts, or else the one that the last run has seen.
func ownClusterIDs(v view.View) []uint64 {
	if id := v.OwnClusterID(); id != 0 {
		return []uint64{id}
	}
	if onHosts := backup.OwnClusterIDs(v); len(onHosts) > 0 {
		return onHosts
	}
	if seen := v.Admin.LastSeenCopy.Cluster; seen != 0 {
		return []uint64{seen}
	}
	return nil
}
