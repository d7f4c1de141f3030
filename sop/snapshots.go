package sop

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
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"
)

// saveSnapshot streams the key space of a follower to a file, verifies it, and writes a
// record beside it.
func (s *Site) saveSnapshot(ctx context.Context, a SaveSnapshot, v View) (answer string, err error) {
	d := s.prefetched(ctx, a, v)
	if d == nil {
		if d, err = s.downloadSnapshot(ctx, a, v, false); err != nil {
			return "", err
		}
	}
	defer d.discard()
	saved, err := d.wait(ctx)
	if err == nil {
		saved, err = d.keep()
	}
	if err != nil {
		if a.Only && errors.Is(err, ErrSnapshot) {
			err = donorError{a.From, err}
		}
		return "", fmt.Errorf("save snapshot from %s: %w", d.from.Endpoint, err)
	}
	saved.From, saved.ClusterID, saved.Members, saved.Version = d.from.Endpoint, d.cluster, d.members, d.from.Version
	saved.Survivor, saved.Behind, saved.Taken = a.Only, a.Only && v.outrun(a.From), d.ended.UTC()
	return s.recordSnapshot(saved, d.path, a.To != "")
}

// A memberDownload is the download of a snapshot from a running member.
type memberDownload struct {
	*download
	from    Look
	cluster uint64
	members []uint64
	ended   time.Time // set when the last byte has arrived
}

// downloadSnapshot picks a member and starts the download. If other steps run meanwhile, it
// needs its own connection, so that their requests do not queue behind it.
func (s *Site) downloadSnapshot(ctx context.Context, a SaveSnapshot, v View, ownConnection bool) (*memberDownload, error) {
	from, err := s.giver(ctx, a, v)
	if err != nil {
		return nil, err
	}
	path := a.To
	if path == "" {
		if err := os.MkdirAll(s.snapshotsDir(), 0o700); err != nil {
			return nil, fmt.Errorf("save snapshot: %w", err)
		}
		removeAbandonedDownloads(s.snapshotsDir())
		if err := s.keepSnapshots(keptSnapshots - 1); err != nil { // afterwards it may be too late
			return nil, err
		}
		path = filepath.Join(s.snapshotsDir(), RunStamp(s.Now())+".db")
	}
	d := &memberDownload{from: v.LookOf(from.ID), cluster: v.ClusterID(), members: v.IDs()}
	dial := s.conn
	if ownConnection {
		dial = s.Dial
	}
	d.download, err = startDownload(ctx, path, d.from.DBSize, func(ctx context.Context, w io.Writer) error {
		c, err := dial(ctx, d.from.Endpoint)
		if err != nil {
			return err
		}
		if ownConnection {
			defer c.Close()
		}
		r, err := c.Snapshot(ctx)
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.Copy(w, r)
		d.ended = s.Now()
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("save snapshot from %s: %w", d.from.Endpoint, err)
	}
	return d, nil
}

// recordSnapshot writes what is known of a snapshot beside it.
func (s *Site) recordSnapshot(saved Saved, path string, elsewhere bool) (string, error) {
	b, err := json.MarshalIndent(saved, "", "  ")
	if err != nil {
		return "", fmt.Errorf("save snapshot: %w", err)
	}
	if err := os.WriteFile(path+".json", append(b, '\n'), 0o600); err != nil {
		return "", fmt.Errorf("save snapshot: %w", err)
	}
	if elsewhere {
		// The collection knows of it too: it is as good as one of its own.
		if err := os.MkdirAll(s.snapshotsDir(), 0o700); err == nil {
			name := RunStamp(s.Now()) + ".elsewhere.json"
			if abs, err := filepath.Abs(path); err == nil {
				saved.Path = abs
				if b, err := json.MarshalIndent(saved, "", "  "); err == nil {
					_ = os.WriteFile(filepath.Join(s.snapshotsDir(), name), b, 0o600) // a convenience
				}
			}
		}
	}
	if err := s.keepSnapshots(keptSnapshots); err != nil {
		return "", err
	}
	return fmt.Sprintf("revision %d, %d keys, %d bytes, sha256 %s", saved.Revision, saved.Keys, saved.Bytes, saved.SHA256[:12]), nil
}

// keptSnapshots is how many the admin host keeps of each cluster.
const keptSnapshots = 10

// keepSnapshots removes the old ones from the admin host's own collection.
func (s *Site) keepSnapshots(last int) error {
	for _, name := range s.oldSnapshots(last) {
		err := os.Remove(name)
		if jerr := os.Remove(name + ".json"); !errors.Is(jerr, fs.ErrNotExist) {
			err = errors.Join(err, jerr)
		}
		if err != nil {
			return fmt.Errorf("remove an old snapshot: %w", err)
		}
	}
	return nil
}

// oldSnapshots are all but the last of each cluster that a group of the inventory has,
// and all but the last of those that are no more; but not the one that is being
// restored.
func (s *Site) oldSnapshots(last int) []string {
	var old []string
	r, present := s.restoring(), s.rememberedIDs()
	count := map[uint64]int{} // by cluster; those that are no more are 0
	for _, name := range slices.Backward(inside(s.snapshotsDir(), "*.db")) {
		saved, _ := recordedBeside(name) // without a record it is of nobody
		if r != nil && !r.Done && saved.SHA256 == r.SHA256 {
			continue
		}
		of := saved.ClusterID
		if !slices.Contains(present, of) {
			of = 0
		}
		if count[of]++; count[of] > last {
			old = append(old, name)
		}
	}
	return old
}

// givers are the voters that may give a snapshot, the best first: followers, so that
// the leader is left to its work, then the leader. What one has that does not follow
// it may be old. None is on the hosts in not.
func (v View) givers(not ...string) []Member {
	leader, _ := v.Leader()
	rank := func(m Member) int {
		switch l := v.LookOf(m.ID); {
		case leader.ID == 0 || l.Leader != leader.ID:
			return 2
		case m.ID == leader.ID:
			return 1
		}
		return 0
	}
	all := slices.DeleteFunc(v.LivingVoters(), func(m Member) bool { return slices.Contains(not, v.HostOf(m)) })
	slices.SortStableFunc(all, func(a, b Member) int {
		if ra, rb := rank(a), rank(b); ra != rb || ra < 2 {
			return ra - rb
		}
		return cmp.Compare(v.LookOf(b.ID).Applied, v.LookOf(a.ID).Applied)
	})
	return all
}

// snapshotFrom gives the first of them.
func (v View) snapshotFrom(not ...string) (Member, error) {
	if all := v.givers(not...); len(all) > 0 {
		return all[0], nil
	}
	return Member{}, errors.New("no voter answers")
}

// giver picks the voter that gives a snapshot. One that is cut off from the others,
// or whose disk hangs, answers all the same, with what it had then: whoever can tell
// the member list with a quorum's word has all that was committed before. Where
// nobody can, there is no quorum, and it is the one that came furthest.
func (s *Site) giver(ctx context.Context, a SaveSnapshot, v View) (Member, error) {
	if a.Only {
		m, ok := v.At(a.From)
		if !ok || m.Learner || !v.Alive(m) {
			return Member{}, fmt.Errorf("save snapshot: the member on %s no longer answers", a.From)
		}
		return m, nil
	}
	all := v.givers(a.Not...)
	if len(all) == 0 {
		return Member{}, errors.New("no voter answers")
	}
	for _, m := range all {
		c, err := s.conn(ctx, v.LookOf(m.ID).Endpoint)
		if err == nil {
			_, err = within(ctx, s.Deadlines[Looking], func(ctx context.Context) (*pb.MemberListResponse, error) { return c.Members(ctx, true) })
		}
		if err == nil {
			return m, nil
		}
	}
	return slices.MaxFunc(all, func(a, b Member) int { return cmp.Compare(v.LookOf(a.ID).Applied, v.LookOf(b.ID).Applied) }), nil
}

// ErrSnapshot means that a file is not a valid snapshot.
var ErrSnapshot = errors.New("not a valid snapshot")

func (s *Site) snapshotsDir() string { return filepath.Join(s.State, "snapshots") }

// room is how many bytes there are for the next snapshot of the collection.
func (s *Site) room() int64 {
	if s.Free == nil {
		return 0
	}
	room := max(s.Free(s.snapshotsDir()), 1)
	for _, name := range s.oldSnapshots(keptSnapshots - 1) {
		if st, err := os.Stat(name); err == nil {
			room += st.Size()
		}
	}
	return room
}

// FreeBytes returns the free space on the filesystem that holds a path, or would hold it.
// It returns zero if that is unknown.
func FreeBytes(path string) int64 {
	var disk unix.Statfs_t
	for unix.Statfs(path, &disk) != nil {
		if path == filepath.Dir(path) {
			return 0
		}
		path = filepath.Dir(path)
	}
	return int64(disk.Bavail) * int64(disk.Bsize)
}

// newestSnapshot is the one that was proved last, of our own cluster where there is
// one: others may be saved from here at the same time. Its name does not tell: that
// is from when it was begun, and another cluster's may have been done before. What is
// from a time that is yet to come was dated by a clock that was wrong.
func (s *Site) newestSnapshot(own uint64) *Saved {
	var newest *Saved
	for _, name := range inside(s.snapshotsDir(), "*.json") {
		saved, _ := recordedBeside(strings.TrimSuffix(name, ".json"))
		if saved.Taken.IsZero() || saved.Taken.After(s.Now()) {
			continue
		}
		switch ours := saved.ClusterID == own; {
		case newest == nil, ours && newest.ClusterID != own, ours == (newest.ClusterID == own) && !saved.Taken.Before(newest.Taken):
			newest = &saved
		}
	}
	if newest == nil {
		return nil
	}
	if st, err := os.Stat(newest.Path); err != nil || st.Size() != newest.Bytes {
		return nil
	}
	return newest
}
