package backupdir

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

const lockName = ".etcdrill.lock"

// A Locked is a directory in which no other run saves or deletes a backup.
type Locked struct {
	path string
	lock *os.File
}

// Lock creates a directory if its parent exists, and waits until no other run uses it. It then removes the
// partial downloads of killed runs.
func Lock(ctx context.Context, dir string) (*Locked, error) {
	if err := os.Mkdir(dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	lock, err := os.OpenFile(filepath.Join(dir, lockName), os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	for {
		err = unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB)
		if !errors.Is(err, unix.EWOULDBLOCK) {
			break
		}
		if err = wait.Sleep(ctx, 100*time.Millisecond); err != nil {
			err = fmt.Errorf("another run is saving a backup there: %w", err)
			break
		}
	}
	if err != nil {
		return nil, errors.Join(fmt.Errorf("lock %s: %w", dir, err), lock.Close())
	}
	d := &Locked{path: dir, lock: lock}
	d.removePartialDownloads()
	return d, nil
}

// Unlock lets the next run use the directory.
func (d *Locked) Unlock() { _ = d.lock.Close() } // nothing was written to it

func (d *Locked) removePartialDownloads() {
	entries, _ := os.ReadDir(d.path) // listing the backups reports the error
	for _, e := range entries {
		name, isPartial := strings.CutSuffix(e.Name(), snapshotfile.PartSuffix)
		if isPartial && e.Type().IsRegular() && backupName.MatchString(name) {
			_ = os.Remove(filepath.Join(d.path, e.Name())) // it only takes space
		}
	}
}

// Delete deletes a backup that List has returned. Its record goes last, so that a kill leaves no file without one.
func (d *Locked) Delete(b Backup) error {
	if err := os.Remove(b.Path); err != nil {
		return err
	}
	return snapshotfile.RemoveRecords(b.Path)
}

// RemoveOrphanedRecords removes the records of a cluster's backups that no longer exist. A record also
// serves a backup that was compressed.
func (d *Locked) RemoveOrphanedRecords(cluster uint64) error {
	records, err := readRecords(d.path)
	for _, r := range records {
		if r.ClusterID == cluster && isMissing(r.Path) && isMissing(r.Path+".gz") {
			err = errors.Join(err, snapshotfile.RemoveRecords(r.Path))
		}
	}
	return err
}

func isMissing(path string) bool {
	_, err := os.Lstat(path)
	return errors.Is(err, fs.ErrNotExist)
}
