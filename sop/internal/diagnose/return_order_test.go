package diagnose_test

import (
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// afterRestartOfPrimary has a demoted primary whose Patroni waits for etcd, and a replica that answers and lacks WAL.
func afterRestartOfPrimary(t *testing.T, test func(c *remedyCase, former, replica *fake.Machine)) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		for name, value := range map[string]string{"initialize": oldSystemID, "config": `{"ttl":30}`} {
			key := "/pg/pg-test/" + name
			c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
		}
		former := c.World.Machines[fake.PgHosts[0]]
		replica := c.World.Machines[fake.PgHosts[1]]
		c.Demote(pg)
		c.loseEtcd(fake.PgHosts...)
		former.Patroni.Silent = true
		former.Patroni.Down = true
		replica.Patroni.Lacks = 16
		test(c, former, replica)
	})
}

func TestLoginChoicesHoldBackAReplicaThatLacksRows(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		c.enableAuthByHand()
		c.Ask("pg_etcd_password: from-the-inventory")
		require.Equal(t, former.Name, c.Refusal(c.AsRoot(), procedure.EnableAuth{}, safeguard.PostgresLeader).Host)

		d := c.diagnosis("client-rejected", replica.Name)
		require.Contains(t, d.Manual, "Patroni on "+former.Name+" has to reach etcd first")
		require.Len(t, d.Choices, 2)
		for _, choice := range d.Choices {
			require.Regexp(t, replica.Name+".*stop patroni", choice.Commands[0])
			commands := strings.Join(choice.Commands, "\n")
			require.Regexp(t, replica.Name+".* dsn .*restart patroni", commands)
			require.NotRegexp(t, "reload patroni|enableAuth", commands)
		}
		require.Regexp(t, former.Name+`\S* (sudo )?systemctl restart patroni`, strings.Join(d.Choices[0].Commands, "\n"))
	})
}

func TestTurningAuthenticationOffKeepsTheOrder(t *testing.T) {
	for name, row := range map[string]struct {
		change       func(former, replica *fake.Machine)
		verb, onlyIf string // what the former primary's Patroni needs, and the condition of the choice
	}{
		"the newest is stopped": {func(former, _ *fake.Machine) { former.Patroni.On = false }, "start", ""},
		"it answers, without a position": {
			func(former, _ *fake.Machine) { former.Patroni.Silent = false }, "restart", "",
		},
		"it reports its position": {answers, "restart", ""},
		"they have diverged": {func(former, replica *fake.Machine) {
			former.Patroni.Silent = false
			replica.Patroni.OtherRecords = true
		}, "restart", "no other instance has newer data than the first, since that one may be promoted"},
	} {
		t.Run(name, func(t *testing.T) {
			afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
				c.enableAuthByHand()
				row.change(former, replica)
				choice := c.diagnosis("client-rejected", replica.Name).Choices[1]
				require.Equal(t, row.onlyIf, choice.OnlyIf)
				require.Regexp(t, replica.Name+".*stop patroni(?s:.*)auth disable\n.*"+
					former.Name+".* "+row.verb+" patroni.*\n.*"+replica.Name+".* dsn ", strings.Join(choice.Commands, "\n"))
			})
		})
	}
}

func answers(former, _ *fake.Machine) {
	former.Patroni.Silent = false
	former.Patroni.Down = false
}

func TestEnableAuthNeedsEveryPosition(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		c.enableAuthByHand()
		c.Ask("pg_etcd_password: from-the-inventory")
		former.Patroni.Silent = false
		c.Refusal(c.AsRoot(), procedure.EnableAuth{}, safeguard.PostgresLeader)
		answers(former, replica)
		require.Equal(t, []string{"etcdrill enableAuth"}, c.diagnosis("client-rejected", replica.Name).Choices[0].Commands)
	})
}

func TestRepairOfEachHostsCAKeepsTheOrder(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		for _, member := range fake.Hosts[:3] {
			for _, m := range []*fake.Machine{former, replica} {
				m.Distrust[member+":2379"] = "tls: failed to verify certificate: x509: certificate signed by unknown authority"
			}
		}
		_, text := c.checkedReport()
		before, _, _ := strings.Cut(text, ">> ")
		require.Regexp(t, replica.Name+".*stop patroni", before, text)
		require.Regexp(t, replica.Name+".* dsn ", text[strings.LastIndex(text, ">> "):], text)
		require.Equal(t, 1, strings.Count(text, "stop patroni"), text)
	})
}

func TestUnreachableInstanceIsACondition(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		c.enableAuthByHand()
		former.Reach = false
		choices := c.diagnosis("client-rejected", replica.Name).Choices
		require.Len(t, choices, 2)
		for _, choice := range choices {
			require.Contains(t, choice.OnlyIf, "may be promoted")
		}
	})
}

func TestReplicaThatCannotLoseRowsIsNotHeldBack(t *testing.T) {
	for name, change := range map[string]func(former, replica *fake.Machine){
		"it has the same WAL": func(_, replica *fake.Machine) { replica.Patroni.Lacks = 0 },
		"it is paused":        func(_, replica *fake.Machine) { replica.Patroni.Paused = true },
	} {
		t.Run(name, func(t *testing.T) {
			afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
				c.enableAuthByHand()
				change(former, replica)
				text := c.diagnosis("client-rejected", replica.Name).Text()
				require.Regexp(t, replica.Name+".*reload patroni", text)
				require.NotContains(t, text, "stop patroni")
			})
		})
	}
}

func TestCorrectedReplicaLoadsItsFileOnlyUnderALeader(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		c.withLogins()
		c.loseEtcd(fake.PgHosts...)
		time.Sleep(time.Minute)
		for _, name := range fake.PgHosts {
			c.touch(name, config.PatroniPath)
		}
		text := c.requireOneItem(20)
		require.NotRegexp(t, "reload patroni|above", text)
		require.Regexp(t, "run .*"+former.Name+`.*restart patroni(?s:.*)run .*`+replica.Name+".* dsn ", text)
	})
}

func TestTurningAuthenticationOffRestartsNoPatroniInVain(t *testing.T) {
	for name, prepare := range map[string]func(c *remedyCase, pg *fake.Postgres){
		"the primary still serves": func(c *remedyCase, _ *fake.Postgres) { c.enableAuthByHand() },
		"it has a login": func(c *remedyCase, pg *fake.Postgres) {
			users := c.withLogins().Users
			maps.DeleteFunc(users, func(name string, _ *fake.User) bool { return name != "root" })
			c.Demote(pg)
		},
	} {
		t.Run(name, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
				prepare(c, pg)
				c.loseEtcd(fake.PgHosts...)
				commands := c.diagnosis("client-rejected", fake.PgHosts[0]).Choices[1].Commands
				require.Equal(t, "etcdctl auth disable", commands[len(commands)-1])
			})
		})
	}
}

func TestClusterWithAPrimaryNeedsNoReturnOrder(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.World.Machines[fake.PgHosts[1]].Patroni.Silent = true // so the reports alone give no order
		_, wereRead := view.LiveScopes(c.Examine())
		require.False(t, wereRead, "they are read with the WAL")
		c.enableAuthByHand()
		_, text := c.checkedReport()
		require.NotContains(t, text, "promoted")
	})
}
