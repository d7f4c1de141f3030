package backupdir

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Newest returns the backup that a restore of a cluster should use; own is zero if the cluster's ID is not known.
// It skips the backups that are empty or not valid, and names those. It does not guess between two clusters, or
// between the backups from before and after a loss of data.
func Newest(dir string, own uint64) (Backup, []view.SkippedBackup, error) {
	all, err := List(dir)
	if err != nil {
		return Backup{}, nil, err
	}
	all = slices.DeleteFunc(all, func(b Backup) bool { return !b.IsValid() || b.Keys == 0 })
	records, _ := readRecords(dir) // List has read them
	if slices.ContainsFunc(records, func(r view.Saved) bool { return r.ClusterID == own && r.Keys > 0 }) {
		all = OfCluster(all, own) // also if none of them is left: another cluster's is no substitute
	}
	for {
		candidates, why := candidatesAmong(all)
		damaged := slices.IndexFunc(candidates, func(b Backup) bool { return Verify(b.Saved) != nil })
		switch {
		case damaged >= 0:
			all = slices.DeleteFunc(all, func(b Backup) bool { return b.Path == candidates[damaged].Path })
		case len(candidates) == 1:
			return candidates[0], SkippedAfter(dir, candidates[0].Saved, Verify), nil
		case len(candidates) == 0:
			return Backup{}, SkippedAfter(dir, view.Saved{}, Verify), fmt.Errorf("%s has no valid backup of this cluster with keys that etcdrill has saved there; name a file", dir)
		default:
			return Backup{}, nil, fmt.Errorf("no backup in %s is chosen, because %s; name one of these files:\n  %s", dir, why, describe(candidates))
		}
	}
}

// candidatesAmong returns the backups that a user may mean, and why there are several.
func candidatesAmong(all []Backup) (candidates []Backup, why string) {
	for _, b := range slices.Backward(all) {
		if len(OfCluster(candidates, b.ClusterID)) == 0 {
			candidates = append(candidates, b)
		}
	}
	if len(candidates) > 1 {
		return candidates, "it has backups of several clusters"
	}
	if before := Unreplaced(all); len(before) > 0 {
		return append(candidates, before[len(before)-1]), "the newest one lacks data that an earlier one has"
	}
	return candidates, ""
}

func describe(backups []Backup) string {
	var lines []string
	for _, b := range backups {
		lines = append(lines, fmt.Sprintf("%s (cluster %s, revision %d, %d keys)", b.Path, view.ID(b.ClusterID), b.Revision, b.Keys))
	}
	return strings.Join(lines, "\n  ")
}

// Verify reads all of a backup, and returns an error if it is damaged.
func Verify(saved view.Saved) error {
	_, err := snapshotfile.ReadSnapshot(saved.Path)
	return err
}

// TrustsChecksum is the test for a caller that does not read the files.
func TrustsChecksum(view.Saved) error { return nil }

// mostSkipped limits the backups that are named, because a directory may have hundreds of records without a file.
const mostSkipped = 3

// SkippedAfter names the newest files that a directory has got since the backup that is used, and says what is wrong
// with each. With a zero backup, it considers all files. verify is the test that the caller has chosen that backup with.
func SkippedAfter(dir string, used view.Saved, verify func(view.Saved) error) (all []view.SkippedBackup) {
	entries, _ := os.ReadDir(dir) // List reports the error
	var names []string
	for _, e := range entries {
		if name := strings.TrimSuffix(e.Name(), ".json"); backupName.MatchString(name) {
			names = append(names, name)
		}
	}
	for _, name := range slices.Backward(slices.Compact(names)) {
		if skipped, isNewer := examine(filepath.Join(dir, name), used, verify); isNewer && skipped.Why != "" {
			all = append(all, skipped)
		}
		if len(all) == mostSkipped {
			break
		}
	}
	return all
}

func examine(path string, used view.Saved, verify func(view.Saved) error) (skipped view.SkippedBackup, isNewer bool) {
	skipped.Path = path
	saved, err := snapshotfile.ReadRecord(path)
	if err != nil || saved.Series == nil {
		skipped.Why = "its record is missing or cannot be read"
		if !isMissing(path) {
			skipped.Salvage, skipped.HasBadRecord = path, !errors.Is(err, os.ErrNotExist)
		}
		return skipped, skipped.Salvage != "" && filepath.Base(path) > filepath.Base(used.Path)
	}
	saved.Path = path
	if !follows(saved, used) {
		return skipped, false
	}
	switch b := withProof(saved); {
	case isMissing(path) && !isMissing(path+".gz"):
		skipped.Why, skipped.IsGone, skipped.Salvage = "it has been compressed", true, path+".gz"
	case isMissing(path):
		skipped.Why, skipped.IsGone = "it has been moved or deleted", true
	case !IsUnchanged(saved):
		skipped.Why = "it is damaged: its size or its checksum has changed"
	case !b.IsValid():
		skipped.Why = b.Problem
	default:
		if err := verify(saved); err != nil {
			skipped.Why = err.Error()
		}
	}
	return skipped, true
}

// follows reports whether a backup of a series is a later one of the cluster than the one that is used.
func follows(saved, used view.Saved) bool {
	switch {
	case used.Path == "":
		return true
	case saved.ClusterID != used.ClusterID:
		return false
	case used.Series != nil && filepath.Dir(used.Path) == filepath.Dir(saved.Path):
		return saved.Series.Number > used.Series.Number
	}
	return saved.Taken.After(used.Taken)
}
