package snapshotfile

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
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
