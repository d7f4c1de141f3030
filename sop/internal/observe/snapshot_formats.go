package observe

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A backup is a snapshot or a copy of member/snap/db, and either may be compressed with
// gzip. All of them are turned into a plain snapshot on the admin host, so that hosts and
// etcdutl only ever see that form.

// A backupFormat is how a backup differs from a plain snapshot.
type backupFormat struct{ compressed, noChecksum bool }

// UnpackSnapshot writes the plain snapshot of a backup to a file that only its owner can
// read: decompressed, and with a checksum if the backup has none. It does not verify the
// backup; ReadSnapshot does.
func UnpackSnapshot(ctx context.Context, backup, to string) error {
	_, err := unpackBackup(ctx, backup, to)
	return err
}

func unpackBackup(ctx context.Context, backup, to string) (form backupFormat, err error) {
	in, err := os.Open(backup)
	if err != nil {
		return form, err
	}
	defer in.Close()
	defer context.AfterFunc(ctx, func() { _ = in.Close() })() // ends the copy
	r, compressed, err := datadir.OpenBackup(in)
	if err != nil {
		return form, err
	}
	out, err := os.OpenFile(to, os.O_CREATE|os.O_WRONLY|os.O_TRUNC, 0o600)
	if err != nil {
		return form, err
	}
	form.compressed = compressed
	form.noChecksum, err = datadir.WriteSnapshot(&SyncingWriter{File: out}, r)
	if err = errors.Join(err, out.Close()); err != nil {
		_ = os.Remove(to) // the first error matters more
		return form, errors.Join(ctx.Err(), err)
	}
	return form, nil
}

// plainSnapshot returns the path of a backup's plain snapshot: the backup itself, or a
// temporary file that remove deletes.
func plainSnapshot(ctx context.Context, backup string) (path string, form backupFormat, remove func(), err error) {
	if plain, err := datadir.IsPlain(backup); plain || err != nil {
		return backup, form, func() {}, err
	}
	dir, err := os.MkdirTemp("", "etcdrill-snapshot-")
	if err == nil {
		path, remove = filepath.Join(dir, "snapshot.db"), func() { _ = os.RemoveAll(dir) }
		if form, err = unpackBackup(ctx, backup, path); err != nil {
			remove()
		}
	}
	if err != nil && !errors.Is(err, ErrSnapshot) {
		err = fmt.Errorf("make a temporary copy of %s (set TMPDIR to use another directory): %w", backup, err)
	}
	return path, form, remove, err
}

// An unpackedBackup is the plain snapshot that a Site has made for a run.
type unpackedBackup struct {
	mu           sync.Mutex
	backup, path string
	token        string // of the seed that was written to it
	sum          string // its SHA-256
}

func (u *unpackedBackup) remove() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	path := u.path
	u.backup, u.path = "", ""
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// WithPlainSnapshot makes put send the plain snapshot of a backup, with the keys of a seed unless that
// is nil. The copy is made once for all hosts. The file has a fixed name, so that a run replaces and
// then removes what a killed one has left.
func (s *Site) WithPlainSnapshot(ctx context.Context, put host.PutFile, seed *view.Seed) (host.PutFile, error) {
	u := &s.backupCache
	u.mu.Lock()
	defer u.mu.Unlock()
	if seed == nil {
		if plain, err := datadir.IsPlain(put.From); plain || err != nil {
			return put, nil //nolint:nilerr // not a backup: it is sent as it is, and its hash is checked
		}
		seed = &view.Seed{}
	}
	if u.path == "" || u.backup != put.From || u.token != seed.Token {
		work := filepath.Join(s.State, "unpacked."+s.Group)
		if isSameFile(put.From, work) {
			return put, fmt.Errorf("%s is etcdrill's work file: move it elsewhere to restore it", put.From)
		}
		u.backup, u.token, u.path = "", "", work
		sum, err := writeSeededSnapshot(ctx, put, *seed, work)
		if err != nil {
			return put, fmt.Errorf("prepare the snapshot in %s: %w", work, err)
		}
		u.backup, u.token, u.sum = put.From, seed.Token, sum
	}
	put.From, put.SHA256 = u.path, u.sum
	return put, nil
}

func isSameFile(a, b string) bool {
	first, errA := os.Stat(a)
	second, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(first, second)
}

// writeSeededSnapshot writes a verified backup, or an empty snapshot, to a file and adds the keys of a
// seed. It returns the SHA-256 of the result.
func writeSeededSnapshot(ctx context.Context, backup host.PutFile, seed view.Seed, file string) (sum string, err error) {
	if seed.Empty != nil {
		err = datadir.WriteEmptySnapshot(file, *seed.Empty)
	} else {
		err = UnpackSnapshot(ctx, backup.From, file)
	}
	if err != nil || seed.Empty == nil && len(seed.Edits) == 0 {
		return backup.SHA256, err
	}
	if sum, err = FileSHA256(file); err != nil {
		return "", err
	}
	if seed.Empty == nil && sum != backup.SHA256 {
		return "", fmt.Errorf("%s has changed since it was verified", backup.From)
	}
	if err := datadir.EditKeys(file, seed.Edits); err != nil {
		return "", fmt.Errorf("write Patroni's keys: %w", err)
	}
	saved, err := VerifySnapshot(file)
	return saved.FileSHA, err
}

// FileSHA256 returns the SHA-256 of a file, in hex.
func FileSHA256(file string) (string, error) {
	f, err := os.Open(file)
	if err != nil {
		return "", err
	}
	defer f.Close()
	sum := sha256.New()
	_, err = io.Copy(sum, f)
	return hex.EncodeToString(sum.Sum(nil)), err
}

// A SyncingWriter syncs a file after each portion. The admin host may also be a member's host,
// whose WAL would wait half a second behind the sync of a whole gibibyte.
type SyncingWriter struct {
	File interface {
		io.Writer
		Sync() error
	}
	unsynced int64
}

const SyncChunkSize = 16 << 20 // bytes

// Write writes b to the file, and calls fsync after every SyncChunkSize bytes.
func (t *SyncingWriter) Write(b []byte) (int, error) {
	before := t.unsynced / SyncChunkSize
	n, err := t.File.Write(b)
	if t.unsynced += int64(n); err == nil && t.unsynced/SyncChunkSize > before {
		err = t.File.Sync()
	}
	return n, err
}
