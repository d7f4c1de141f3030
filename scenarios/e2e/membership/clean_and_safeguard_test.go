package membership

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// guarded is an inventory that protects its cluster with both etcd_clean and etcd_safeguard.
var guarded = strings.Replace(labtest.ThreeHosts, "etcd_cluster: etcd", "etcd_cluster: etcd\n        etcd_clean: false\n        etcd_safeguard: true", 1)

// tokens returns the distinct initial-cluster-token values in the hosts' configuration files.
func tokens(t *testing.T, rig *rig.Rig, names ...string) []string {
	t.Helper()
	var all []string
	for _, name := range names {
		if f := labtest.Facts(t, rig, name).Files[config.ConfPath]; f.Exists {
			c, err := config.ParseMember(f.Content)
			require.NoError(t, err)
			all = append(all, c.Token)
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// TestSafeguardTable covers the whole decision table of createCluster, destroyCluster and
// purgeCluster, with data directories that are mount points.
func TestSafeguardTable(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	hosts := []string{h10, h11, h12}
	rg := labtest.BuildSpec(t, rig.Spec{Inventory: []byte(guarded), Spares: []string{h13}, Mounts: []string{config.DefaultDataDir}})
	g := labtest.On(rg)
	var token string
	var id uint64
	yes, no := new(true), new(false)
	stamp := "20260101T000000Z"
	bothRefuse := func(t *testing.T) {
		t.Helper()
		for _, c := range []struct {
			clean, safeguard *bool
			by               string
		}{
			{nil, nil, "etcd_safeguard"},
			{yes, nil, "etcd_safeguard"},
			{no, yes, "etcd_safeguard"},
			{yes, yes, "etcd_safeguard"},
			{nil, no, "etcd_clean"},
			{no, no, "etcd_clean"},
		} {
			r := g.Refused(t, lifecycle.DestroyCluster{Clean: c.clean, Safeguard: c.safeguard, Stamp: stamp}, c.by)
			require.Contains(t, r.Hint.String(), "for one run")
		}
	}

	labtest.Chain(t, "create: etcd nowhere, cut off twice, gone on", func(t *testing.T) {
		g.Unchanged(t, lifecycle.DestroyCluster{Stamp: stamp}) // no host has etcd, so there is nothing to do
		g.Unchanged(t, lifecycle.PurgeCluster{})
		first := labtest.CreateWithNewToken(t, nil, nil)
		token = first.Token
		_, err := labtest.Run(t, rg, first, labtest.StoppedAt("start etcd"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		require.Equal(t, []string{token}, tokens(t, rg, hosts...))
		_, err = labtest.Run(t, rg, labtest.CreateWithNewToken(t, nil, nil), labtest.StoppedAt("set initial-cluster-state to existing"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		res := labtest.MustRun(t, rg, labtest.CreateWithNewToken(t, nil, nil))
		require.Nil(t, res.Plan.Consent, "nothing is lost")
		require.Equal(t, []string{token}, tokens(t, rg, hosts...), "it went on with what was begun")
		require.Equal(t, hosts, labtest.Voters(res.View))
		id = res.View.ClusterID()
		g.Known = nil
	})
	labtest.Chain(t, "create: healthy and as described", func(t *testing.T) {
		for _, p := range []lifecycle.CreateCluster{labtest.CreateWithNewToken(t, nil, nil), labtest.CreateWithNewToken(t, no, yes), labtest.CreateWithNewToken(t, nil, no)} {
			g.Unchanged(t, p)
		}
	})
	labtest.Chain(t, "create: healthy, and a rebuild is asked for", func(t *testing.T) {
		g.Refused(t, labtest.CreateWithNewToken(t, yes, nil), "etcd_safeguard")
		var asked plan.Consent
		r := g.Refused(t, labtest.CreateWithNewToken(t, yes, no), "consent", labtest.WithoutConsent(&asked))
		require.Contains(t, r.Found, "etcd", "a cluster's name is no consent")
		require.Equal(t, view.ID(id), asked.Code)
		shown := strings.Join(asked.Lines(), "\n")
		require.Contains(t, shown, rg.Inventory())
		require.Contains(t, shown, "https://"+h12+":2380")
		require.Contains(t, shown, "keys: ")
		g.Refused(t, labtest.CreateWithNewToken(t, yes, no), "consent", func(o *rig.Operator) { o.Runner.Agree = nil })
	})
	labtest.Chain(t, "destroy: protected", bothRefuse)
	labtest.Chain(t, "one member has crashed", func(t *testing.T) {
		g.Change(func() { labtest.Crash(t, rg, h12) })
		g.Refused(t, labtest.CreateWithNewToken(t, nil, nil), "etcd_safeguard")
		g.Refused(t, labtest.CreateWithNewToken(t, nil, no), "etcd_clean")
	})
	labtest.Chain(t, "all members have crashed", func(t *testing.T) {
		g.Change(func() { labtest.Crash(t, rg, h10); labtest.Crash(t, rg, h11) })
		r := g.Refused(t, labtest.CreateWithNewToken(t, nil, nil), "etcd_safeguard")
		for _, name := range hosts {
			require.Contains(t, r.Found, name, "its log is on disk")
		}
		g.Refused(t, labtest.CreateWithNewToken(t, yes, nil), "etcd_safeguard")
		g.Refused(t, labtest.CreateWithNewToken(t, nil, no), "etcd_clean")
		g.Refused(t, lifecycle.DestroyCluster{Stamp: stamp}, "etcd_safeguard")
		g.Refused(t, lifecycle.DestroyCluster{Safeguard: no, Stamp: stamp}, "etcd_clean")
		var asked plan.Consent
		g.Refused(t, labtest.CreateWithNewToken(t, yes, no), "consent", labtest.WithoutConsent(&asked))
		require.Equal(t, view.ID(id), asked.Code, "read from the logs")
	})
	labtest.Chain(t, "create: rebuilt after consent", func(t *testing.T) {
		res := labtest.MustRun(t, rg, labtest.CreateWithNewToken(t, yes, no))
		require.NotNil(t, res.Plan.Consent)
		require.NotEqual(t, id, res.View.ClusterID(), "another cluster")
		require.NotEqual(t, []string{token}, tokens(t, rg, hosts...), "another token")
		for _, name := range hosts {
			aside := labtest.Facts(t, rg, name).Dirs[config.DefaultDataDir].Aside
			require.Len(t, aside, 1)
			_, err := os.Stat(filepath.Join(rg.Lab.Root(name), aside[0].Path, "member", "wal"))
			require.NoError(t, err, "the data was kept, beneath the mount point")
		}
		token, id = tokens(t, rg, hosts...)[0], res.View.ClusterID()
		labtest.RequireConsistent(t, rg)
		g.Known = nil
	})
	labtest.Chain(t, "create: former data on a newcomer", func(t *testing.T) {
		aside := labtest.Facts(t, rg, h12).Dirs[config.DefaultDataDir].Aside[0].Path
		g.Change(func() {
			dir := filepath.Join(rg.Lab.Root(h13), config.DefaultDataDir)
			require.NoError(t, os.MkdirAll(dir, 0o700))
			require.NoError(t, os.CopyFS(dir, os.DirFS(filepath.Join(rg.Lab.Root(h12), aside))))
		})
		r := g.Refused(t, membership.AddMember{Host: h13}, "blank-host")
		require.Contains(t, r.Hint.String(), "purgeHost "+h13)
		require.NotContains(t, r.Found, view.ID(id))
		labtest.MustRun(t, rg, lifecycle.PurgeHost{Host: h13})
		g.Known = nil
	})
	labtest.Chain(t, "destroy: after consent", func(t *testing.T) {
		var asked plan.Consent
		p := lifecycle.DestroyCluster{Clean: yes, Safeguard: no, Stamp: plan.Stamp(time.Now().Add(time.Second))}
		g.Refused(t, p, "consent", labtest.WithoutConsent(&asked))
		require.Equal(t, view.ID(id), asked.Code)
		before := snapshots(t, rg)
		labtest.MustRun(t, rg, p)
		require.Greater(t, len(snapshots(t, rg)), len(before), "there was a quorum, so what was there was saved")
		for _, name := range hosts {
			f := labtest.Facts(t, rg, name)
			require.False(t, f.Units[config.UnitName].Runs())
			require.NotEqual(t, "enabled", f.Units[config.UnitName].Enabled)
			d := f.Dirs[config.DefaultDataDir]
			require.Empty(t, d.Entries)
			require.Len(t, d.Aside, 2)
		}
		g.Known = nil
		g.Unchanged(t, lifecycle.DestroyCluster{Stamp: stamp}) // no host has etcd, so there is nothing to do
	})
	labtest.Chain(t, "create: after a destroy", func(t *testing.T) {
		res := labtest.MustRun(t, rg, labtest.CreateWithNewToken(t, nil, nil))
		require.Nil(t, res.Plan.Consent)
		require.NotEqual(t, id, res.View.ClusterID())
		require.NotEqual(t, []string{token}, tokens(t, rg, hosts...))
		id = res.View.ClusterID()
		g.Known = nil
	})
	labtest.Chain(t, "purge: asks neither, but for consent", func(t *testing.T) {
		var asked plan.Consent
		g.Refused(t, lifecycle.PurgeCluster{}, "consent", labtest.WithoutConsent(&asked))
		require.Equal(t, "delete", asked.Verb)
		require.Equal(t, view.ID(id), asked.Code)
		labtest.MustRun(t, rg, lifecycle.PurgeCluster{})
		for _, name := range hosts {
			f := labtest.Facts(t, rg, name)
			require.False(t, f.Units[config.UnitName].Runs())
			for _, dir := range []string{config.DefaultDataDir, config.ConfDir} {
				require.Empty(t, f.Dirs[dir].Entries)
				require.Empty(t, f.Dirs[dir].Aside)
			}
			for path, file := range f.Files {
				require.False(t, file.Exists, path)
			}
		}
		g.Known = nil
		g.Unchanged(t, lifecycle.PurgeCluster{})
	})
}

func snapshots(t *testing.T, rig *rig.Rig) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(rig.State(), "snapshots", "*.db"))
	require.NoError(t, err)
	return all
}

// A host is powered off while the cluster is rebuilt. It comes back with its old member, which
// must not disturb the new cluster.
func TestOldMemberComesBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	g := labtest.On(rig)
	old := labtest.MustRun(t, rig, labtest.CreateWithNewToken(t, nil, nil)).View.ClusterID()
	g.Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		_, err := c.Put(ctx, "/old", "old")
		require.NoError(t, err)
	})
	g.Change(func() { require.NoError(t, rig.Lab.Power(t.Context(), h12, false)) })
	g.Refused(t, labtest.CreateWithNewToken(t, new(true), nil), "unreachable")

	without := labtest.CreateWithNewToken(t, new(true), nil)
	without.Waive = []string{"unreachable:" + h12}
	res := labtest.MustRun(t, rig, without, labtest.Waiving(without.Waive...))
	id := res.View.ClusterID()
	require.NotEqual(t, old, id)
	written := map[string]string{}
	g.Ask(t, []string{h10, h11}, func(ctx context.Context, c *clientv3.Client) {
		for _, k := range []string{"/new/a", "/new/b", "/new/c"} {
			_, err := c.Put(ctx, k, "before")
			require.NoError(t, err)
			written[k] = "before"
		}
	})
	require.NoError(t, rig.Lab.Power(t.Context(), h12, true))
	labtest.Eventually(t, "the old member runs", func() bool { return labtest.UnitOf(t, rig, h12).PID != 0 })
	g.Ask(t, []string{h10, h11}, func(ctx context.Context, c *clientv3.Client) {
		// Write long enough for the old member to start an election, if it could.
		for began := time.Now(); time.Since(began) < 4*time.Second; {
			_, err := c.Put(ctx, "/new/d", "after")
			require.NoError(t, err)
			require.NoError(t, wait.Sleep(ctx, 100*time.Millisecond))
		}
		written["/new/d"] = "after"
		r, err := c.Get(ctx, "/", clientv3.WithPrefix())
		require.NoError(t, err)
		got := map[string]string{}
		for _, kv := range r.Kvs {
			if !strings.HasPrefix(string(kv.Key), "/etcdrill/") {
				got[string(kv.Key)] = string(kv.Value)
			}
		}
		require.True(t, maps.Equal(written, got), "%v", got)
	})
	for _, l := range labtest.Observe(t, rig).Looks {
		switch l.Host {
		case h10, h11:
			require.True(t, l.Answers(), l.Problem)
			require.Equal(t, id, l.ClusterID)
		case h12:
			require.NotEqual(t, id, l.ClusterID, "it did not join")
		}
	}
}
