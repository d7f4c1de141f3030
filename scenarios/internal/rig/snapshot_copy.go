package rig

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"go.etcd.io/bbolt"

	"github.com/etcdrill/etcdrill/sop"
)

// withoutUsers copies a snapshot into dir and disables authentication in the copy, because a
// lab does not have production's passwords. The original is not modified.
func withoutUsers(ctx context.Context, of sop.Saved, dir string) (path string, err error) {
	path = filepath.Join(dir, filepath.Base(of.Path))
	defer func() {
		if err != nil {
			err = fmt.Errorf("copy %s without its users: %w", of.Path, err)
		}
	}()
	if err := copyBackend(ctx, of, path); err != nil {
		return "", err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true}) // as etcd does
	if err != nil {
		return "", err
	}
	err = db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte("auth")).Put([]byte("authEnabled"), []byte{0}) })
	if err := errors.Join(err, db.Close()); err != nil {
		return "", err
	}
	return path, seal(ctx, path)
}

// copyBackend copies the unpacked snapshot of a backup without its trailing checksum.
func copyBackend(ctx context.Context, of sop.Saved, path string) error {
	if err := sop.UnpackSnapshot(ctx, of.Path, path); err != nil {
		return err
	}
	return os.Truncate(path, of.Bytes-sha256.Size)
}

// seal appends to a backend the checksum with which a snapshot is verified.
func seal(ctx context.Context, path string) error {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	h := sha256.New()
	if _, err = io.Copy(h, contextReader{ctx, f}); err == nil {
		_, err = f.Write(h.Sum(nil))
	}
	return errors.Join(err, f.Close())
}

// contextReader is a reader that stops when its context ends, because the file may be gigabytes
// long.
type contextReader struct {
	ctx context.Context
	io.Reader
}

func (r contextReader) Read(b []byte) (int, error) {
	if err := r.ctx.Err(); err != nil {
		return 0, err
	}
	return r.Reader.Read(b)
}
