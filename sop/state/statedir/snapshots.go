package statedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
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

// NewestSnapshot returns the most recently verified snapshot. It prefers those of cluster own,
// because other clusters may be backed up from this admin host at the same time. File names do
// not give the order: a name has the start time, and another cluster's snapshot may have
// finished earlier. A snapshot with a future date was dated by a wrong clock, and is ignored.
func (d Dir) NewestSnapshot(own uint64, now time.Time) *view.Saved {
	var newest *view.Saved
	for _, name := range GlobIn(d.SnapshotsDir(), "*.json") {
		saved, _ := snapshotfile.ReadRecord(strings.TrimSuffix(name, ".json"))
		if saved.Taken.IsZero() || saved.Taken.After(now) {
			continue
		}
		switch ours := saved.ClusterID == own; {
		case newest == nil, ours && newest.ClusterID != own, ours == (newest.ClusterID == own) && !saved.Taken.Before(newest.Taken):
			newest = &saved
		}
	}
	if newest == nil {
		return nil
	}
	if st, err := os.Stat(newest.Path); err != nil || st.Size() != newest.Bytes {
		return nil
	}
	return newest
}
