package diagnose_test

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

// withSecondCA gives the database hosts the files of another CA with the same name, while their clients run.
func withSecondCA(t *testing.T, test func(c *remedyCase, second *pki.CA)) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithCerts(3)
		time.Sleep(time.Minute)
		second := fake.NewCA(g, pki.CAName)
		for _, name := range fake.PgHosts {
			pair, err := second.Issue(rand.NewChaCha8([32]byte{1}), time.Now(), pki.Leaf{Name: "pg", Host: name})
			require.NoError(t, err)
			g.World.Machines[name].Lay(fake.ClientCA, "postgres", "postgres", 0o644, string(second.CertPEM))
			g.World.Machines[name].Lay(fake.ClientCert, "postgres", "postgres", 0o644, string(pair.CertPEM))
		}
		c := &remedyCase{Rig: g, newRun: g.Operator}
		for _, name := range fake.PgHosts {
			c.touch(name, fake.ClientCert)
		}
		test(c, second)
	})
}

func (c *remedyCase) appendFile(name, file string, content []byte) {
	node := c.World.Machines[name].Files[file]
	c.World.Machines[name].Lay(file, node.Owner, node.Group, node.Mode, string(node.Content)+string(content))
	c.touch(name, file)
}

func TestMembersAreNotRestartedUnderAClientThatCannotReadItsFiles(t *testing.T) {
	testenv.Slow(t)
	withSecondCA(t, func(c *remedyCase, _ *pki.CA) {
		require.NoError(t, os.Remove(filepath.Join(c.Dir, "files/pki/ca/ca.key")))
		replica := c.World.Machines[fake.PgHosts[1]]
		replica.Reloaded = map[string]host.Unit{config.PatroniUnit: {User: "postgres"}}
		replica.Lay(fake.ClientCert, "root", "root", 0o600, replica.Text(fake.ClientCert))
		r, _ := c.checkedReport()
		require.Contains(t, r.Text(), "chown postgres "+fake.ClientCert)
		require.Contains(t, r.Text(), ">> "+config.CAPath)
		require.NotContains(t, r.Text(), "etcdrill restart")
	})
}

func TestSecondCAIsTrustedBeforeAnyClientIsRestarted(t *testing.T) {
	testenv.Slow(t)
	withSecondCA(t, func(c *remedyCase, second *pki.CA) {
		require.NoError(t, os.Remove(filepath.Join(c.Dir, "files/pki/ca/ca.key")))
		r, _ := c.checkedReport()
		require.NotContains(t, r.Text(), "restart vip-manager.service")
		require.NotContains(t, r.Text(), "common name")
		d := c.diagnosis("client-rejected", fake.PgHosts[0])
		require.Regexp(t, "server's certificate.* also .*from a CA that the members do not trust", d.Cause)
		require.Regexp(t, `(?s)^(ssh [^\n]*>> `+fake.ClientCA+`[^\n]*\n){2}[^\n]*awk [^\n]*\n[^\n]*files/pki/ca/ca.crt\n`+
			`([^\n]*>> `+config.CAPath+`[^\n]*\n){3}etcdrill restart$`, strings.Join(d.Remedy, "\n"))

		membersCA := []byte(c.Content(fake.Hosts[0], config.CAPath))
		for _, name := range fake.PgHosts {
			c.appendFile(name, fake.ClientCA, membersCA)
		}
		for _, name := range fake.Hosts[:3] {
			c.appendFile(name, config.CAPath, second.CertPEM)
		}
		halfway := strings.Join(c.diagnosis("client-rejected", fake.PgHosts[0]).Remedy, "\n")
		require.NotContains(t, halfway, ">> "+config.CAPath)
		require.Contains(t, halfway, "etcdrill restart")

		time.Sleep(time.Second)
		c.Must(maintenance.Restart{Since: time.Now()})
		require.Empty(t, fake.Due(c.status()))
		require.Contains(t, c.diagnosis("client-fails", fake.PgHosts[0]).Remedy[0], "restart vip-manager.service")
	})
}

func TestSecondCAIsOnlyAChoiceIfCertificatesCanBeIssued(t *testing.T) {
	withSecondCA(t, func(c *remedyCase, _ *pki.CA) {
		r, _ := c.checkedReport()
		require.NotContains(t, r.Text(), "restart vip-manager.service")
		d := c.diagnosis("client-rejected", fake.PgHosts[0])
		require.Contains(t, strings.Join(d.Remedy, "\n"), "openssl x509 -req")
		require.Contains(t, d.Choices[0].Keeps, "trust both CAs")
	})
}

func TestRejectedVIPManagerIsRestartedOnlyIfItHasNothingToLose(t *testing.T) {
	testenv.Slow(t)
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		restartsOn := func(name string) bool {
			r, _ := c.checkedReport()
			return strings.Contains(r.Text(), name+" sudo systemctl restart vip-manager.service")
		}
		for _, name := range fake.PgHosts {
			for _, member := range fake.Hosts[:3] {
				c.World.Machines[name].Distrust[member+":2379"] = "x509: certificate signed by unknown authority"
			}
		}
		require.False(t, restartsOn(fake.PgHosts[0]), "it holds the VIP")
		require.True(t, restartsOn(fake.PgHosts[1]), "it has nothing to lose")
		c.touch(fake.PgHosts[1], config.VIPManagerPath)
		require.False(t, restartsOn(fake.PgHosts[1]), "it may work with its earlier file")
	})
}

func TestLoginIsNamedWithAFailedHandshake(t *testing.T) {
	withSecondCA(t, func(c *remedyCase, _ *pki.CA) {
		replica := fake.PgHosts[1]
		c.World.Machines[replica].Lay(fake.ClientCert, "postgres", "postgres", 0o644, c.Content(fake.Hosts[0], config.ServerCertPath))
		c.enableAuthByHand()
		require.Contains(t, c.diagnosis("client-rejected", replica).Cause, "also fails at the login")
	})
}

// Patroni lists the members at each start. Before 4.1.1, 4.0.8 and 3.3.9 it does so before its login,
// unless it has use_proxies (Etcd3Client.__init__ in patroni/dcs/etcd3.py, and get_etcd_client in etcd.py).
func TestMemberListByVersions(t *testing.T) {
	testenv.Slow(t)
	const onlyRoot, beforeLogin = "only to root", "before its login"
	for _, row := range []struct {
		etcd, patroni string
		usesProxies   bool
		cause         string
	}{
		{"3.5.27", "4.0.7", false, ""},
		{"3.6.8", "3.3.8", false, ""},
		{"3.5.28", "4.1.1", false, onlyRoot},
		{"3.6.9", "4.1.4", true, onlyRoot},
		{"3.6.9", "4.1.0", false, onlyRoot + ".*" + beforeLogin},
		{"3.5.37", "3.3.8", false, beforeLogin},
		{"3.5.37", "3.3.9", false, ""},
		{"3.6.18", "4.0.7", false, beforeLogin},
		{"3.6.18", "4.0.8", false, ""},
		{"3.7.5", "4.1.0", false, beforeLogin},
		{"3.7.5", "4.1.0", true, ""},
		{"3.7.5", "4.1.1", false, ""},
	} {
		t.Run(row.etcd+" "+row.patroni, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
				replica := c.World.Machines[fake.PgHosts[1]]
				c.withLogins()
				replica.Patroni.Version = row.patroni
				if row.usesProxies {
					replica.Replace(config.PatroniPath, "etcd3:", "etcd3:\n  use_proxies: true")
				}
				for _, name := range fake.Hosts[:3] {
					c.World.Machines[name].Version = row.etcd
					c.World.Machines[name].Proc.Version = row.etcd
				}
				r, _ := c.checkedReport()
				require.NotContains(t, r.Text(), "may not read its keys")
				if row.cause == "" {
					require.NotContains(t, r.Text(), "client-rejected")
					return
				}
				require.Regexp(t, "fails at the member list: .*"+row.cause, c.diagnosis("client-rejected", replica.Name).Cause)
			})
		})
	}
}

func TestWrongPasswordDoesNotHideTheDenialOfTheMemberList(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica := c.World.Machines[fake.PgHosts[1]]
		c.withLogins()
		replica.Replace(config.PatroniPath, "username: pg\n  password: 'hush'", "username: pg\n  password: 'typo'")
		for _, name := range fake.Hosts[:3] {
			c.World.Machines[name].Version = "3.6.9"
			c.World.Machines[name].Proc.Version = "3.6.9"
		}
		d := c.diagnosis("client-rejected", replica.Name)
		require.Regexp(t, "fails at the login.*also fails at the member list", d.Cause)
		require.NotContains(t, d.Text(), "systemctl restart", "it would not finish its start")
	})
}

func TestUpgradeEndsTheDenialOfTheMemberList(t *testing.T) {
	testenv.Slow(t)
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.withLogins()
		for _, name := range fake.Hosts[:3] {
			c.World.Machines[name].Version = "3.6.9"
			c.World.Machines[name].Proc.Version = "3.6.9"
		}
		c.World.Machines[fake.PgHosts[1]].Patroni.Silent = true                                      // it waits for the list
		pl, _, _ := c.AsRoot().Runner.Explain(c.T.Context(), maintenance.Upgrade{Version: "3.6.18"}) // only its plan matters
		require.NotEmpty(t, pl.Needs)
		for _, s := range pl.Needs {
			require.NotEqual(t, "patroni-version", s.Name)
		}
	})
}

func TestClientsBehindAProxy(t *testing.T) {
	testenv.Slow(t)
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica, proxy := fake.PgHosts[1], c.World.Machines[fake.InfraHost]
		c.initializeScope()
		proxy.RunProxy(23790, fake.Hosts[:3]...)
		c.World.Machines[replica].Replace(config.PatroniPath, "etcd3:", "etcd3:\n  proxy: https://"+proxy.Name+":23790")
		r, _ := c.checkedReport()
		require.Empty(t, fake.Due(c.status()), r.Text())
		require.NotContains(t, r.Text(), "endpoints-without-member")

		c.enableAuthByHand()
		require.Contains(t, c.diagnosis("client-rejected", replica).Message, "cannot use etcd on "+proxy.Name+":23790")

		proxy.RunProxy(23790, fake.Hosts[3])
		d := c.diagnosis("client-cannot-connect", replica)
		require.Contains(t, d.Manual, "forwards to "+strings.Join(fake.Hosts[:3], ":2379,"))
		require.Equal(t, []string{"etcdrill status"}, d.Remedy)
	})
}
