package backupdir

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// NextInSeries returns the place of a new snapshot among its cluster's backups. content is the snapshot.
func (d *Locked) NextInSeries(saved view.Saved, content io.ReaderAt) (*view.Series, error) {
	records, err := readRecords(d.path)
	if err != nil {
		return nil, err
	}
	records = slices.DeleteFunc(records, func(r view.Saved) bool { return r.ClusterID != saved.ClusterID })
	previous := lastValid(records)
	sums, err := datadir.RevisionSums(content, saved.Bytes, saved.Revision, previous.Revision)
	if err != nil {
		return nil, fmt.Errorf("compare the snapshot with the previous backup: %w", err)
	}
	next := &view.Series{File: filepath.Base(saved.Path), Number: 1, Generation: 1, LastWrite: sums[saved.Revision]}
	if previous.Series == nil {
		return next, nil
	}
	next.Number = records[len(records)-1].Series.Number + 1
	next.Generation = previous.Series.Generation
	isAfterLoss := previous.Series.IsLastOfGeneration || hasLostKeys(append(records, view.Saved{Keys: saved.Keys, Series: next}))
	if isAfterLoss || !continues(saved, content, previous, sums) {
		next.Generation++
	}
	return next, nil
}

// lastValid skips the backups with wrong data, which say nothing about the cluster's history, unless there is no other.
func lastValid(records []view.Saved) view.Saved {
	for _, r := range slices.Backward(records) {
		if withProof(r).IsValid() {
			return r
		}
	}
	if len(records) == 0 {
		return view.Saved{}
	}
	return records[len(records)-1]
}

// hasLostKeys reports whether any backup in the generation of the last one lacks most keys of an earlier one. That also
// finds a loss in a directory of b290c77, which began no generation for it.
func hasLostKeys(records []view.Saved) bool {
	generation, most := records[len(records)-1].Series.Generation, 0
	for _, r := range records {
		if r.Series.Generation != generation || !withProof(r).IsValid() {
			continue
		}
		if 2*r.Keys < most {
			return true
		}
		most = max(most, r.Keys)
	}
	return false
}

// RecordLoss marks the last backup before a loss, so that the next one begins a generation even if all later ones are deleted.
func (d *Locked) RecordLoss(loss view.LossBetweenBackups) error {
	before, series := loss.Before, *loss.Before.Series
	if series.IsLastOfGeneration {
		return nil
	}
	series.IsLastOfGeneration = true
	before.Series = &series
	return snapshotfile.WriteRecord(before.Path+".json", before)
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

// follows reports whether a backup is a later state of another's data, and has not lost most of its keys.
func (b Backup) follows(older Backup) bool {
	isLater := b.ClusterID == older.ClusterID && b.Series.Generation == older.Series.Generation && b.Series.Number > older.Series.Number
	return isLater && 2*b.Keys >= older.Keys
}

// replaces reports whether a backup makes an older one unnecessary. One that is not valid only replaces its like.
func (b Backup) replaces(older Backup) bool {
	return b.follows(older) && (b.IsValid() || !older.IsValid())
}

func (b Backup) hasLostDataOf(older Backup) bool {
	return older.Keys > 0 && older.IsValid() && !b.follows(older)
}

// Expired returns the backups that at least keep others replace. The newest proven one is never among them, nor
// the newest that another voter has confirmed, nor the Unreplaced ones.
func Expired(backups []Backup, keep int) (expired []Backup) {
	if keep < 1 {
		return nil
	}
	isUnreplaced := map[string]bool{}
	for _, b := range Unreplaced(backups) {
		isUnreplaced[b.Path] = true
	}
	for i, b := range backups {
		if !isUnreplaced[b.Path] && hasExpired(b, backups[i+1:], keep) {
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
	isEqualled := false
	for _, other := range later {
		if !other.replaces(b) {
			continue
		}
		replacements++
		isEqualled = isEqualled || other.isAsTrustedAs(b)
		if replacements >= keep && isEqualled {
			return true
		}
	}
	return false
}

func (b Backup) isAsTrustedAs(other Backup) bool {
	lacksProof := other.IsProven && !b.IsProven
	lacksComparison := other.Comparison.IsConfirmed() && !b.Comparison.IsConfirmed()
	return !other.IsValid() || (!lacksProof && !lacksComparison)
}

// Unreplaced returns the backups with data that the last valid one has lost.
func Unreplaced(backups []Backup) (kept []Backup) {
	backups = onlyValid(backups)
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

// onlyValid leaves out the backups with wrong data, which say nothing about the cluster.
func onlyValid(backups []Backup) []Backup {
	return slices.DeleteFunc(slices.Clone(backups), func(b Backup) bool { return !b.IsValid() })
}

// LastLoss returns the newest of the Unreplaced backups together with the last valid one, or nil.
func LastLoss(backups []Backup) *view.LossBetweenBackups {
	backups = onlyValid(backups)
	kept := Unreplaced(backups)
	if len(kept) == 0 {
		return nil
	}
	return &view.LossBetweenBackups{Before: kept[len(kept)-1].Saved, Newest: backups[len(backups)-1].Saved}
}
