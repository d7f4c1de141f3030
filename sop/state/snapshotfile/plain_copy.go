package snapshotfile

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A PlainCopy is the plain snapshot that a run has made of a backup. The zero value has none yet.
type PlainCopy struct {
	mu           sync.Mutex
	backup, path string
	token        string // of the seed that was written to it
	sum          string // its SHA-256
}

// Remove deletes the copy, if there is one.
func (u *PlainCopy) Remove() error {
	u.mu.Lock()
	defer u.mu.Unlock()
	path := u.path
	u.backup, u.path = "", ""
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

// Substitute makes put send the plain snapshot of a backup, with the keys of a seed unless that
// is nil. The copy is made once, in the file work. Give every run the same name for it, so that a
// run replaces and then removes what a killed one has left.
func (u *PlainCopy) Substitute(ctx context.Context, put host.PutFile, seed *view.Seed, work string) (host.PutFile, error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if seed == nil {
		if plain, err := datadir.IsPlain(put.From); plain || err != nil {
			return put, nil //nolint:nilerr // not a backup: it is sent as it is, and its hash is checked
		}
		seed = &view.Seed{}
	}
	if u.path == "" || u.backup != put.From || u.token != seed.Token {
		if isSameFile(put.From, work) {
			return put, fmt.Errorf("%s is etcdrill's work file: move it elsewhere to restore it", put.From)
		}
		u.backup, u.token, u.path = "", "", work
		sum, err := WriteSeeded(ctx, put, *seed, work)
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
