package procedure_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

// onOtherHost runs a test in which the only host of etcd is lost, and the inventory has a new one.
func onOtherHost(t *testing.T, name string, test func(g *fake.Rig, pg *fake.Postgres)) {
	t.Run(name, func(t *testing.T) {
		t.Parallel()
		fake.InFakeTime(t, 1, func(g *fake.Rig) {
			pg := g.WithClients(1)
			pg.Failsafe = true
			leaderKey(g, "pg-test-1")
			g.Must(g.Snapshot())
			g.World.Machines[fake.Hosts[0]].PowerOff()
			g.Write(strings.Replace(g.Read(), fake.Hosts[0]+": { etcd_seq: 1", fake.Hosts[3]+": { etcd_seq: 4", 1))
			time.Sleep(2 * time.Minute)
			test(g, pg)
		})
	})
}

func withoutOldHost(g *fake.Rig) *fake.Operator {
	op := g.Operator()
	op.Runner.Waive = []string{safeguard.OnHost(safeguard.Unfenced, fake.Hosts[0])}
	return op
}

func requireClientsMoved(g *fake.Rig) {
	g.T.Helper()
	requireResumed(g)
	require.Equal(g.T, fake.PgHosts[:1], g.Bearers())
	for _, h := range fake.PgHosts {
		m := g.World.Machines[h]
		require.Equal(g.T, fake.PgHosts[0], m.Patroni.Pg.Leader)
		require.Contains(g.T, m.Patroni.Read, fake.Hosts[3]+":2379")
		require.Equal(g.T, fake.ClientURLs(4), m.VIP.List)
	}
}

func TestRestoreOntoOtherHosts(t *testing.T) {
	testenv.Slow(t)
	onOtherHost(t, "a running primary needs consent", func(g *fake.Rig, _ *fake.Postgres) {
		pl, v, err := withoutOldHost(g).Runner.Explain(g.T.Context(), g.Restore(time.Now()))
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(pl.Consent.Lines(), " "), "restarts its primary")
		require.Contains(g.T, pl.Consent.Lines(), "writes to PostgreSQL stop: pg-test-1 on "+fake.PgHosts[0])
		require.Contains(g.T, oneLine(pl.Summary(v)), "edit "+config.PatroniPath)
		require.Equal(g.T, fake.PgHosts, hostsWithStep(pl, plan.StepRestartPatroni), "the primary comes first")
		g.MustAs(withoutOldHost(g), g.Restore(time.Now()))
		requireClientsMoved(g)
	})
	onOtherHost(t, "a demoted one does not", func(g *fake.Rig, pg *fake.Postgres) {
		g.Demote(pg)
		require.Nil(g.T, g.MustAs(withoutOldHost(g), g.Restore(time.Now())).Plan.Consent)
		requireClientsMoved(g)
	})
	onOtherHost(t, "with a doubt, the primary keeps running", func(g *fake.Rig, pg *fake.Postgres) {
		g.World.Machines[fake.PgHosts[1]].Patroni.OtherRecords = true
		restore := g.Restore(time.Now())
		result, err := withoutOldHost(g).Do(restore)
		require.ErrorContains(g.T, err, safeguard.PostgresLeader)
		ending := output.Ending{Procedure: restore, Err: err, Result: result, Waive: []string{safeguard.Unfenced}}.Text()
		require.Regexp(g.T, `(?s)choice 1: .*run +etcdrill restore .*-waive=`, ending)
		require.NotContains(g.T, ending, "createCluster", "that would leave the restore unfinished")
		require.Equal(g.T, fake.PgHosts[0], pg.Leader)
		require.Zero(g.T, g.World.Machines[fake.PgHosts[1]].Patroni.Restarts)
	})
	onOtherHost(t, "it waits for a Patroni that has yet to notice the loss", func(g *fake.Rig, pg *fake.Postgres) {
		g.World.Machines[fake.PgHosts[1]].Patroni.Seen = time.Now()
		g.MustAs(withoutOldHost(g), g.Restore(time.Now()))
		requireClientsMoved(g)
	})
	onOtherHost(t, "only a new restore moves one that notices it later", func(g *fake.Rig, pg *fake.Postgres) {
		g.World.Machines[fake.PgHosts[1]].Patroni.Seen = time.Now().Add(30 * time.Second)
		g.Waive = []string{safeguard.Unfenced}
		g.KillAt(g.Restore(time.Now()), "record the cluster ID")
		time.Sleep(time.Minute)
		g.Must(g.Restore(time.Now()))
		require.NotContains(g.T, g.FileOn(fake.PgHosts[1], config.PatroniPath), fake.Hosts[3], "the data has no pause")

		time.Sleep(time.Minute)
		again := g.Restore(time.Now())
		again.Again = true
		g.Waive = append(g.Waive, safeguard.LivingQuorum)
		g.Must(again)
		requireClientsMoved(g)
	})
	onOtherHost(t, "a copy leaves the clients of the original alone", func(g *fake.Rig, pg *fake.Postgres) {
		pg.Failsafe = false
		g.World.Machines[fake.PgHosts[1]].Patroni.Seen = time.Now()
		pl, _, err := withoutOldHost(g).Runner.Explain(g.T.Context(), g.Restore(time.Now()))
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(pl.WarningTexts(), " "), fake.PgHosts[1]+" may still work")
		require.Empty(g.T, hostsWithStep(pl, plan.StepRefreshPatroni))
		require.Empty(g.T, hostsWithStep(pl, plan.StepRestartPatroni))
	})
}

func TestStatusBeforeRestoreOntoOtherHosts(t *testing.T) {
	row := func(name string, showsPostgres bool, change func(m *fake.Machine)) {
		onOtherHost(t, name, func(g *fake.Rig, _ *fake.Postgres) {
			for _, h := range fake.PgHosts {
				change(g.World.Machines[h])
			}
			_, text := g.Status(g.Operator())
			require.Equal(g.T, showsPostgres, strings.Contains(text, "PostgreSQL pg-test"), text)
			require.Equal(g.T, showsPostgres, strings.Contains(oneLine(text), "Do not stop or restart Patroni"), text)
		})
	}
	row("Patroni has lost the old members", true, func(*fake.Machine) {})
	row("it works with an unknown etcd", false, func(m *fake.Machine) { m.Patroni.Seen = time.Now() })
	row("it uses another store", false, editPatroni("etcd3:", "consul:"))
	row("it is stopped", false, (*fake.Machine).StopPatroni)
	onOtherHost(t, "the restore is advised although an empty cluster would be refused", func(g *fake.Rig, _ *fake.Postgres) {
		v := g.Examine()
		v.Admin.OnlyPatroniEvidence = "the last snapshot"
		first := fake.Due(v)[0]
		require.True(g.T, advice.CallsAny(first.Commands(), advice.TargetRestore), first.Instructions())
		require.Contains(g.T, first.Condition(), "etcd on "+fake.Hosts[0]+" is stopped")
	})
	onOtherHost(t, "the inventory still has the lost host", func(g *fake.Rig, _ *fake.Postgres) {
		g.Write(strings.Replace(g.Read(), fake.Hosts[3], fake.Hosts[0], 1))
		_, text := g.Status(g.Operator())
		require.Contains(g.T, oneLine(text), "restore a backup onto others")
	})
}

func TestRestoreOntoOtherHostsNamesNoEmptyCopy(t *testing.T) {
	onOtherHost(t, "the new host had no data", func(g *fake.Rig, _ *fake.Postgres) {
		restore := g.Restore(time.Now())
		require.NotContains(g.T, endingOf(restore, g.MustAs(withoutOldHost(g), restore)), "Data set aside")
		_, text := g.Status(g.Operator())
		require.NotContains(g.T, text, "set aside")
	})
}

func TestRestoreOntoOtherHostsAnnouncesRestarts(t *testing.T) {
	row := func(name string, changePrimary func(m *fake.Machine), ofPatroni, ofPostgres bool) {
		onOtherHost(t, name, func(g *fake.Rig, _ *fake.Postgres) {
			changePrimary(g.World.Machines[fake.PgHosts[0]])
			pl := plannedBy(g, withoutOldHost(g), g.Restore(time.Now()))
			text := strings.Join(pl.WarningTexts(), "\n")
			require.Equal(g.T, ofPatroni, strings.Contains(text, fake.PgHosts[0]+" knows only the old members"), text)
			require.Equal(g.T, ofPostgres, pl.Consent != nil, text)
			require.NotContains(g.T, text, "may still work")
		})
	}
	row("of a primary", func(*fake.Machine) {}, true, true)
	row("only of a paused Patroni", func(m *fake.Machine) { m.Patroni.Paused = true }, true, false)
	row("not of a stopped Patroni", (*fake.Machine).StopPatroni, false, false)
	row("not of one that uses another etcd", editPatroni(fake.Hosts[0], "10.9.9.1"), false, false)
	row("not of one that lists a new member", editPatroni(fake.Hosts[0], fake.Hosts[3]+":2379,"+fake.Hosts[0]), false, false)
}

func TestRestoreOntoOtherHostsSurvivesAKill(t *testing.T) {
	testenv.Slow(t)
	onOtherHost(t, "restore", func(g *fake.Rig, _ *fake.Postgres) {
		began := time.Now()
		clone := func() *fake.Rig { return g.Clone(filepath.Join(fake.TempDir(g.T), "cut")) }
		whole := clone()
		for _, n := range fake.SweepPoints(g, whole.Count(whole.Restore(began), safeguard.Unfenced)) {
			cut := clone()
			_, at, err := withoutOldHost(cut).DieAt(n, cut.Restore(began))
			require.NoError(g.T, err)
			g.T.Logf("killed at %+v", at)
			cut.MustAs(withoutOldHost(cut), cut.Restore(began))
			requireClientsMoved(cut)
		}
	})
}

func TestRestoreSaysThatAuthenticationStaysOn(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		shown := func(op *fake.Operator) string {
			pl, _, err := op.Runner.Explain(g.T.Context(), g.Restore(time.Now()))
			require.NoError(t, err)
			return strings.Join(pl.Consent.Lines(), " ")
		}
		require.NotContains(t, shown(g.Operator()), "authentication")
		enableAuthByHand(g)
		require.Contains(t, shown(g.AsRoot()), "authentication is on in the new cluster")
	})
}
