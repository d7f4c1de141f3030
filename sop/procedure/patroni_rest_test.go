package procedure_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

// requireClientCerts protects the REST APIs. Some hosts have a wrong password for their key.
func requireClientCerts(g *fake.Rig, withWrongPassword ...string) {
	for _, h := range fake.PgHosts {
		g.World.Machines[h].RequireClientCert()
	}
	for _, h := range withWrongPassword {
		g.World.Machines[h].Replace(config.PatroniPath, fake.KeyPassword, "mistyped")
	}
}

func TestRestoreStartsThePrimaryThroughAProtectedAPI(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcdAfterSwitchover(g)
		requireClientCerts(g)
		g.CutPower(pg)
		op := g.Operator()
		g.MustAs(op, g.Restore(time.Now()))
		require.Equal(t, fake.PgHosts[1], pg.Leader)
		requireResumed(g)
		require.NotContains(t, op.Transcript(), "systemd starts it")
		require.NotContains(t, op.Transcript(), fake.KeyPassword)
	})
}

func TestRestoreNeedsOnlyTheAPIOfTheComingPrimary(t *testing.T) {
	replica, primary := fake.PgHosts[0], fake.PgHosts[1]
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		loseEtcdAfterSwitchover(g)
		requireClientCerts(g, primary)
		refusal := g.Refusal(g.Operator(), g.Restore(time.Now()), safeguard.PatroniAPI)
		require.Equal(t, primary, refusal.Host)
		require.Contains(t, refusal.Hint.String(), "ctl.keyfile_password")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := loseEtcdAfterSwitchover(g)
		requireClientCerts(g, replica)
		g.Must(g.Restore(time.Now()))
		require.Equal(t, primary, pg.Leader)
		requireResumed(g)
	})
}

func TestRebuildNeedsTheAPI(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		loseEtcd(g, 3)
		requireClientCerts(g, fake.PgHosts...)
		g.Refusal(g.Operator(), rebuild(g), safeguard.PatroniAPI)
	})
}

func TestMembersStartWithoutTheAPI(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		requireClientCerts(g, fake.PgHosts...)
		g.StopEtcd(fake.Hosts[:3]...)
		_, _ = g.Operator().Do(startAll) // its verdict on PostgreSQL is another matter
		require.True(t, g.Examine().Linear)
	})
}
