package diagnose_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

func TestKeysOfAPausedScopeAreKeptWhileAFileNamesIt(t *testing.T) {
	testenv.Slow(t)
	const deletion = "etcdctl del --prefix /pg/pg-test/"
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.Lose(fake.Hosts[:3]...)
		c.CutPower(pg)
		for _, h := range fake.PgHosts {
			c.World.Machines[h].Patroni.On = false
			c.World.Machines[h].Patroni.Disabled = true
		}
		rebuild := c.Create()
		rebuild.Clean = new(true)
		c.Must(rebuild)
		text := diagnosesByID(c.status())["postgres-left-paused"].Text()
		require.Contains(t, text, "still names it")
		require.NotContains(t, text, deletion)

		for _, h := range fake.PgHosts {
			c.World.Machines[h].Replace(config.PatroniPath, "scope: pg-test", "scope: pg-other")
		}
		require.Contains(t, diagnosesByID(c.status())["postgres-left-paused"].Text(), deletion)
	})
}
