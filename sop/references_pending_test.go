package sop

import (
	"os"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

func TestPendingUpdatesAreNeverFalse(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		away := g.w.machines[pgHosts[1]]
		away.reach = false
		pending := g.operator().Site.debts
		g.must(Restart{Since: time.Now()})
		require.Empty(g.t, pending(), "a restart changes no endpoint")

		g.waive = []string{"references-reachable:" + pgHosts[1]}
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, "update-pending", due(g.examine())[0].rule.id)
		away.reach, g.waive = true, nil
		require.Equal(g.t, []string{"reloadConfig"}, g.followAdvice())
		require.Empty(g.t, pending())

		require.NoError(g.t, os.WriteFile(g.operator().Site.debtsPath(), []byte(pgHosts[1]+"\n10.9.9.9\n"), 0o600))
		require.Empty(g.t, due(g.examine()), "one is up to date, and the other is no client any more")
		require.NoError(g.t, os.Remove(g.operator().Site.debtsPath()))

		away.reach = false
		g.must(DestroyCluster{Clean: new(true), Stamp: stampNow()})
		require.Empty(g.t, pending())
	})
}
