package engine_test

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestPendingUpdatesAreNeverFalse(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		away := g.World.Machines[fake.PgHosts[1]]
		away.Reach = false
		pending := g.Operator().Site.StateDir().ReadPendingUpdates
		g.Must(maintenance.Restart{Since: time.Now()})
		require.Empty(g.T, pending(), "a restart changes no endpoint")

		g.Waive = []string{"references-reachable:" + fake.PgHosts[1]}
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, "update-pending", fake.Due(g.Examine())[0].Rule.ID)
		away.Reach, g.Waive = true, nil
		require.Equal(g.T, []string{"reloadConfig"}, g.FollowAdvice())
		require.Empty(g.T, pending())

		require.NoError(g.T, os.WriteFile(g.Operator().Site.StateDir().PendingUpdatesPath(), []byte(fake.PgHosts[1]+"\n10.9.9.9\n"), 0o600))
		require.Empty(g.T, fake.Due(g.Examine()), "one is up to date, and the other is no client any more")
		require.NoError(g.T, os.Remove(g.Operator().Site.StateDir().PendingUpdatesPath()))

		away.Reach = false
		g.Must(lifecycle.DestroyCluster{Clean: new(true), Stamp: fake.StampNow()})
		require.Empty(g.T, pending())
	})
}
