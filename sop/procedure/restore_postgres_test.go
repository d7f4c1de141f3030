package procedure_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// leaderKey sets Patroni's leader key of pg-test to the named instance.
func leaderKey(g *fake.Rig, name string) {
	require.NoError(g.T, g.Etcd().Put(&pb.PutRequest{Key: []byte("/pg/pg-test/leader"), Value: []byte(name)}))
}

// loseEtcdAfterSwitchover saves a snapshot that names the first instance, makes the second one
// the primary, and ends etcd's quorum.
func loseEtcdAfterSwitchover(g *fake.Rig) *fake.Postgres {
	pg := g.WithClients(3)
	leaderKey(g, "pg-test-1")
	g.LoseQuorum()
	pg.Leader = fake.PgHosts[1]
	require.Equal(g.T, fake.PgHosts[1:2], g.Bearers())
	return pg
}

// requireVIPFollows switches over to a host, and requires that the VIP follows.
func requireVIPFollows(g *fake.Rig, pg *fake.Postgres, to string) {
	g.T.Helper()
	require.Equal(g.T, []string{pg.Leader}, g.Bearers())
	pg.Leader = to
	require.Equal(g.T, []string{to}, g.Bearers())
}

func endingOf(p plan.Procedure, res engine.Result) string {
	return strings.Join(strings.Fields(output.Ending{Procedure: p, Result: res, Now: time.Now()}.Text()), " ")
}

// A rerun gives the remaining members the recorded keys, although it would choose others now. The
// fake rejects members whose keys differ.
func TestRestoreResumesWithTheRecordedKeys(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcdAfterSwitchover(g)
		backup, err := os.ReadFile(g.File())
		require.NoError(t, err)
		began := time.Now()
		g.KillAtNth(g.Restore(began), "send the snapshot", 2)
		g.Demote(pg)
		time.Sleep(time.Minute)
		g.Must(g.Restore(began))
		require.Equal(t, fake.PgHosts[1], pg.Leader)
		after, err := os.ReadFile(g.File())
		require.NoError(t, err)
		require.Equal(t, backup, after)
	})
}

// The last release recorded no seed, and its data does not pause Patroni. It is made again, under the
// same confirmation code.
func TestRestoreBeginsAgainWithoutItsSeed(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcdAfterSwitchover(g)
		began := time.Now()
		g.KillAtNth(g.Restore(began), "restore the data", 2)
		begun := *g.Examine().Admin.Restoring
		require.NoError(t, os.Remove(filepath.Join(g.Operator().Site.State, "seed.etcd.json")))
		time.Sleep(time.Minute)
		res := g.Must(g.Restore(began))
		require.NotEqual(t, begun.Token, res.View.Admin.Restoring.Token)
		require.Equal(t, begun.Code, res.Plan.Consent.Code)
		require.Equal(t, fake.PgHosts[1], pg.Leader)
	})
}

// A stopped vip-manager is left stopped, but the run does not call that safe.
func TestReloadReportsAVIPThatItCannotRepair(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		m := g.World.Machines[pg.Leader]
		m.StartVIP(time.Now()) // which drops the address
		m.VIP.On = false
		time.Sleep(time.Second)
		require.Empty(t, g.Bearers())
		require.Regexp(t, `(?s)NOT safe to walk away.*vip-manager\s+is\s+stopped\s+there`, g.Ending(rollout.ReloadConfig{VIPs: true}))
	})
}

// After a rebuild that left vip-manager running, the VIP stays on the former primary.
func TestReloadRepairsAMisplacedVIP(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		g.Lose(fake.Hosts[:3]...)
		time.Sleep(time.Minute)
		create := g.Create()
		create.Clean = new(true)
		g.KillAt(create, "restart vip-manager")
		time.Sleep(time.Minute)
		pg.Leader = fake.PgHosts[1]
		require.Equal(t, fake.PgHosts[:1], g.Bearers())
		require.Contains(t, endingOf(create, engine.Result{Plan: plan.Plan{NoCluster: true}, View: g.Examine()}), "NOT safe to walk away")

		g.Must(rollout.ReloadConfig{VIPs: true})
		requireVIPFollows(g, pg, fake.PgHosts[0])
		pl, _, err := g.Operator().Runner.Explain(context.Background(), rollout.ReloadConfig{VIPs: true})
		require.NoError(t, err)
		require.True(t, pl.Empty())
	})
}

func TestStatusOffersAnEmptyRebuild(t *testing.T) {
	testenv.Slow(t)
	for _, otherKey := range []bool{false, true} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.WithClients(3)
			leaderKey(g, "pg-test-1")
			if otherKey {
				require.NoError(t, g.Etcd().Put(&pb.PutRequest{Key: []byte("/app/setting"), Value: []byte("1")}))
			}
			g.Lose(fake.Hosts[:2]...)
			time.Sleep(time.Minute)
			all := report.Diagnose(g.Examine(), advice.Caller{Embedded: true})
			var choices []report.Choice
			for _, d := range all {
				choices = append(choices, d.Choices...)
			}
			if otherKey {
				require.NotContains(t, fmt.Sprint(choices), "createCluster")
				return
			}
			require.Len(t, choices, 2, "%+v", all)
			require.Contains(t, strings.Join(choices[0].Commands, "\n"), "restore")
			require.Contains(t, strings.Join(choices[1].Commands, "\n"), "createCluster -clean=true")
			require.Contains(t, choices[1].Loses, "users")
		})
	}
}

// The last edit of vip-manager's file is from a finished run, and its old list has a removed member.
func TestResumedRestoreKeepsTheEndpointsOfAnEarlierRun(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		g.Must(rollout.ReloadConfig{})
		leaderKey(g, "pg-test-1")
		g.LoseQuorum()
		primary := g.World.Machines[fake.PgHosts[0]]
		file := primary.Text(config.VIPManagerPath)
		primary.VIP.Dies = fake.ClientURLs(1)[0]
		p := g.Restore(time.Now())
		_, err := g.Operator().Do(p)
		require.ErrorContains(t, err, "vip-manager on "+primary.Name+" is failed")

		primary.VIP.Dies = ""
		res, err := g.Operator().Do(p)
		require.Equal(t, output.ExitFailed, output.ExitStatus(err, res.Changed))
		require.Regexp(t, "NOT safe to walk away.*vip-manager on "+primary.Name+" has failed", endingOf(p, res))
		require.Equal(t, file, primary.Text(config.VIPManagerPath))
	})
}
