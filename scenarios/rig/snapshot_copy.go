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
	"go.etcd.io/etcd/api/v3/authpb"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/protobuf/proto"

	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A lab does not have production's passwords, so it restores a copy of a snapshot with one of these edits.

// disableAuth turns authentication off.
func disableAuth(tx *bbolt.Tx) error {
	return tx.Bucket([]byte("auth")).Put([]byte("authEnabled"), []byte{0})
}

// setLabPasswords gives LabPassword to each user that has a password. Users, roles and authentication stay.
func setLabPasswords(tx *bbolt.Tx) error {
	hash, err := bcrypt.GenerateFromPassword([]byte(LabPassword), bcrypt.MinCost)
	if err != nil {
		return err
	}
	users := tx.Bucket([]byte("authUsers"))
	edited := map[string][]byte{} // a bucket must not change while it is read
	err = users.ForEach(func(name, value []byte) (err error) {
		var user authpb.User
		if err := proto.Unmarshal(value, &user); err != nil {
			return fmt.Errorf("user %q: %w", name, err)
		}
		if len(user.Password) > 0 {
			user.Password = hash
			edited[string(name)], err = proto.Marshal(&user)
		}
		return err
	})
	for name, value := range edited {
		err = errors.Join(err, users.Put([]byte(name), value))
	}
	return err
}

// editedCopy copies a snapshot into dir, and edits the copy. The original is not modified.
func editedCopy(ctx context.Context, of view.Saved, dir string, edit func(*bbolt.Tx) error) (path string, err error) {
	path = filepath.Join(dir, filepath.Base(of.Path))
	defer func() {
		if err != nil {
			err = fmt.Errorf("copy %s for the lab: %w", of.Path, err)
		}
	}()
	if err := copyBackend(ctx, of, path); err != nil {
		return "", err
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, NoFreelistSync: true}) // as etcd does
	if err != nil {
		return "", err
	}
	if err := errors.Join(db.Update(edit), db.Close()); err != nil {
		return "", err
	}
	return path, seal(ctx, path)
}

// copyBackend copies the unpacked snapshot of a backup without its trailing checksum.
func copyBackend(ctx context.Context, of view.Saved, path string) error {
	if err := snapshotfile.UnpackSnapshot(ctx, of.Path, path); err != nil {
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
