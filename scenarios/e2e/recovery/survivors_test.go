package recovery

import (
	"bytes"
	"encoding/binary"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// five returns the inventory three with two more hosts.
func five() string {
	const last = "        10.10.10.12: { etcd_seq: 3 }\n"
	return strings.Replace(labtest.ThreeHosts, last, last+"        10.10.10.13: { etcd_seq: 4 }\n        10.10.10.14: { etcd_seq: 5 }\n", 1)
}

// lazy makes the member on a host commit its backend only when it must, so that the backend on
// disk falls far behind the WAL.
func lazy(t *testing.T, rig *rig.Rig, name string) {
	t.Helper()
	f := labtest.Facts(t, rig, name).Files[config.ConfPath]
	content := append(bytes.Clone(f.Content), "backend-batch-interval: 3600000000000\n"...)
	labtest.Act(t, rig, name, host.WriteFile{Path: config.ConfPath, Content: content, Owner: f.Owner, Group: f.Group, Mode: f.Mode},
		host.Systemctl{Verb: host.Restart, Unit: config.UnitName})
}

// leads waits until all members respond, and makes the member on the named host the leader.
func leads(t *testing.T, rig *rig.Rig, name string) {
	t.Helper()
	labtest.Eventually(t, "all answer, and "+name+" leads", func() bool {
		v := labtest.Observe(t, rig)
		l, ok := v.Leader()
		if v.Votes().Dead > 0 || !ok {
			return false
		}
		if v.HostOf(l) != name {
			_, _ = labtest.Run(t, rig, maintenance.MoveLeadership{To: name}) // the next poll checks the result
			return false
		}
		return true
	})
}

// onDisk returns the newest revision in a member's backend file. The member must be stopped or
// nearly idle, because the pages of a commit are only intact until the second commit after it.
func onDisk(t *testing.T, rig *rig.Rig, name string) (revision int64) {
	t.Helper()
	content, err := os.ReadFile(filepath.Join(rig.Lab.Root(name), config.DefaultDataDir, "member/snap/db"))
	require.NoError(t, err)
	copied := filepath.Join(t.TempDir(), "db")
	require.NoError(t, os.WriteFile(copied, content, 0o600))
	db, err := bbolt.Open(copied, 0o600, &bbolt.Options{ReadOnly: true})
	require.NoError(t, err)
	defer db.Close()
	require.NoError(t, db.View(func(tx *bbolt.Tx) error {
		if k, _ := tx.Bucket([]byte("key")).Cursor().Last(); len(k) >= 8 {
			revision = int64(binary.BigEndian.Uint64(k))
		}
		return nil
	}))
	return revision
}

// touch sets the modification time of all of a member's files to just after now.
func touch(t *testing.T, rig *rig.Rig, name string) {
	t.Helper()
	at := time.Now().Add(time.Second)
	require.NoError(t, filepath.Walk(filepath.Join(rig.Lab.Root(name), config.DefaultDataDir), func(path string, _ os.FileInfo, err error) error {
		if err == nil {
			err = os.Chtimes(path, at, at)
		}
		return err
	}))
}

// The quorum is permanently lost and there is no snapshot. Two stopped members survive. One of
// them was behind, but has the newer backend on disk and the newer file times. Every
// acknowledged write is in the other member's WAL, and is restored.
func TestRestoreFromSurvivors(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, version := range []string{"", "3.6.18", "3.5.37"} {
		t.Run("etcd "+version, func(t *testing.T) {
			t.Parallel()
			spec := labtest.WithEtcds(t, version)
			spec.Inventory = []byte(five())
			rig := labtest.BuildSpec(t, spec)
			g := labtest.On(rig)
			labtest.MustRun(t, rig, labtest.Create("survivors"))
			leads(t, rig, h10) // so that no write goes to a member that is stopped first
			g.PutKeys(t, h10, "/early", 20)
			lazy(t, rig, h13)
			leads(t, rig, h10)
			early := g.PutKeys(t, h10, "/then", 10)
			labtest.Eventually(t, "all have applied it", func() bool {
				v := labtest.Observe(t, rig)
				for _, m := range v.Members {
					if v.LookOf(m.ID).Revision < early {
						return false
					}
				}
				return true
			})
			labtest.Eventually(t, "who is to be left has written it out", func() bool { return onDisk(t, rig, h14) == early })
			labtest.Crash(t, rig, h14)
			labtest.Crash(t, rig, h12)
			late := g.PutKeys(t, h10, "/late", 30) // with three of five voters, each write is in h13's WAL
			for _, name := range []string{h13, h10, h11} {
				labtest.Crash(t, rig, name)
			}
			for _, name := range []string{h10, h11, h12} {
				wipe(t, rig, name)
			}
			touch(t, rig, h14)
			require.Less(t, onDisk(t, rig, h13), onDisk(t, rig, h14), "by its backend it would be the other")
			require.Equal(t, early, onDisk(t, rig, h14))

			file := filepath.Join(t.TempDir(), "left.db")
			p := backup.Snapshot{File: file, Since: time.Now()}
			labtest.RefusedBy(t, rig, p, "voters-answer")
			p.Survivors = true
			labtest.RefusedBy(t, rig, p, "survivors")
			before := g.ReadState(t)
			res := labtest.MustRun(t, rig, p, labtest.Waiving("survivors:"+h10, "survivors:"+h11, "survivors:"+h12))
			require.Contains(t, res.Plan.WarningTexts()[0], h13+" is the source of the snapshot: its log ends at term")
			for _, line := range g.ReadState(t).Diff(before) {
				require.NotContains(t, line, config.DefaultDataDir+"/member", "what is left of the cluster was only read")
			}
			saved, err := snapshotfile.ReadSnapshot(file)
			require.NoError(t, err)
			require.EqualValues(t, late, saved.Revision)

			res = labtest.MustRun(t, rig, labtest.Restore(t, file), labtest.Waiving("same-settings")) // lazy changed one member's settings
			require.Equal(t, []string{h10, h11, h12, h13, h14}, labtest.Voters(res.View))
			labtest.RequireConsistent(t, rig)
			for _, name := range []string{h10, h14} {
				require.EqualValues(t, 20, g.CountKeys(t, name, "/early"))
				require.EqualValues(t, 10, g.CountKeys(t, name, "/then"))
				require.EqualValues(t, 30, g.CountKeys(t, name, "/late"))
			}
		})
	}
}

// A single-member cluster is growing, and its disk fails before the new member is promoted.
// Only the learner's data is left, and etcd cannot force a new cluster from a learner.
func TestRestoreFromALearner(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, version := range []string{"", "3.6.18", "3.5.37"} {
		t.Run("etcd "+version, func(t *testing.T) {
			t.Parallel()
			spec := labtest.WithEtcds(t, version)
			spec.Inventory, spec.Spares = []byte(labtest.OneHost), []string{h11}
			rig := labtest.BuildSpec(t, spec)
			g := labtest.On(rig)
			labtest.MustRun(t, rig, labtest.Create("learner"))
			g.PutKeys(t, h10, "/early", 20)
			_, err := labtest.Run(t, rig, membership.AddMember{Host: h11}, labtest.StoppedAt("promote to voter"))
			require.ErrorIs(t, err, plan.ErrInterrupted)
			late := g.PutKeys(t, h10, "/late", 30)
			labtest.Eventually(t, "the learner has applied it", func() bool { return labtest.Observe(t, rig).LookAt(h11).Revision >= late })
			labtest.Crash(t, rig, h10)
			labtest.Crash(t, rig, h11)
			wipe(t, rig, h10)
			file := filepath.Join(t.TempDir(), "left.db")
			labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now(), Survivors: true}, labtest.Waiving("survivors:"+h10))
			res := labtest.MustRun(t, rig, labtest.Restore(t, file))
			require.Equal(t, []string{h10, h11}, labtest.Voters(res.View))
			require.EqualValues(t, 20, g.CountKeys(t, h10, "/early"))
			require.EqualValues(t, 30, g.CountKeys(t, h10, "/late"))
		})
	}
}

// Our WAL reader gives the same result as etcd's on a real WAL that contains elections. It
// also does so when the WAL is truncated at various offsets, as by a crash.
func TestLogsAsEtcdReadsThem(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("logs"))
	for range 2 {
		g.PutKeys(t, h10, "/keys", 40)
		leader, _ := labtest.Observe(t, rig).Leader()
		labtest.MustRun(t, rig, maintenance.MoveLeadership{From: labtest.Observe(t, rig).HostOf(leader)})
	}
	labtest.Crash(t, rig, h11)
	v := look(t, rig, view.Scope{AllHosts: true, RaftLogs: true})
	hv, _ := v.Host(h11)
	require.Empty(t, hv.LogProblem)
	state, entries := readWAL(t, filepath.Join(rig.Lab.Root(h11), config.DefaultDataDir, "member/wal"))
	last := entries[len(entries)-1]
	require.Equal(t, view.Position{Term: last.GetTerm(), Index: last.GetIndex()}, hv.Log.Last)
	require.Equal(t, state.GetTerm(), hv.Log.Term)
	require.Equal(t, state.GetVote(), hv.Log.Vote)
	require.Equal(t, state.GetCommit(), hv.Log.Commit)

	at := filepath.Join(rig.Lab.Root(h11), config.DefaultDataDir, "member/wal", "0000000000000000-0000000000000000.wal")
	content, err := os.ReadFile(at)
	require.NoError(t, err)
	end := len(bytes.TrimRight(content, "\x00"))
	damaged := 0
	for _, n := range []int{end, end - 1, end - 9, end - 40, end - 300, end - 1000, end - end%512, end - end%512 - 512} {
		require.NoError(t, os.WriteFile(at, append(bytes.Clone(content[:n]), make([]byte, 4096)...), 0o600))
		hv, _ := look(t, rig, view.Scope{AllHosts: true, RaftLogs: true}).Host(h11)
		state, entries, err := tryWAL(filepath.Dir(at))
		if err != nil { // part of a sector is missing, which a crash cannot cause
			require.Contains(t, hv.LogProblem, "checksum is wrong", "%v", err)
			damaged++
			continue
		}
		require.NotNil(t, hv.Log, hv.LogProblem)
		require.Equal(t, entries[len(entries)-1].GetIndex(), hv.Log.Last.Index, "cut off %d bytes before its end", end-n)
		require.Equal(t, state.GetCommit(), hv.Log.Commit)
	}
	require.NotZero(t, damaged)
	require.Less(t, damaged, 7)
}

func look(t *testing.T, rig *rig.Rig, scope view.Scope) view.View {
	t.Helper()
	o := rig.Operator("look")
	defer o.Site.Close()
	v, err := o.Site.Observe(t.Context(), scope)
	require.NoError(t, err)
	return v
}

// readWAL reads a WAL with etcd's own reader.
func readWAL(t *testing.T, dir string) (*raftpb.HardState, []*raftpb.Entry) {
	t.Helper()
	state, entries, err := tryWAL(dir)
	require.NoError(t, err)
	return state, entries
}

func tryWAL(dir string) (*raftpb.HardState, []*raftpb.Entry, error) {
	w, err := wal.OpenForRead(zap.NewNop(), dir, &walpb.Snapshot{Index: new(uint64(0)), Term: new(uint64(0))})
	if err != nil {
		return nil, nil, err
	}
	defer w.Close()
	_, state, entries, err := w.ReadAll()
	return state, entries, err
}
