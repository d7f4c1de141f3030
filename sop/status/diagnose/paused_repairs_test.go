package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

// initializeScope writes the keys of Patroni that outlast an outage.
func (c *remedyCase) initializeScope() {
	for name, value := range map[string]string{"initialize": oldSystemID, "config": `{"ttl":30}`} {
		key := "/pg/pg-test/" + name
		c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
	}
}

// afterRestartOfPrimary has a demoted primary whose Patroni waits for etcd, and a replica that answers and lacks WAL.
func afterRestartOfPrimary(t *testing.T, test func(c *remedyCase, former, replica *fake.Machine)) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.initializeScope()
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

func requirePausedRepair(t *testing.T, commands []string) {
	t.Helper()
	require.Equal(t, "etcdrill pausePatroni pg-test", commands[0])
	require.Equal(t, "etcdrill startCluster", commands[len(commands)-1])
	require.NotRegexp(t, `systemctl \w+ patroni|pausePatroni|startCluster`, strings.Join(commands[1:len(commands)-1], "\n"))
}

func TestLoginChoicesPausePatroni(t *testing.T) {
	row := func(name, said string, change func(former, replica *fake.Machine)) {
		t.Run(name, func(t *testing.T) {
			afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
				c.enableAuthByHand()
				change(former, replica)
				d := c.diagnosis("client-rejected", replica.Name)
				require.Regexp(t, said, d.Manual)
				require.Len(t, d.Choices, 1)
				for _, choice := range d.Choices {
					requirePausedRepair(t, choice.Commands)
				}
			})
		})
	}
	const noDoubt = `and password\. Run pausePatroni before any edit, [^.]*\.$`
	row("the newest waits for etcd", noDoubt, func(_, _ *fake.Machine) {})
	row("it is stopped", noDoubt, func(former, _ *fake.Machine) { former.Patroni.On = false })
	row("its host is silent", "may have been the last primary", func(former, _ *fake.Machine) { former.Reach = false })
	row("they have diverged", "different records", func(_, replica *fake.Machine) { replica.Patroni.OtherRecords = true })
}

func TestEnableAuthNeedsNoPauseByHand(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		former.Patroni.Silent = false // enableAuth needs its version
		c.enableAuthByHand()
		c.Ask("pg_etcd_password: from-the-inventory")
		require.Equal(t, []string{"etcdrill enableAuth"}, c.diagnosis("client-rejected", replica.Name).Choices[0].Commands)
		c.requireOneItem(22)
	})
}

func TestRepairsOfAllHostsShareOnePause(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		for _, member := range fake.Hosts[:3] {
			for _, m := range []*fake.Machine{former, replica} {
				m.Distrust[member+":2379"] = "tls: failed to verify certificate: x509: certificate signed by unknown authority"
			}
		}
		_, text := c.checkedReport()
		require.Less(t, strings.LastIndex(text, "etcdrill pausePatroni"), strings.Index(text, ">> "), text)
		require.Greater(t, strings.Index(text, "etcdrill startCluster"), strings.LastIndex(text, ">> "), text)
		require.Equal(t, 1, strings.Count(text, "etcdrill pausePatroni"), text)
	})
}

func TestClusterThatAUserHasPausedGetsNoOtherPause(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, _, replica *fake.Machine) {
		c.Etcd().Keys["/pg/pg-test/config"].Value = []byte(`{"pause":true}`)
		c.enableAuthByHand()
		text := c.diagnosis("client-rejected", replica.Name).Text()
		require.Regexp(t, replica.Name+".*reload patroni", text)
		require.NotRegexp(t, "pausePatroni|promoted", text)
	})
}

func TestCorrectedFilesAreLoadedUnderAPause(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, _, _ *fake.Machine) {
		c.withLogins()
		c.loseEtcd(fake.PgHosts...)
		time.Sleep(time.Minute)
		for _, name := range fake.PgHosts {
			c.touch(name, config.PatroniPath)
		}
		text := c.requireOneItem(20)
		require.NotRegexp(t, `systemctl \w+ patroni`, text)
		require.Regexp(t, `run +etcdrill pausePatroni pg-test\s+run +etcdrill startCluster`, text)
	})
}

func TestOnlyARepairOfEtcdByHandNeedsAPause(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, _, _ *fake.Machine) {
		c.StopEtcd(fake.Hosts[:2]...)
		c.Settle()
		_, text := c.checkedReport()
		require.NotContains(t, text, "pausePatroni")
		for _, name := range fake.Hosts[:2] {
			c.World.Machines[name].PowerOff()
		}
		_, text = c.checkedReport()
		require.Regexp(t, `(?s)etcdrill pausePatroni pg-test.*etcdrill startCluster`, text)
	})
}

func TestLeaderlessClusterIsJudgedByTheRule(t *testing.T) {
	afterRestartOfPrimary(t, func(c *remedyCase, former, replica *fake.Machine) {
		former.Patroni.On = false
		replica.Patroni.Phase = time.Now()
		c.Settle()
		choice := c.diagnosis("postgres-without-leader", "").Choices[0]
		require.Contains(t, choice.Keeps, former.Name)
		requirePausedRepair(t, choice.Commands)
		former.Reach = false
		require.Contains(t, c.diagnosis("postgres-without-leader", "").Manual, former.Name+" cannot be read")
	})
}

func TestClusterWithAPrimaryNeedsNoPause(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.World.Machines[fake.PgHosts[1]].Patroni.Silent = true
		_, wereRead := c.Examine().LiveScopes()
		require.False(t, wereRead, "they are read with the WAL")
		c.enableAuthByHand()
		_, text := c.checkedReport()
		require.NotContains(t, text, "promoted")
	})
}
