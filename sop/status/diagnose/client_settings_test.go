package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
)

// restartPatronisWith edits the file of each Patroni, and leaves it waiting for etcd.
func (c *remedyCase) restartPatronisWith(old, replacement string) {
	for name, value := range map[string]string{"initialize": oldSystemID, "config": "{}"} {
		key := "/pg/pg-test/" + name
		c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
	}
	for _, name := range fake.PgHosts {
		m := c.World.Machines[name]
		c.PutFile(name, config.PatroniPath, strings.ReplaceAll(m.Text(config.PatroniPath), old, replacement))
		m.Patroni.Silent, m.Patroni.Elsewhere, m.Patroni.Since = true, true, time.Now()
	}
}

func TestWrongEndpointsAreAnOutageAndKeepTheKeys(t *testing.T) {
	testenv.Slow(t)
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		pg.Leader = fake.PgHosts[1]
		c.restartPatronisWith(":2379", "0:2379")
		key := "/pg/pg-test/members/pg-test-1" // that of its last run
		c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte("{}")}
		for _, wait := range []time.Duration{8 * time.Second, time.Minute} {
			time.Sleep(wait)
			require.Regexp(t, `(?s)client-cannot-connect.*Set hosts.*etcdrill pausePatroni pg-test.*etcdrill startCluster`, c.requireOneItem(20))
			r, _ := c.checkedReport()
			require.NotRegexp(t, "del --prefix|reloadConfig|patroni-keys-mismatch", r.Text())
		}

		pg.Leader = ""
		require.Empty(t, c.diagnosis("client-cannot-connect", fake.PgHosts[0]).Choices, "both have the same WAL")
		c.World.Machines[fake.PgHosts[0]].Patroni.OtherRecords = true
		require.Contains(t, c.diagnosis("client-cannot-connect", fake.PgHosts[0]).Manual, "only seems to have the newest data")
	})
}

func TestUnservedV2APINeedsNoPause(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.restartPatronisWith("etcd3:", "etcd:")
		text := c.requireOneItem(20)
		require.Regexp(t, `(?s)Rename\s+the\s+section.*run .*restart patroni`, text)
		require.NotContains(t, text, "pause pg-test")

		c.World.Machines[fake.PgHosts[0]].Replace(config.PatroniPath, "etcd:", "etcd3:")
		r, _ := c.checkedReport()
		require.NotContains(t, r.Text(), "pause pg-test")
	})
}

func TestKeyWithoutCertificateIsNamed(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.restartPatronisWith("  cert:", "  cer:")
		d := c.diagnosis("client-rejected", fake.PgHosts[0])
		require.Contains(t, d.Cause, "sends none")
		require.Contains(t, d.Manual, "has key but no cert")
		require.NotContains(t, d.Text(), "openssl")
		require.Contains(t, d.Text(), "etcdrill startCluster")
	})
}

func TestTriggerIsCheckedOnAReplica(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		m := c.World.Machines[fake.PgHosts[1]]
		m.Replace(config.VIPManagerPath, `"pg-test-2"`, "db2")
		d := c.diagnosis("client-fails", m.Name)
		require.Contains(t, textfmt.Strings(d.Evidence)[0], "trigger-value db2, but Patroni is named pg-test-2")
		require.Contains(t, d.Remedy[0], "restart vip-manager")

		m.Replace(config.VIPManagerPath, "/pg/pg-test/leader", "/pg/other/leader")
		require.Contains(t, textfmt.Strings(c.diagnosis("client-fails", m.Name).Evidence)[0],
			"trigger-key /pg/other/leader, but Patroni's leader key is /pg/pg-test/leader")
	})
}

func (c *remedyCase) closeClientPorts(clients ...string) {
	for _, name := range clients {
		for _, member := range fake.Hosts[:3] {
			c.World.Machines[name].Unresponsive[member+":2379"] = true
		}
	}
}

func TestPortIsOpenedInTheFirewallThatTheHostHas(t *testing.T) {
	testenv.Slow(t)
	member, client := fake.Hosts[0], fake.PgHosts[0]
	sources, targets := strings.Join(fake.PgHosts, ","), strings.Join(fake.Hosts[:3], ",")
	for _, test := range []struct{ host, filter, want string }{
		{member, "in nft inet site input", `nft insert rule inet site input ip saddr \S*` + sources + `\S* tcp dport 2379 accept`},
		{client, "out nft ip site egress", `nft insert rule ip site egress ip daddr \S*` + targets},
		{client, "out iptables", "iptables -I OUTPUT -p tcp -d " + targets},
		{member, "in firewall-cmd public", "--zone public --add-rich-rule .*address=" + client},
		{member, "in ufw", "ufw prepend allow proto tcp from " + client + " to any port 2379"},
		{member, "in ufw rules", "ufw allow .*2379 && .*ufw delete allow .*2379 && .*ufw prepend allow .*2379"},
		{client, "out ufw", "ufw prepend allow out proto tcp to " + member},
		{client, "in iptables", ""},
		{member, "in nft ip6 site input", ""},
	} {
		inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
			if test.host == client {
				c.closeClientPorts(client)
			} else {
				c.closeClientPorts(fake.PgHosts...)
			}
			c.World.Machines[test.host].Firewall = test.filter + "\n"
			text := c.requireOneItem(24)
			if test.want == "" {
				require.NotRegexp(t, "nft|iptables", text)
				return
			}
			require.Regexp(t, "run .*"+test.host+" .*"+test.want, text)
			require.NotContains(t, text, "systemctl restart")
		})
	}
}

func TestLockoutQuotesOneHostAndNoReplicationError(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.closeClientPorts(fake.PgHosts...)
		c.loseEtcd(fake.PgHosts...)
		c.clientsLog(config.PatroniUnit, "ERROR: Error communicating with DCS\n"+
			"FATAL:  could not connect to the primary server: port 5432 failed: Connection refused\n"+
			"ERROR: connection to etcd failed\n")
		first, second := c.diagnosis("client-cannot-connect", fake.PgHosts[0]), c.diagnosis("client-cannot-connect", fake.PgHosts[1])
		require.Len(t, textfmt.Strings(first.Evidence), 1)
		require.Contains(t, textfmt.Strings(first.Evidence)[0], "connection to etcd failed")
		require.Empty(t, textfmt.Strings(second.Evidence))
	})
}
