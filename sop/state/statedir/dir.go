package statedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/internal/atomicfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Dir is the state directory, as one inventory group uses it. All groups share the directory.
type Dir struct {
	Path  string
	Group string
	// Updates is held while a record is read, changed and written, because a run changes hosts in
	// parallel. Only the methods that do so need it.
	Updates *sync.Mutex
}

// File returns the path of the group's file of a kind, such as "cluster-id".
func (d Dir) File(kind string) string { return filepath.Join(d.Path, kind+"."+d.Group) }

// GlobIn returns the sorted paths below dir that match pattern. Glob characters in dir have no
// special meaning.
func GlobIn(dir, pattern string) []string {
	names, err := fs.Glob(os.DirFS(dir), pattern)
	if err != nil {
		return nil
	}
	for i, n := range names {
		names[i] = filepath.Join(dir, n)
	}
	slices.Sort(names)
	return names
}

// ClusterIDPath returns the file in the state directory that records the ID of this group's cluster.
func (d Dir) ClusterIDPath() string { return d.File("cluster-id") }

// RecordedClusterID returns the cluster ID that is recorded for this group, or 0 if there is none.
func (d Dir) RecordedClusterID() uint64 { return readClusterID(d.ClusterIDPath()) }

// recordedClusterIDs returns the cluster IDs that this admin host has recorded, for all groups.
func (d Dir) recordedClusterIDs() []uint64 {
	var ids []uint64
	for _, path := range GlobIn(d.Path, "cluster-id.*") {
		ids = append(ids, readClusterID(path))
	}
	return ids
}

func readClusterID(path string) uint64 {
	b, err := os.ReadFile(path)
	if err != nil {
		return 0
	}
	id, err := strconv.ParseUint(strings.TrimSpace(string(b)), 16, 64)
	if err != nil {
		return 0
	}
	return id
}

// RecordClusterID writes the cluster ID to ClusterIDPath, replacing the previous one.
func (d Dir) RecordClusterID(id uint64) error {
	if err := d.WriteFile(d.ClusterIDPath(), []byte(view.ID(id))); err != nil {
		return fmt.Errorf("record the cluster ID: %w", err)
	}
	return nil
}

// A record is a state file in JSON that counts as missing if it cannot be read.
type record interface {
	progressRecord | view.CertRecord | view.ClientRecord | view.Restoring | view.Seed | view.LostHost | []view.AddressChange | []view.KeptKey |
		[]view.OutvotedMember
}

// readRecord returns nil if the record is missing.
func readRecord[R record](path string) *R {
	var r R
	if b, err := os.ReadFile(path); err != nil || json.Unmarshal(b, &r) != nil {
		return nil
	}
	return &r
}

// writeRecord stores a record. Its error names the subject.
func writeRecord[R record](d Dir, path, subject string, r R) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err == nil {
		err = d.WriteFile(path, b)
	}
	if err != nil {
		return fmt.Errorf("record %s: %w", subject, err)
	}
	return nil
}

// WriteFile atomically writes content and a newline to a state file for later runs. If the disk
// is full, the old content is kept.
func (d Dir) WriteFile(path string, content []byte) error {
	if err := Make(d.Path); err != nil {
		return err
	}
	return atomicfile.Write(path, append(content, '\n'), 0o600)
}

// ForgetCluster records that the cluster no longer exists, and that no restore is in progress. The
// next restore starts from the beginning, with a new token.
func (d Dir) ForgetCluster() error {
	if r := d.ReadRestoreRecord(); r != nil && !r.Done {
		r.Done = true
		if err := d.WriteRestoreRecord(*r); err != nil {
			return err
		}
	}
	for _, path := range []string{d.progressPath(), d.ClusterIDPath()} {
		if err := atomicfile.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("delete the recorded cluster ID: %w", err)
		}
	}
	return nil
}

// LockPath returns the file that a run on this admin host locks.
func (d Dir) LockPath() string { return d.File("operator") }

// PendingUpdatesPath returns the file in the state directory that lists the hosts with a pending
// update.
func (d Dir) PendingUpdatesPath() string { return d.File("debts") }

// ReadPendingUpdates returns the hosts with a pending update, or nil if the record cannot be read.
func (d Dir) ReadPendingUpdates() []string {
	b, err := os.ReadFile(d.PendingUpdatesPath())
	if err != nil {
		return nil
	}
	return strings.Fields(string(b))
}

// Make creates a state directory (.etcdrill) and its .gitignore, if they are
// missing. The directory usually lies in the git checkout that holds the inventory, and
// its snapshots contain every key. An existing .gitignore is left as it is.
func Make(dir string) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	path := filepath.Join(dir, ".gitignore")
	info, err := os.Lstat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Mode().IsRegular() && info.Size() == 0 { // an interrupted write leaves it empty
		const ignoreAll = "# Written by etcdrill. This directory holds snapshots and other secrets.\n*\n"
		// The directory is probably new, and its records are lost if its own name is.
		return errors.Join(os.WriteFile(path, []byte(ignoreAll), 0o644), atomicfile.SyncDir(filepath.Dir(dir)))
	}
	return err
}
