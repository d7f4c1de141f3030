package maintenance

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A full database is recovered in the required order. The alarm is not disarmed until its
// cause is gone, only compaction frees space inside the database, and only defragmentation
// returns that space to the filesystem. The test also covers leadership transfers.
func TestFullDatabase(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const quota = 64 << 20
	rig := labtest.Build(t, labtest.ThreeHosts+fmt.Sprintf("        etcd_quota_backend_bytes: %d\n", quota))
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("full"))

	labtest.Chain(t, "the leadership goes where it is sent", func(t *testing.T) {
		for _, to := range []string{h12, h10, h11} {
			res := labtest.MustRun(t, rig, maintenance.MoveLeadership{To: to})
			require.Equal(t, to, labtest.Leader(t, res.View))
		}
		g.Unchanged(t, maintenance.MoveLeadership{To: h11})
		res := labtest.MustRun(t, rig, maintenance.MoveLeadership{From: h11})
		require.NotEqual(t, h11, labtest.Leader(t, res.View))
		g.Refused(t, maintenance.MoveLeadership{To: h13}, "known-host")
	})
	labtest.Chain(t, "nothing to win, nothing to disarm", func(t *testing.T) {
		g.Known = nil
		g.Unchanged(t, maintenance.Defragment{Least: 1 << 20})
		g.Unchanged(t, maintenance.DisarmAlarm{})
		g.Refused(t, maintenance.Compact{Revision: 1 << 40}, "past-revision")
	})
	require.Greater(t, g.FillQuota(t, "/full"), 40)
	labtest.Eventually(t, "an alarm is raised", func() bool { return len(labtest.Observe(t, rig).Alarms()) > 0 })
	labtest.Chain(t, "the alarm stays while its cause does", func(t *testing.T) {
		r := g.Refused(t, maintenance.DisarmAlarm{}, "alarm-cause")
		require.Contains(t, r.Hint.String(), "compact", "which of its two ways goes first is for the share in use to say")
		report := maintenance.AlarmsOf(labtest.Observe(t, rig))
		require.NotEmpty(t, report.Alarms)
		require.Equal(t, "NOSPACE", report.Alarms[0].Kind)
		require.NotEmpty(t, report.Alarms[0].Cause)
		require.Equal(t, int64(quota), report.Databases[0].Quota)
	})
	labtest.Chain(t, "compact", func(t *testing.T) {
		p := maintenance.Compact{Revision: labtest.Observe(t, rig).Revision() - 2, Keep: 2}
		// A reader, such as a backup, keeps the freed pages in use. The member counts them again only when it
		// writes, and under NOSPACE it does not.
		g.Ask(t, []string{h11}, func(_ context.Context, c *clientv3.Client) {
			backup, err := c.SnapshotWithVersion(t.Context())
			require.NoError(t, err)
			defer backup.Snapshot.Close()
			res := labtest.MustRun(t, rig, p)
			require.Greater(t, res.View.LookAt(h11).DBUsed, int64(quota/2), "its own figure is out of date")
		})
		g.Known = nil
		g.Unchanged(t, p)
		labtest.Eventually(t, "what was compacted is not in use any more", func() bool {
			var used int64
			for _, d := range maintenance.AlarmsOf(labtest.Observe(t, rig)).Databases {
				used = max(used, d.Used)
			}
			return used < quota/4
		})
		g.Known = nil
		r := g.Refused(t, maintenance.DisarmAlarm{}, "alarm-cause")
		require.Contains(t, r.Hint.String(), "defrag", "the file is as large as it was")
		require.Contains(t, r.Hint.String(), "release the unused space")
	})
	labtest.Chain(t, "defragment", func(t *testing.T) {
		last := labtest.Leader(t, labtest.Observe(t, rig))
		res := labtest.MustRun(t, rig, maintenance.Defragment{Least: 16 << 20})
		require.Len(t, res.Plan.Stages, 3)
		require.NotEqual(t, last, labtest.Leader(t, res.View), "no leader is defragmented")
		for _, d := range maintenance.AlarmsOf(res.View).Databases {
			require.Less(t, d.Size, int64(quota/4), "%s", d.Host)
		}
		g.Known = nil
		g.Unchanged(t, maintenance.Defragment{Least: 16 << 20})
	})
	labtest.Chain(t, "disarm", func(t *testing.T) {
		res := labtest.MustRun(t, rig, maintenance.DisarmAlarm{})
		require.Empty(t, res.View.Alarms())
		g.Known = nil
		g.Unchanged(t, maintenance.DisarmAlarm{})
		g.Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
			_, err := c.Put(ctx, "/after", "x")
			require.NoError(t, err)
			r, err := c.Get(ctx, "/full")
			require.NoError(t, err)
			require.Len(t, r.Kvs, 1, "what was acknowledged last is there")
		})
		labtest.RequireConsistent(t, rig)
	})
}

// For a revision below the compact revision, etcd returns a hash only if a compaction stored
// it, and otherwise returns an error. A restart loses the stored hash. etcd never reads the
// whole database for such a request, which would block writes to a large database.
func TestHashIsKept(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"3.5.37", "3.6.18", "3.7.5"} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			rg := labtest.BuildSpec(t, labtest.WithEtcds(t, version))
			labtest.MustRun(t, rg, labtest.Create("hash"))
			to := labtest.On(rg).PutKeys(t, h10, "/kept", 20)
			hash := func(name string) error {
				trusted, err := rg.TLS()
				require.NoError(t, err)
				m, err := observe.DialMember(clientv3.Config{TLS: trusted, DialTimeout: 2 * time.Second}, rig.Endpoints(name)[0], rg.Lab.DialContext(embedded.Client))
				require.NoError(t, err)
				defer m.Close()
				_, err = m.HashKV(t.Context(), to-1)
				return err
			}
			labtest.MustRun(t, rg, maintenance.Compact{Revision: to})
			for _, h := range []string{h10, h11, h12} {
				labtest.Eventually(t, "it has the hash", func() bool { return hash(h) == nil })
			}
			labtest.Act(t, rg, h11, host.Systemctl{Verb: host.Restart, Unit: config.UnitName})
			labtest.Eventually(t, "it answers", func() bool { return labtest.Observe(t, rg).LookAt(h11).Answers() })
			require.ErrorIs(t, hash(h11), rpctypes.ErrCompacted, "it has lost it")
			require.NoError(t, hash(h10))
		})
	}
}

// A large database is copied to a new member only after the members' data has been compared.
// The comparison requires a compaction on each member.
func TestLargeDataIsCompared(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts, h13)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("large"))
	var revision int64
	for i := range 140 {
		g.Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
			r, err := c.Put(ctx, fmt.Sprintf("/large/%d", i), strings.Repeat("x", 1<<20))
			require.NoError(t, err)
			revision = r.Header.Revision
		})
	}
	p := membership.ReplaceMember{Old: h12, New: h13, Stamp: plan.Stamp(time.Now())}
	require.Contains(t, g.Refused(t, p, "data-compared").Hint.String(), "compact")
	labtest.MustRun(t, rig, maintenance.Compact{Revision: revision})
	require.Equal(t, []string{h10, h11, h13}, labtest.Voters(labtest.MustRun(t, rig, p).View))
	labtest.RequireConsistent(t, rig)
}

// A dead member is not skipped: no member is defragmented while one is down.
func TestDefragmentWithOneDown(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("down"))
	waste(t, g, 24)
	labtest.Crash(t, rig, h12)
	g.Refused(t, maintenance.Defragment{Least: 1 << 20}, "voters-answer")
	g.Refused(t, maintenance.MoveLeadership{To: h12}, "heir")
}

// waste leaves the given number of MiB unused in the database.
func waste(t *testing.T, g *labtest.Cluster, mebibytes int) {
	t.Helper()
	g.Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		var last int64
		for range mebibytes {
			r, err := c.Put(ctx, "/waste", strings.Repeat("x", 1<<20))
			require.NoError(t, err)
			last = r.Header.Revision
		}
		_, err := c.Put(ctx, "/waste", "small")
		require.NoError(t, err)
		_, err = c.Compact(ctx, last+1, clientv3.WithCompactPhysical())
		require.NoError(t, err)
	})
}

// Rotation replaces every certificate without restarting a member or closing an existing
// connection.
func TestRotateCertificates(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("rotate"))
	served := func() map[string]string {
		o := rig.Operator("look")
		defer o.Site.Close()
		v, err := o.Site.Observe(t.Context(), view.Scope{AllHosts: true, ServedCerts: true})
		require.NoError(t, err)
		all := map[string]string{}
		for _, m := range v.Members {
			all[v.HostOf(m)] = v.LookOf(m.ID).Served
		}
		return all
	}
	was, pids := served(), map[string]int{}
	for h := range was {
		require.NotEmpty(t, was[h])
		pids[h] = labtest.UnitOf(t, rig, h).PID
	}
	since := time.Now()
	g.Ask(t, []string{h11}, func(ctx context.Context, c *clientv3.Client) {
		watch := c.Watch(ctx, "/rotate")
		_, err := c.Put(ctx, "/rotate", "before")
		require.NoError(t, err)
		r := <-watch
		require.NoError(t, r.Err())
		labtest.MustRun(t, rig, rotation.RotateCerts{Since: since})
		_, err = c.Put(ctx, "/rotate", "after")
		require.NoError(t, err)
		r = <-watch
		require.NoError(t, r.Err())
		require.Equal(t, "after", string(r.Events[0].Kv.Value))
	})
	for h, now := range served() {
		require.NotEqual(t, was[h], now, "%s shows another certificate", h)
		require.Equal(t, pids[h], labtest.UnitOf(t, rig, h).PID, "etcd on %s was not restarted", h)
	}
	g.Unchanged(t, rotation.RotateCerts{Since: since})
	// Peers also accept the new certificates: a restart reopens all connections.
	labtest.MustRun(t, rig, maintenance.Restart{Since: time.Now()})
	labtest.RequireConsistent(t, rig)
}
