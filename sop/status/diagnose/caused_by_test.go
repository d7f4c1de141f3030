package diagnose_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

func TestMissingPrimaryStandsUnderThePatronisThatExit(t *testing.T) {
	const cause, effect = "client-fails", "postgres-not-safe"
	primary, replica := fake.PgHosts[0], fake.PgHosts[1]
	for name, row := range map[string]struct {
		exiting   []string
		dependsOn string
	}{
		"both exit": {exiting: []string{primary, replica}, dependsOn: cause},
		"the primary is only stopped, so its start must be offered": {exiting: []string{replica}},
	} {
		t.Run(name, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
				c.World.Machines[primary].Patroni.On = false
				c.World.Machines[replica].Patroni.On = false
				c.exits(config.PatroniUnit, row.exiting...)
				dependsOn := map[string]string{}
				for _, d := range fake.Due(c.status()) {
					dependsOn[d.Rule.ID] = d.Depends.On
				}
				require.Equal(t, map[string]string{cause: "", effect: row.dependsOn}, dependsOn)
			})
		})
	}
}

func TestOutageStandsUnderTheKeysOfADatabaseThatIsGone(t *testing.T) {
	const cause, old = "patroni-keys-mismatch", 7000000000000000001
	primary, replica := fake.PgHosts[0], fake.PgHosts[1]
	for name, row := range map[string]struct {
		ids       map[string]uint64
		isOneItem bool
	}{
		"both have a new database":    {map[string]uint64{primary: 5, replica: 5}, true},
		"all data is gone":            {map[string]uint64{primary: 0, replica: 0}, true},
		"the old one can still start": {map[string]uint64{primary: 5, replica: old}, false},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				c := &remedyCase{Rig: g}
				c.replaceDatabases(row.ids)
				found := fake.Due(c.status())
				require.Greater(g.T, len(found), 1)
				for _, d := range found {
					if d.Rule.ID != cause {
						require.Equal(g.T, row.isOneItem, d.Depends.On == cause, d.Rule.ID)
					}
				}
			})
		})
	}
}

func TestFailedVIPManagerIsOneItem(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica := fake.PgHosts[1]
		c.World.Machines[replica].VIP.On = false
		c.exits(config.VIPManagerUnit, replica)
		text := c.requireOneItem(20)
		require.Regexp(t, `(?s)also .*failover.*run .*restart vip-manager`, text)
	})
}

// exits makes hosts report that a unit has failed with an error.
func (c *remedyCase) exits(unit string, names ...string) {
	logs := []host.Log{{Source: host.JournalLog, Text: "ERROR: something new"}}
	state := host.ServiceState{Result: "exit-code", Logs: logs}
	c.amend(func(_ string, q host.Question, f *host.Facts) { reportService(q, f, unit, state) }, names...)
}
