package backupdir

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NextInSeries returns the place of a new snapshot among its cluster's backups. content is the snapshot.
func (d *Locked) NextInSeries(saved view.Saved, content io.ReaderAt) (*view.Series, error) {
	records, err := readRecords(d.path)
	if err != nil {
		return nil, err
	}
	records = slices.DeleteFunc(records, func(r view.Saved) bool { return r.ClusterID != saved.ClusterID })
	var previous view.Saved
	if len(records) > 0 {
		previous = records[len(records)-1]
	}
	sums, err := datadir.RevisionSums(content, saved.Bytes, saved.Revision, previous.Revision)
	if err != nil {
		return nil, fmt.Errorf("compare the snapshot with the previous backup: %w", err)
	}
	next := &view.Series{File: filepath.Base(saved.Path), Number: 1, Generation: 1, LastWrite: sums[saved.Revision]}
	if previous.Series == nil {
		return next, nil
	}
	next.Number = previous.Series.Number + 1
	next.Generation = previous.Series.Generation
	if !continues(saved, content, previous, sums) {
		next.Generation++
	}
	return next, nil
}

// continues reports whether a snapshot has the history of an earlier one. A cluster that is installed again
// with the same token has the same ID, and its revision soon passes that of a small cluster.
func continues(saved view.Saved, content io.ReaderAt, previous view.Saved, sums map[int64]uint32) bool {
	if saved.StoreRevision() < previous.StoreRevision() {
		return false
	}
	if isCompacted := previous.Revision <= saved.Compacted; isCompacted {
		return !contradicts(saved, content, previous)
	}
	return sums[previous.Revision] == previous.Series.LastWrite
}

// contradicts reports whether a snapshot has old writes that an earlier backup lacks. One that cannot be read, as
// after it was moved or compressed, shows nothing.
func contradicts(saved view.Saved, content io.ReaderAt, previous view.Saved) bool {
	f, err := os.Open(previous.Path)
	if err != nil {
		return false
	}
	defer f.Close()
	shares, err := datadir.SharesOldWrites(content, saved.Bytes, f, previous.Bytes, previous.Revision)
	return err == nil && !shares
}

// Replaces reports whether a backup is a later state of another's data, and has not lost most of its keys.
func (b Backup) Replaces(older Backup) bool {
	isLater := b.ClusterID == older.ClusterID && b.Series.Generation == older.Series.Generation && b.Series.Number > older.Series.Number
	return isLater && !b.HasFailedProof && 2*b.Keys >= older.Keys
}

func (b Backup) hasLostDataOf(older Backup) bool {
	return older.Keys > 0 && !older.HasFailedProof && !b.Replaces(older)
}

// Expired returns the backups that at least keep others replace. The newest proven one is never among them, nor
// are the Unreplaced ones.
func Expired(backups []Backup, keep int) (expired []Backup) {
	if keep < 1 {
		return nil
	}
	for i, b := range backups {
		if !backups[len(backups)-1].hasLostDataOf(b) && hasExpired(b, backups[i+1:], keep) {
			expired = append(expired, b)
		}
	}
	return expired
}

func hasExpired(b Backup, later []Backup, keep int) bool {
	if len(later) < keep {
		return false
	}
	replacements := 0
	needsProvenOne := b.IsProven
	for _, other := range later {
		if !other.Replaces(b) {
			continue
		}
		replacements++
		needsProvenOne = needsProvenOne && !other.IsProven
		if replacements >= keep && !needsProvenOne {
			return true
		}
	}
	return false
}

// Unreplaced returns the backups with data that the last one has lost.
func Unreplaced(backups []Backup) (kept []Backup) {
	if len(backups) == 0 {
		return nil
	}
	last := backups[len(backups)-1]
	for _, b := range backups[:len(backups)-1] {
		if last.hasLostDataOf(b) {
			kept = append(kept, b)
		}
	}
	return kept
}

// LastLoss returns the newest of the Unreplaced backups together with the last one, or nil.
// A backup that has failed its proof says nothing about the cluster.
func LastLoss(backups []Backup) *view.LossBetweenBackups {
	backups = slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool { return b.HasFailedProof })
	kept := Unreplaced(backups)
	if len(kept) == 0 {
		return nil
	}
	return &view.LossBetweenBackups{Before: kept[len(kept)-1].Saved, Newest: backups[len(backups)-1].Saved}
}
