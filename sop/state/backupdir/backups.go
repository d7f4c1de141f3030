package backupdir

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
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
	IsProven bool
	Problem  string // why it has failed its proof, or which voters contradict it; empty if neither
}

// IsValid reports whether nothing is known against the content of a backup.
func (b Backup) IsValid() bool { return b.Problem == "" }

// Read adds the proof to the record of any snapshot, and reports whether the file and the record beside it are in place.
func Read(saved view.Saved) (b Backup, isInPlace bool) {
	beside, err := snapshotfile.ReadRecord(saved.Path)
	hasRecord := err == nil && beside.SHA256 == saved.SHA256
	needsNoRecord := saved.Series == nil && errors.Is(err, fs.ErrNotExist)
	return withProof(saved), (hasRecord || needsNoRecord) && IsUnchanged(saved)
}

func withProof(saved view.Saved) Backup {
	b := Backup{Saved: saved, Problem: saved.Comparison.Dispute()}
	if proof, found := snapshotfile.ProofOf(saved); found {
		b.IsProven = proof.Passed
		if !proof.Passed {
			b.Problem = "it has failed its proof: " + proof.Problem
		}
	}
	return b
}

// List returns the backups of all clusters in a directory. Those of one cluster are sorted oldest first.
func List(dir string) (all []Backup, err error) {
	records, err := readRecords(dir)
	for _, saved := range records {
		if IsUnchanged(saved) {
			all = append(all, withProof(saved))
		}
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

// IsUnchanged reports whether a backup is a regular file with the recorded size and the recorded checksum at its end.
// In a directory of backups, a symbolic link is the user's.
func IsUnchanged(saved view.Saved) bool {
	stat := os.Stat
	if saved.Series != nil {
		stat = os.Lstat
	}
	info, err := stat(saved.Path)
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
