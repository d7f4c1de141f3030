package observe

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"go.etcd.io/bbolt"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// storedMembers downloads a snapshot from a member and reads the member list in it. The snapshot is
// not kept.
func (s *Observer) storedMembers(ctx context.Context, c Etcd, size int64) *view.Stored {
	ctx, stop := context.WithTimeout(ctx, s.Deadlines[plan.Saving])
	defer stop()
	found, err := s.readStoredMembers(ctx, c, size)
	if err != nil {
		return &view.Stored{Problem: Explain(err)}
	}
	return found
}

func (s *Observer) readStoredMembers(ctx context.Context, c Etcd, size int64) (*view.Stored, error) {
	f, err := s.ScratchFile(size)
	if err != nil {
		return nil, fmt.Errorf("read the backend: %w", err)
	}
	defer f.Close()
	sum, err := DownloadSnapshot(ctx, c, f)
	if err != nil {
		return nil, err
	}
	if _, err := sum.Result(); err != nil {
		return nil, err
	}
	return storedMembersIn(f)
}

// DownloadSnapshot copies a member's snapshot to a file, and returns the check of its trailer.
func DownloadSnapshot(ctx context.Context, c Etcd, to io.Writer) (*datadir.TrailerCheck, error) {
	r, err := c.Snapshot(ctx)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	sum := datadir.NewTrailerCheck()
	if _, err := io.Copy(io.MultiWriter(to, sum), r); err != nil {
		return nil, fmt.Errorf("read the backend: %w", err)
	}
	return sum, nil
}

// ScratchFile creates a temporary file for a whole database in the admin host's state directory,
// because the system's temporary directory may be in memory. The file is unlinked immediately,
// so that no keys stay on disk however the process exits.
func (s *Observer) ScratchFile(size int64) (*os.File, error) {
	dir := s.State
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) { // no run has changed anything from here yet
		dir = filepath.Dir(dir)
	}
	if s.Free != nil {
		if free, need := s.Free(dir), size+guard.WALPreallocation; free > 0 && free < need {
			return nil, fmt.Errorf("the admin host has %s free in %s, and needs %s for a copy of the database and for the WAL of an "+
				"etcd member that may run there", textfmt.Bytes(free), dir, textfmt.Bytes(need))
		}
	}
	f, err := os.CreateTemp(dir, "stored-")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

// storedMembersIn reads the member list in a snapshot file whose checksum is correct.
func storedMembersIn(f *os.File) (*view.Stored, error) {
	db, err := bbolt.Open(f.Name(), 0o600, &bbolt.Options{ReadOnly: true, Timeout: time.Second,
		OpenFile: func(string, int, os.FileMode) (*os.File, error) { return f, nil }})
	if err != nil {
		return nil, fmt.Errorf("%w: %w", snapshotfile.ErrSnapshot, err)
	}
	defer db.Close()
	var found view.Stored
	err = db.View(func(tx *bbolt.Tx) error {
		if auth := tx.Bucket([]byte("auth")); auth != nil {
			found.Auth = slices.Equal(auth.Get([]byte("authEnabled")), []byte{1})
		}
		members := tx.Bucket([]byte("members"))
		if members == nil {
			return fmt.Errorf("%w: it has no member list", snapshotfile.ErrSnapshot)
		}
		return members.ForEach(func(k, value []byte) error {
			id, err := strconv.ParseUint(string(k), 16, 64)
			if err != nil {
				return fmt.Errorf("%w: member %q: %w", snapshotfile.ErrSnapshot, k, err)
			}
			m := struct {
				Name      string `json:"name"`
				IsLearner bool   `json:"isLearner"`
			}{}
			if err := json.Unmarshal(value, &m); err != nil {
				return fmt.Errorf("%w: member %q: %w", snapshotfile.ErrSnapshot, k, err)
			}
			found.Members = append(found.Members, view.StoredMember{ID: id, Name: m.Name, Learner: m.IsLearner})
			return nil
		})
	})
	if err != nil {
		return nil, err
	}
	slices.SortFunc(found.Members, func(a, b view.StoredMember) int { return cmp.Compare(a.ID, b.ID) })
	return &found, nil
}
