package procedure_test

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
)

// loseEtcd starts n members and PostgreSQL, and then loses the data of all members. The primary is
// on the first host, and a leader race among equals would promote the second.
func loseEtcd(g *fake.Rig, n int) *fake.Postgres {
	pg := g.WithClients(n)
	g.Lose(fake.Hosts[:n]...)
	time.Sleep(time.Minute)
	return pg
}

func rebuild(g *fake.Rig) procedure.CreateCluster {
	p := g.Create()
	p.Clean = new(true)
	return p
}

func hasStep(pl plan.Plan, id plan.StepID) bool {
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool { return s.ID == id })
}

// requireGateway requires that no member is configured without the HTTP gateway.
func requireGateway(g *fake.Rig, n int) {
	g.T.Helper()
	for _, h := range fake.Hosts[:n] {
		require.NotContains(g.T, strings.ToLower(g.Content(h, config.ConfPath)), "gateway", h)
	}
}

func TestRebuildKeepsThePrimary(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const kept = "/pg/pg-test/leader is set to the latest primary, pg-test-1"
	for name, c := range map[string]struct {
		since   func(g *fake.Rig, pg *fake.Postgres)
		says    string // empty if no key is written
		primary string
	}{
		"it runs":          {func(*fake.Rig, *fake.Postgres) {}, kept, fake.PgHosts[0]},
		"in failsafe mode": {func(_ *fake.Rig, pg *fake.Postgres) { pg.Failsafe = true }, "", fake.PgHosts[0]},
		"it was demoted":   {(*fake.Rig).Demote, kept, fake.PgHosts[0]},
		"it lacks data": {func(g *fake.Rig, pg *fake.Postgres) {
			g.Demote(pg)
			g.World.Machines[fake.PgHosts[0]].Patroni.Lacks = 10
		}, "/pg/pg-test/leader is left to Patroni, which elects the primary", fake.PgHosts[1]},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				pg := loseEtcd(g, 3)
				c.since(g, pg)
				p := rebuild(g)
				res := g.Must(p)
				require.Equal(t, c.says != "", hasStep(res.Plan, plan.StepWriteLeaderKeys))
				require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), c.says)
				require.Contains(t, endingOf(p, res), "Safe to walk away")
				require.Equal(t, c.primary, pg.Leader)
				requireGateway(g, 3)
				for _, h := range fake.PgHosts {
					requireVIPFollows(g, pg, h)
				}
				require.True(t, g.Must(g.Create()).Plan.Empty())
			})
		})
	}
}

func TestRebuildKeepsThePrimaryWhereverItIsKilled(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Demote(loseEtcd(g, 3))
		clone := func(name string) *fake.Rig { return g.Clone(filepath.Join(fake.TempDir(t), name)) }
		whole := clone("whole")
		for _, n := range fake.SweepPoints(g, whole.Count(rebuild(whole))) {
			cut, began := clone(fmt.Sprint(n)), time.Now()
			_, at, err := cut.Operator().DieAt(n, rebuild(cut))
			require.NoError(t, err)
			for range 2 * plan.LeaderKeyTTL / fake.LoopWait { // a key that was written expires
				time.Sleep(fake.LoopWait)
				cut.Bearers() // lets the Patronis run
			}
			again := rebuild(cut)
			again.Since = began
			cut.Must(again)
			pg := cut.World.Machines[fake.PgHosts[0]].Patroni.Pg
			require.Equal(t, fake.PgHosts[0], pg.Leader, "killed at %v", at)
			requireGateway(cut, 3)
			requireVIPFollows(cut, pg, fake.PgHosts[1])
		}
	})
}

// Somebody promotes another instance by hand, after the key was written for the old primary.
func TestRebuildAfterThePrimaryHasChanged(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, failsafe := range []bool{false, true} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			pg := loseEtcd(g, 3)
			g.Demote(pg)
			op := g.Operator()
			op.Runner.Point = func(pt engine.Point) {
				if pt.Title == "write the leader keys" {
					pg.Leader, pg.Failsafe = fake.PgHosts[1], failsafe
				}
			}
			require.Contains(t, g.Refused(op, rebuild(g), "postgres-leader").Found, "no longer the latest primary")
			for _, h := range fake.Hosts[:3] {
				require.Nil(t, g.World.Machines[h].Proc, "no member serves the old key")
			}
			g.Must(g.Create())
			require.Equal(t, fake.PgHosts[1], pg.Leader)
		})
	}
}

// Without a primary, an instance that cannot be asked may have the newest data.
func TestRebuildWithAnUnknownPrimary(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Demote(loseEtcd(g, 3))
		g.World.Machines[fake.PgHosts[0]].Patroni.On = false
		require.Equal(t, fake.PgHosts[0], g.Refusal(g.Operator(), rebuild(g), "postgres-leader").Host)
		op := g.Operator()
		op.Runner.Waive = []string{"postgres-leader:" + fake.PgHosts[0]}
		g.MustAs(op, rebuild(g))
	})
}

func TestRecoveryStopsIfThePrimaryChangesAfterConsent(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, recovery := range []func(*fake.Rig) plan.Procedure{
		func(g *fake.Rig) plan.Procedure { return g.Restore(time.Now()) },
		func(g *fake.Rig) plan.Procedure { return rebuild(g) },
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			pg := loseEtcdAfterSwitchover(g)
			op := g.Operator()
			op.Runner.Agree = func(c plan.Consent) error {
				require.Contains(t, strings.Join(c.Shown, "\n"), "/pg/pg-test/leader is set to the latest primary, pg-test-2")
				pg.Leader = fake.PgHosts[0]
				return nil
			}
			res, err := op.Do(recovery(g))
			require.ErrorIs(t, err, engine.ErrPlanChanged)
			require.ErrorContains(t, err, "pg-test-1")
			require.False(t, res.Changed)
			g.Must(recovery(g))
			require.Equal(t, fake.PgHosts[0], pg.Leader)
		})
	}
}

// The primary does not return, so vip-manager is left alone, and the ending says so.
func TestRebuildWithALeaderlessCluster(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcd(g, 3)
		g.Demote(pg)
		pg.Stuck = true
		vip := g.World.Machines[fake.PgHosts[0]].VIP
		pid := vip.Pid
		for _, p := range []procedure.CreateCluster{rebuild(g), g.Create()} {
			require.Regexp(t, "NOT safe to walk away.*does not have a single primary.*reloadConfig -vips", endingOf(p, g.Must(p)))
			require.Equal(t, pid, vip.Pid)
		}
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
		require.NoError(t, err, op.Transcript())
		require.Equal(t, fake.PgHosts[0], pg.Leader)
		require.Equal(t, pid, primary.VIP.Pid)
		require.Equal(t, fake.PgHosts[:1], g.Bearers())
		require.Regexp(t, "NOT safe to walk away.*vip-manager on "+primary.Name+".*create its user.*reloadConfig -vips", endingOf(p, res))

		reload := procedure.ReloadConfig{VIPs: true}
		require.Contains(t, g.Refused(g.AsRoot(), reload, "client-reaches").Found, "authentication failed")
		require.Equal(t, pid, primary.VIP.Pid)
		primary.Replace(config.VIPManagerPath, "etcd-user: gone", "etcd-user: root")
		g.MustAs(g.AsRoot(), reload)
		requireVIPFollows(g, pg, fake.PgHosts[1])
	})
}

// The first plan is made while the demoted primary does not answer. It must not be the one that runs.
func TestRebuildWaitsForTheDemotedPrimary(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcd(g, 3)
		g.Demote(pg)
		patroni := g.World.Machines[fake.PgHosts[0]].Patroni
		patroni.Silent = true
		time.AfterFunc(10*time.Second, func() {
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			patroni.Silent = false
		})
		op := g.Operator()
		g.MustAs(op, rebuild(g))
		require.Contains(t, strings.Join(op.Consent[0].Shown, "\n"), "is set to the latest primary, pg-test-1")
		require.Equal(t, fake.PgHosts[0], pg.Leader)
	})
}
