package statedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/state/journal"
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
// So is one that has failed its proof.
func (d Dir) NewestSnapshot(own uint64, now time.Time) *view.Saved {
	all := d.recordedSnapshots(now)
	if slices.ContainsFunc(all, func(s view.Saved) bool { return s.ClusterID == own }) {
		all = slices.DeleteFunc(all, func(s view.Saved) bool { return s.ClusterID != own })
	}
	for _, saved := range slices.Backward(all) {
		if proof, found := snapshotfile.ProofOf(saved); found && !proof.Passed {
			continue
		}
		if !isPresent(saved) {
			return nil
		}
		return &saved
	}
	return nil
}

// NewestProvenSnapshot returns the newest snapshot of a cluster that has passed its proof, or nil.
func (d Dir) NewestProvenSnapshot(cluster uint64, now time.Time) *view.Saved {
	for _, saved := range slices.Backward(d.recordedSnapshots(now)) {
		if proof, _ := snapshotfile.ProofOf(saved); saved.ClusterID == cluster && proof.Passed && isPresent(saved) {
			return &saved
		}
	}
	return nil
}

// recordedSnapshots returns those that were taken until now, oldest first.
func (d Dir) recordedSnapshots(now time.Time) (all []view.Saved) {
	for _, name := range GlobIn(d.SnapshotsDir(), "*.json") {
		saved, _ := snapshotfile.ReadRecord(strings.TrimSuffix(name, ".json"))
		if !saved.Taken.IsZero() && !saved.Taken.After(now) {
			all = append(all, saved)
		}
	}
	slices.SortStableFunc(all, func(a, b view.Saved) int { return a.Taken.Compare(b.Taken) })
	return all
}

func isPresent(saved view.Saved) bool {
	info, err := os.Stat(saved.Path)
	return err == nil && info.Size() == saved.Bytes
}

const elsewhereSuffix = ".elsewhere.json"

// RecordOfSnapshotElsewhere returns a path for the record of a snapshot in another directory.
func (d Dir) RecordOfSnapshotElsewhere(now time.Time) string {
	return filepath.Join(d.SnapshotsDir(), journal.RunStamp(now)+elsewhereSuffix)
}

// ForgetSnapshots removes the records of the snapshots in other directories whose paths are in a set.
func (d Dir) ForgetSnapshots(paths map[string]bool) {
	if len(paths) == 0 {
		return
	}
	for _, name := range GlobIn(d.SnapshotsDir(), "*"+elsewhereSuffix) {
		if saved, _ := snapshotfile.ReadRecord(strings.TrimSuffix(name, ".json")); paths[saved.Path] {
			_ = os.Remove(name) // it only takes space
		}
	}
}
