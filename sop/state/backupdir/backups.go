package backupdir

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

var backupName = regexp.MustCompile(`^etcdrill-\d{8}T\d{6}Z-[0-9a-f]{8}\.db$`)

// NewName returns a name for a backup. Its random part keeps runs apart, whatever the clock says.
func NewName(now time.Time, random io.Reader) (string, error) {
	var unique [4]byte
	if _, err := io.ReadFull(random, unique[:]); err != nil {
		return "", fmt.Errorf("name the backup: %w", err)
	}
	return fmt.Sprintf("etcdrill-%s-%x.db", now.UTC().Format("20060102T150405Z"), unique), nil
}

// A Backup is a file that etcdrill has saved to the directory.
type Backup struct {
	view.Saved
	IsProven, HasFailedProof bool
}

// List returns the backups of all clusters in a directory. Those of one cluster are sorted oldest first.
func List(dir string) (all []Backup, err error) {
	records, err := readRecords(dir)
	for _, saved := range records {
		if !isUnchanged(saved) {
			continue
		}
		b := Backup{Saved: saved}
		if proof, found := snapshotfile.ProofOf(saved); found {
			b.IsProven = proof.Passed
			b.HasFailedProof = !proof.Passed
		}
		all = append(all, b)
	}
	return all, err
}

// readRecords returns the records that were written for the names that they have, also those without a backup.
func readRecords(dir string) (all []view.Saved, err error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, fmt.Errorf("list the backups: %w", err)
	}
	for _, e := range entries {
		name, isRecord := strings.CutSuffix(e.Name(), ".json")
		if !isRecord || !e.Type().IsRegular() || !backupName.MatchString(name) {
			continue
		}
		saved, err := snapshotfile.ReadRecord(filepath.Join(dir, name))
		if err == nil && saved.Series != nil && saved.Series.File == name && saved.ClusterID != 0 {
			saved.Path = filepath.Join(dir, name) // the directory may have moved
			all = append(all, saved)
		}
	}
	slices.SortStableFunc(all, func(a, b view.Saved) int { return cmp.Compare(a.Series.Number, b.Series.Number) })
	return all, nil
}

// isUnchanged reports whether a backup is a regular file with the recorded size and the recorded checksum at its end.
func isUnchanged(saved view.Saved) bool {
	info, err := os.Lstat(saved.Path)
	if err != nil || !info.Mode().IsRegular() || info.Size() != saved.Bytes {
		return false
	}
	f, err := os.Open(saved.Path)
	if err != nil {
		return false
	}
	defer f.Close()
	trailer := make([]byte, sha256.Size)
	_, err = f.ReadAt(trailer, saved.Bytes-sha256.Size)
	return err == nil && hex.EncodeToString(trailer) == saved.SHA256
}

// OfCluster returns the backups of one cluster.
func OfCluster(all []Backup, id uint64) []Backup {
	return slices.DeleteFunc(slices.Clone(all), func(b Backup) bool { return b.ClusterID != id })
}
