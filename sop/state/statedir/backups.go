package statedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/localfile"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/state/backupdir"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The state directory has the records of its own snapshots, and of the last ones in other places. The last backup in a
// directory of backups stands for all that are there.

// NewestSnapshot returns the newest snapshot that is in place and not known to be wrong. It prefers those of cluster own,
// because other clusters may be backed up from this admin host at the same time. File names do
// not give the order: a name has the start time, and another cluster's snapshot may have
// finished earlier. A snapshot with a future date was dated by a wrong clock, and is ignored.
func (d Dir) NewestSnapshot(own uint64, now time.Time) *view.Saved {
	return d.NewestSnapshotThat(own, now, func(backupdir.Backup) bool { return true })
}

// NewestSnapshotThat is NewestSnapshot among those that pass a test.
func (d Dir) NewestSnapshotThat(own uint64, now time.Time, passes func(backupdir.Backup) bool) *view.Saved {
	recorded := ofOwnCluster(d.recordedSnapshots(now), own)
	if len(recorded) == 0 {
		return nil
	}
	last, isInPlace := backupdir.Read(recorded[len(recorded)-1])
	if isInPlace && last.IsValid() && passes(last) {
		return &last.Saved
	}
	all := withDirectories(recorded, now)
	hasKeys := func(b backupdir.Backup) bool { return b.Keys > 0 && b.IsValid() }
	for _, b := range slices.Backward(all) {
		hidesBetterOne := b.Keys == 0 && b.Series != nil && slices.ContainsFunc(all, hasKeys)
		isOfThatCluster := b.ClusterID == last.ClusterID || last.ClusterID != own
		if isOfThatCluster && b.IsValid() && !hidesBetterOne && passes(b) {
			return &b.Saved
		}
	}
	return nil
}

func ofOwnCluster(all []view.Saved, own uint64) []view.Saved {
	if !slices.ContainsFunc(all, func(s view.Saved) bool { return s.ClusterID == own }) {
		return all
	}
	return slices.DeleteFunc(all, func(s view.Saved) bool { return s.ClusterID != own })
}

// Backups returns the snapshots of all clusters that are in place, oldest first.
func (d Dir) Backups(now time.Time) []backupdir.Backup {
	return withDirectories(d.recordedSnapshots(now), now)
}

// BackupDirs returns the directories that have got backups of a cluster, or of any if there are none of that one.
func (d Dir) BackupDirs(own uint64, now time.Time) []string {
	return directoriesOf(ofOwnCluster(d.recordedSnapshots(now), own))
}

// LostDirectory describes the last backup, if its directory of backups no longer exists.
func (d Dir) LostDirectory(own uint64, now time.Time) (all []view.SkippedBackup) {
	recorded := ofOwnCluster(d.recordedSnapshots(now), own)
	if len(recorded) == 0 {
		return nil
	}
	if last := recorded[len(recorded)-1]; last.Series != nil && !localfile.Exists(filepath.Dir(last.Path)) {
		all = append(all, view.SkippedBackup{Path: last.Path, Why: "its directory has been moved, deleted or unmounted", IsGone: true})
	}
	return all
}

func directoriesOf(recorded []view.Saved) (dirs []string) {
	for _, saved := range recorded {
		if saved.Series != nil {
			dirs = textfmt.AppendNew(dirs, filepath.Dir(saved.Path))
		}
	}
	return dirs
}

func withDirectories(recorded []view.Saved, now time.Time) (all []backupdir.Backup) {
	for _, saved := range recorded {
		if b, isInPlace := backupdir.Read(saved); isInPlace && saved.Series == nil {
			all = append(all, b)
		}
	}
	for _, dir := range directoriesOf(recorded) {
		listed, _ := backupdir.List(dir) // a directory that is gone has no backups
		all = append(all, slices.DeleteFunc(listed, func(b backupdir.Backup) bool { return b.Taken.After(now) })...)
	}
	slices.SortStableFunc(all, func(a, b backupdir.Backup) int { return a.Taken.Compare(b.Taken) })
	return all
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

const elsewhereSuffix = ".elsewhere.json"

// RecordOfSnapshotElsewhere returns a path for the record of a snapshot in another directory.
func (d Dir) RecordOfSnapshotElsewhere(now time.Time) string {
	return filepath.Join(d.SnapshotsDir(), journal.RunStamp(now)+elsewhereSuffix)
}

// ForgetOlderSnapshots removes the records of snapshots in other places that the newest record makes unnecessary: those
// in its directory of backups, and all but the last SnapshotsToKeep single files of its cluster.
func (d Dir) ForgetOlderSnapshots(newest view.Saved) {
	singleFiles := 0
	for _, name := range slices.Backward(GlobIn(d.SnapshotsDir(), "*"+elsewhereSuffix)) {
		saved, _ := snapshotfile.ReadRecord(strings.TrimSuffix(name, ".json"))
		isUnnecessary := false
		switch {
		case saved.ClusterID != newest.ClusterID || saved.Path == newest.Path:
		case saved.Series != nil:
			isUnnecessary = newest.Series != nil && filepath.Dir(saved.Path) == filepath.Dir(newest.Path)
		default:
			singleFiles++
			isUnnecessary = singleFiles >= SnapshotsToKeep
		}
		if isUnnecessary {
			_ = os.Remove(name) // it only takes space
		}
	}
}

func (d Dir) outvotedPath() string { return d.File("outvoted-members") }

// ReadOutvoted returns the members whose keys differed from the majority's when they were last compared.
func (d Dir) ReadOutvoted() []view.OutvotedMember {
	if all := readRecord[[]view.OutvotedMember](d.outvotedPath()); all != nil {
		return *all
	}
	return nil
}

// RecordOutvoted replaces that record.
func (d Dir) RecordOutvoted(all []view.OutvotedMember) error {
	return writeRecord(d, d.outvotedPath(), "the members whose keys differ", all)
}
