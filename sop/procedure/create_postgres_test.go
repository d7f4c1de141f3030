package procedure_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

// loseEtcd starts n members and PostgreSQL, and then loses the data of all members. The primary is
// on the first host, and a leader race among equals would promote the second.
func loseEtcd(g *fake.Rig, n int) *fake.Postgres {
	pg := g.WithClients(n)
	g.Lose(fake.Hosts[:n]...)
	time.Sleep(time.Minute)
	return pg
}

func rebuild(g *fake.Rig) lifecycle.CreateCluster {
	p := g.Create()
	p.Clean = new(true)
	return p
}

func TestRebuildKeepsThePrimaryWhereverItIsKilled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Demote(loseEtcd(g, 3))
		clone := func(name string) *fake.Rig { return g.Clone(filepath.Join(fake.TempDir(t), name)) }
		whole := clone("whole")
		for _, n := range fake.SweepPoints(g, whole.Count(rebuild(whole))) {
			cut := clone(fmt.Sprint(n))
			_, at, err := cut.Operator().DieAt(n, rebuild(cut))
			require.NoError(t, err)
			for range 3 {
				time.Sleep(fake.LoopWait)
				cut.Bearers() // lets the Patronis run
			}
			cut.Must(cut.Rebuilding(func() lifecycle.CreateCluster { return rebuild(cut) })())
			pg := cut.World.Machines[fake.PgHosts[0]].Patroni.Pg
			require.Equal(t, fake.PgHosts[0], pg.Leader, "killed at %v", at)
			requireResumed(cut)
			requireVIPFollows(cut, pg, fake.PgHosts[1])
		}
	})
}

func TestRebuildCreatesTheUsersOfTheClients(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		g.GiveClientsLogin("shop")
		g.Lose(fake.Hosts[:3]...)
		time.Sleep(time.Minute)
		p := rebuild(g)
		p.Auth = true
		g.MustAs(g.AsRoot(), p)
		require.True(t, g.Etcd().Auth)
		require.True(t, g.Etcd().Users["shop"].Accepts("hush"))
		require.Equal(t, []string{"shop"}, g.Etcd().Users["shop"].Roles)
		requireResumed(g)
		requireVIPFollows(g, pg, fake.PgHosts[1])
	})
}

// Without a snapshot, only an instance has the configuration that the pause must keep.
func TestRebuildNeedsOneInstanceOfEachCluster(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		loseEtcd(g, 3)
		for _, h := range fake.PgHosts {
			g.World.Machines[h].PowerOff()
		}
		require.Contains(t, g.Refusal(g.Operator(), rebuild(g), "postgres-leader").Found, "cannot be paused")
	})
}

// Patroni logs in as root. One vip-manager loses its login after the plan is made, which only a real
// request shows.
func TestRebuildSparesARejectedVIPManager(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcd(g, 3)
		g.Demote(pg)
		for _, h := range fake.PgHosts {
			m := g.World.Machines[h]
			m.Replace(config.PatroniPath, "  password: 'hush'", "  username: root\n  password: '"+fake.Secret+"'")
			m.Replace(config.VIPManagerPath, `etcd-password: "hush"`, "etcd-user: root\netcd-password: '"+fake.Secret+"'")
		}
		primary := g.World.Machines[fake.PgHosts[0]]
		pid, p, op := primary.VIP.Pid, rebuild(g), g.AsRoot()
		p.Auth = true
		op.Runner.Point = func(pt engine.Point) {
			if pt.Title == "record the cluster ID" {
				primary.Replace(config.VIPManagerPath, "etcd-user: root", "etcd-user: gone")
			}
		}
		res, err := op.Do(p)
		require.ErrorAs(t, err, new(engine.PostgresError), op.Transcript())
		require.Equal(t, fake.PgHosts[0], pg.Leader)
		require.Equal(t, pid, primary.VIP.Pid)
		require.Equal(t, fake.PgHosts[:1], g.Bearers())
		require.Regexp(t, "NOT safe to walk away.*vip-manager on "+primary.Name+".*create its user.*reloadConfig -vips", endingOf(p, res))

		reload := rollout.ReloadConfig{VIPs: true}
		require.Contains(t, g.Refused(g.AsRoot(), reload, "client-reaches").Found, "authentication failed")
		require.Equal(t, pid, primary.VIP.Pid)
		primary.Replace(config.VIPManagerPath, "etcd-user: gone", "etcd-user: root")
		g.MustAs(g.AsRoot(), reload)
		requireVIPFollows(g, pg, fake.PgHosts[1])
	})
}
