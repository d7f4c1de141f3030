package procedure_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestSnapshot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		time.Sleep(time.Second)
		file := filepath.Join(g.Dir, "my.db")
		p := backup.Snapshot{File: file, Since: time.Now()}
		from := len(g.World.Sent)
		res := g.Must(p)
		require.Len(g.T, g.World.Sent, from, "a snapshot changes nothing, and takes no lock")
		require.False(g.T, res.Changed)
		saved, err := snapshotfile.VerifySnapshot(file)
		require.NoError(g.T, err)
		require.Equal(g.T, 3, saved.Keys)
		require.Equal(g.T, int64(4), saved.Revision)
		require.NotContains(g.T, res.View.Admin.Snapshot.From, fake.Hosts[0], "the leader is left to its work")
		info, err := os.Stat(file)
		require.NoError(g.T, err)
		require.Equal(g.T, os.FileMode(0o600), info.Mode().Perm())
		g.NothingToDo(p)
		g.Refusal(g.Operator(), backup.Snapshot{File: file, Since: time.Now(), Exists: true}, "no-overwriting")
	})
}

// A run treats the snapshot that it just saved as the newest, even if another snapshot's name
// sorts later. The other snapshot may have been dated by a fast clock. It may also come from a
// run on another cluster that started later and finished just before or after this one.
func TestSnapshotAmongOthers(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		early := g.Operator()
		early.Site.Now = func() time.Time { return time.Now().Add(8 * time.Hour) }
		_, err := early.Do(backup.Snapshot{File: g.File(), Since: early.Site.Now()})
		require.NoError(g.T, err, early.Transcript())
		for i, state := range []journal.State{journal.Recorded, journal.Answered} {
			op := g.Operator()
			op.On = func(r journal.Record) {
				if r.Title == "save a snapshot" && r.State == state {
					other, err := json.Marshal(view.Saved{Taken: r.Time.Add(time.Duration(i-1) * time.Millisecond), ClusterID: 1})
					require.NoError(g.T, err)
					require.NoError(g.T, os.WriteFile(filepath.Join(op.Site.StateDir().SnapshotsDir(), journal.RunStamp(r.Time.Add(time.Second))+".db.json"), other, 0o600))
				}
			}
			began := time.Now()
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[3+i]})
			require.NoError(g.T, err, op.Transcript())
			require.Less(g.T, time.Since(began), time.Minute)
			require.True(g.T, slices.ContainsFunc(op.Records, func(r journal.Record) bool { return r.Title == "save a snapshot" && r.State == journal.Done }), op.Transcript())
		}
	})
}

// Snapshots are retained per cluster, so many changes to one cluster do not delete the
// snapshots of another. Clusters that no longer exist share one limit.
func TestKeepSnapshots(t *testing.T) {
	s := (&observe.Site{State: t.TempDir(), Group: "a"}).Observer()
	require.NoError(t, os.MkdirAll(s.StateDir().SnapshotsDir(), 0o700))
	for group, id := range map[string]uint64{"a": 0xa, "b": 0xb} {
		require.NoError(t, os.WriteFile(filepath.Join(s.State, "cluster-id."+group), []byte(view.ID(id)+"\n"), 0o600))
	}
	for i, of := range []uint64{0xb, 0xc, 0xd, 0xe, 0xa, 0xa, 0xa, 0xa} {
		name := filepath.Join(s.StateDir().SnapshotsDir(), fmt.Sprintf("%d.db", i))
		beside, err := json.Marshal(view.Saved{ClusterID: of})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, nil, 0o600))
		require.NoError(t, os.WriteFile(name+".json", beside, 0o600))
	}
	require.NoError(t, perform.PruneSnapshots(s, 2))
	left, err := filepath.Glob(filepath.Join(s.StateDir().SnapshotsDir(), "*.db"))
	require.NoError(t, err)
	for i := range left {
		left[i] = filepath.Base(left[i])
	}
	require.Equal(t, []string{"0.db", "2.db", "3.db", "6.db", "7.db"}, left)
}

// A snapshot is not started if the admin host lacks space for it, because etcd may run on that
// host too. Snapshots that are due for deletion count as free space, and are deleted before
// the new one is saved.
func TestRoomForASnapshot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		kept := filepath.Join(g.Dir, ".etcdrill/snapshots")
		require.NoError(t, os.MkdirAll(kept, 0o700))
		size, _ := guard.EstimateCopy(g.Look())
		free := func(n int64) *fake.Operator {
			op := g.Operator()
			op.Site.Free = func(string) int64 { return n }
			return op
		}
		p := membership.AddMember{Host: fake.Hosts[3]}
		r := g.Refusal(free(size+guard.WALPreallocation-1), p, "snapshot-room")
		require.Contains(t, r.Found, "the admin host has")
		for i := range statedir.SnapshotsToKeep {
			require.NoError(t, os.WriteFile(filepath.Join(kept, fmt.Sprintf("1999010%dT000000.000Z.db", i)), []byte("old"), 0o600))
		}
		op := free(size + guard.WALPreallocation - 1)
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "snapshot" {
				require.Len(t, statedir.GlobIn(kept, "*.db"), statedir.SnapshotsToKeep-1)
			}
			return fake.Fault{}
		}
		_, err := op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.Len(t, statedir.GlobIn(kept, "*.db"), statedir.SnapshotsToKeep)
	})
}
