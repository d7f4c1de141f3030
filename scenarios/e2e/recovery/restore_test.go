package recovery

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/view"
)

// wipe deletes the data of a host, to simulate a lost disk.
func wipe(t *testing.T, rig *rig.Rig, name string) {
	t.Helper()
	require.NoError(t, rig.Lab.Host(name).Do(t.Context(), host.Delete{Path: config.DefaultDataDir}))
}

func TestRestore(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	hosts := []string{h10, h11, h12}
	rig := labtest.Build(t, labtest.ThreeHosts)
	g := labtest.On(rig)
	old := labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil)).View.ClusterID()
	file := filepath.Join(t.TempDir(), "s.db")
	kept := g.PutKeys(t, h10, "/kept", 20)
	labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now()})
	newest := g.PutKeys(t, h11, "/lost", 7)
	var id uint64

	labtest.Chain(t, "a quorum lives", func(t *testing.T) {
		r := g.Refused(t, labtest.Restore(t, file), "living-quorum")
		require.Contains(t, r.Found, fmt.Sprintf("at revision %d; the snapshot is at revision %d", newest, kept))
	})
	labtest.Chain(t, "two of three have lost their disks", func(t *testing.T) {
		for _, name := range []string{h10, h12} {
			labtest.Crash(t, rig, name)
			wipe(t, rig, name)
		}
		var asked plan.Consent
		_, err := labtest.Run(t, rig, labtest.Restore(t, file), labtest.WithoutConsent(&asked))
		require.ErrorIs(t, err, plan.ErrRefused)
		require.Equal(t, view.ID(old), asked.Code)
		require.Contains(t, fmt.Sprint(asked.Lines()), fmt.Sprintf("the writes of 7 revisions, %d to %d, are lost", kept+1, newest))

		res := labtest.MustRun(t, rig, labtest.Restore(t, file))
		id = res.View.ClusterID()
		require.NotEqual(t, old, id)
		require.Equal(t, hosts, labtest.Voters(res.View))
		labtest.RequireConsistent(t, rig)
		for _, name := range hosts {
			require.EqualValues(t, 20, g.CountKeys(t, name, "/kept"))
			require.Zero(t, g.CountKeys(t, name, "/lost"))
			l := res.View.LookAt(name)
			require.GreaterOrEqual(t, l.Revision, kept+view.Bump)
			f := labtest.Facts(t, rig, name)
			require.Equal(t, "enabled", f.Units[config.UnitName].Enabled)
		}
		d := labtest.Facts(t, rig, h11).Dirs[config.DefaultDataDir]
		require.NotEmpty(t, d.Aside)
		require.Greater(t, d.Aside[len(d.Aside)-1].Bytes, int64(64_000_000), "the old log is there still")
		left, err := filepath.Glob(filepath.Join(rig.Lab.Root(h11), config.DefaultDataDir, host.AsidePrefix+"*", "restore", "*"))
		require.NoError(t, err)
		require.Empty(t, left, "what was needed on the way is gone")
	})
	labtest.Chain(t, "who watches from an old revision is told", func(t *testing.T) {
		g.Ask(t, hosts, func(ctx context.Context, c *clientv3.Client) {
			r := <-c.Watch(ctx, "/kept/", clientv3.WithPrefix(), clientv3.WithRev(newest+1))
			require.True(t, r.Canceled)
			require.Equal(t, kept+view.Bump, r.CompactRevision)
		})
	})
	labtest.Chain(t, "again: nothing to do", func(t *testing.T) {
		g.Known = nil
		g.Unchanged(t, labtest.Restore(t, file))
	})
	labtest.Chain(t, "again, and meant", func(t *testing.T) {
		g.PutKeys(t, h10, "/later", 3)
		p := labtest.Restore(t, file)
		p.Again = true
		g.Refused(t, p, "living-quorum")
		p = labtest.Restore(t, file)
		p.Again = true
		res := labtest.MustRun(t, rig, p, labtest.Waiving("living-quorum"))
		require.NotEqual(t, id, res.View.ClusterID())
		labtest.RequireConsistent(t, rig)
		require.EqualValues(t, 20, g.CountKeys(t, h12, "/kept"))
		require.Zero(t, g.CountKeys(t, h12, "/later"))
	})
}

// A file that is not a valid snapshot of this cluster is refused, and nothing changes.
func TestRestoreRefusals(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil))
	dir := t.TempDir()
	file := filepath.Join(dir, "s.db")
	g.PutKeys(t, h10, "/kept", 20)
	labtest.MustRun(t, rig, backup.Snapshot{File: file, Since: time.Now()})
	sound, err := os.ReadFile(file)
	require.NoError(t, err)
	record, err := os.ReadFile(file + ".json")
	require.NoError(t, err)
	labtest.Crash(t, rig, h10)
	labtest.Crash(t, rig, h11)
	labtest.Eventually(t, "the third knows of no leader", func() bool {
		_, st, err := g.Status(t, h12)
		return err == nil && st != nil && st.Leader == 0
	})

	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		require.NoError(t, os.WriteFile(path, content, 0o600))
		return path
	}
	flipped := append([]byte{}, sound...)
	flipped[len(flipped)/2] ^= 1
	for name, c := range map[string]struct {
		file, found string
	}{
		"absent":           {filepath.Join(dir, "nothing.db"), "no such file"},
		"empty":            {write("empty.db", nil), "it is empty"},
		"truncated":        {write("truncated.db", sound[:len(sound)-4096]), "the checksum at its end is"},
		"without trailer":  {write("plain.db", sound[:len(sound)-32]), "it has no checksum"},
		"a flipped bit":    {write("flipped.db", flipped), "the checksum at its end is"},
		"another's record": {write("other.db", sound), ""},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "another's record" {
				write("other.db.json", []byte(`{"sha256": "00"}`))
				c.found = ".json records 00"
			}
			safeguard := "snapshot-sound"
			if name == "without trailer" { // it looks like a copied db file, which a waiver allows
				safeguard = "snapshot-checksum"
			}
			r := g.Refused(t, labtest.Restore(t, c.file), safeguard)
			require.Contains(t, r.Found, c.found)
		})
	}
	t.Run("of another cluster", func(t *testing.T) {
		p := labtest.Restore(t, file)
		write("foreign.db", sound)
		write("foreign.db.json", record)
		p = labtest.Restore(t, filepath.Join(dir, "foreign.db"))
		p.Snapshot.ClusterID = 0xbad
		r := g.Refused(t, p, "snapshot-cluster")
		require.Contains(t, r.Found, "belongs to cluster bad")
	})
	t.Run("a host without power", func(t *testing.T) {
		require.NoError(t, rig.Lab.Power(t.Context(), h12, false))
		g.Known = nil
		g.Refused(t, labtest.Restore(t, file), "unreachable")
	})
}
