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

	"github.com/etcdrill/etcdrill/sop/internal/datadir"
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
		if a.Only && !a.chosen && errors.Is(err, ErrSnapshot) {
			err = donorError{a.From, err}
		}
		return "", fmt.Errorf("save snapshot from %s: %w", d.from.Endpoint, err)
	}
	saved.From, saved.ClusterID, saved.Members, saved.Version = d.from.Endpoint, d.cluster, d.members, d.from.Version
	saved.Survivor, saved.Behind, saved.Taken = a.Only, a.Only && v.outrun(a.From), d.ended.UTC()
	if a.chosen { // it need not be the data of the cluster
		saved.Survivor, saved.Members = false, nil
	}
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
		if err := s.keepSnapshots(keptSnapshots - 1); err != nil { // first, because the disk may be full afterwards
			return nil, err
		}
		path = filepath.Join(s.snapshotsDir(), RunStamp(s.Now())+".db")
	}
	d := &memberDownload{from: from, cluster: from.ClusterID, members: v.IDs()}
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
		// Record it in the snapshots directory too, so that it counts like one that is stored
		// there.
		if err := os.MkdirAll(s.snapshotsDir(), 0o700); err == nil {
			name := RunStamp(s.Now()) + ".elsewhere.json"
			if abs, err := filepath.Abs(path); err == nil {
				saved.Path = abs
				if b, err := json.MarshalIndent(saved, "", "  "); err == nil {
					_ = os.WriteFile(filepath.Join(s.snapshotsDir(), name), b, 0o600) // best effort
				}
			}
		}
	}
	if err := s.keepSnapshots(keptSnapshots); err != nil {
		return "", err
	}
	return fmt.Sprintf("revision %d, %d keys, %d bytes, sha256 %s", saved.Revision, saved.Keys, saved.Bytes, saved.SHA256[:12]), nil
}

// keptSnapshots is how many snapshots the admin host keeps for each cluster.
const keptSnapshots = 10

// keepSnapshots removes old snapshots from the admin host's snapshots directory.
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

// oldSnapshots returns the snapshots to remove. It keeps the newest last snapshots of each
// cluster that is recorded for an inventory group, and as many for all former clusters
// together. It never returns the snapshot that is being restored.
func (s *Site) oldSnapshots(last int) []string {
	var old []string
	r, present := s.restoring(), s.rememberedIDs()
	count := map[uint64]int{} // by cluster ID; former clusters count under 0
	for _, name := range slices.Backward(inside(s.snapshotsDir(), "*.db")) {
		saved, _ := recordedBeside(name) // without a record it belongs to no cluster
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

// givers returns the voters that can provide a snapshot, best first. Followers come first, to
// avoid load on the leader, then the leader. Voters that do not follow the leader come last,
// because their data may be stale. After them come those that a CORRUPT alarm names. Hosts in not,
// and members that disagree with the majority, are excluded.
func (v View) givers(not ...string) []Member {
	leader, _ := v.Leader()
	rank := func(m Member) int {
		switch l := v.LookOf(m.ID); {
		case slices.Contains(v.raised(), Alarm{m.ID, "CORRUPT"}):
			return 3
		case leader.ID == 0 || l.Leader != leader.ID:
			return 2
		case m.ID == leader.ID:
			return 1
		}
		return 0
	}
	all := slices.DeleteFunc(v.LivingVoters(), func(m Member) bool { return slices.Contains(not, v.HostOf(m)) || distrusted(v, v.HostOf(m)) })
	slices.SortStableFunc(all, func(a, b Member) int {
		if ra, rb := rank(a), rank(b); ra != rb || ra < 2 {
			return ra - rb
		}
		return cmp.Compare(v.LookOf(b.ID).Applied, v.LookOf(a.ID).Applied)
	})
	return all
}

// snapshotFrom returns the first of givers.
func (v View) snapshotFrom(not ...string) (Member, error) {
	if all := v.givers(not...); len(all) > 0 {
		return all[0], nil
	}
	return Member{}, errors.New("no voter answers")
}

// giver picks the voter that provides a snapshot. A voter that is partitioned, or whose disk
// has stalled, still responds, but with stale data. A voter that serves a linearizable member
// list has everything that was committed before. If no voter does, there is no quorum, and
// giver picks the most advanced one.
func (s *Site) giver(ctx context.Context, a SaveSnapshot, v View) (Look, error) {
	if a.Only {
		l := answerOn(v, a.From)
		if !l.Answers() || !a.chosen && !v.serves(a.From) {
			return Look{}, fmt.Errorf("save snapshot: the member on %s no longer answers", a.From)
		}
		return l, nil
	}
	all := v.givers(a.Not...)
	if len(all) == 0 {
		return Look{}, errors.New("no voter answers")
	}
	for _, m := range all {
		c, err := s.conn(ctx, v.LookOf(m.ID).Endpoint)
		if err == nil {
			_, err = within(ctx, s.Deadlines[Looking], func(ctx context.Context) (*pb.MemberListResponse, error) { return c.Members(ctx, true) })
		}
		if err == nil {
			return v.LookOf(m.ID), nil
		}
	}
	return v.LookOf(slices.MaxFunc(all, func(a, b Member) int { return cmp.Compare(v.LookOf(a.ID).Applied, v.LookOf(b.ID).Applied) }).ID), nil
}

// ErrSnapshot means that a file is not a valid snapshot.
var ErrSnapshot = datadir.ErrSnapshot

func (s *Site) snapshotsDir() string { return filepath.Join(s.State, "snapshots") }

// room returns the bytes available for the next snapshot in the snapshots directory.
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

// newestSnapshot returns the most recently verified snapshot. It prefers those of cluster own,
// because other clusters may be backed up from this admin host at the same time. File names do
// not give the order: a name has the start time, and another cluster's snapshot may have
// finished earlier. A snapshot with a future date was dated by a wrong clock, and is ignored.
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
