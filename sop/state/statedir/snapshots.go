package statedir

import (
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// SnapshotsToKeep is how many snapshots the admin host keeps for each cluster.
const SnapshotsToKeep = 10

// OldSnapshots returns the snapshots to remove. It keeps the newest last snapshots of each
// cluster that is recorded for an inventory group, and as many for all former clusters
// together. It never returns the snapshot that is being restored.
func (d Dir) OldSnapshots(last int) []string {
	var old []string
	r := d.ReadRestoreRecord()
	present := d.recordedClusterIDs()
	count := map[uint64]int{} // by cluster ID; former clusters count under 0
	for _, name := range slices.Backward(GlobIn(d.SnapshotsDir(), "*.db")) {
		saved, _ := snapshotfile.ReadRecord(name) // without a record it belongs to no cluster
		if r != nil && !r.Done && saved.SHA256 == r.SHA256 {
			continue
		}
		of := saved.ClusterID
		if !slices.Contains(present, of) {
			of = 0
		}
		if count[of]++; count[of] > last {
			old = append(old, name)
		}
	}
	return old
}

// SnapshotsDir returns the directory for snapshots in the state directory.
func (d Dir) SnapshotsDir() string { return filepath.Join(d.Path, "snapshots") }
