package diagnose_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// inClientSite runs a test on a healthy site whose clients were started a minute ago.
func inClientSite(t *testing.T, test func(c *remedyCase, pg *fake.Postgres)) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		time.Sleep(time.Minute)
		test(&remedyCase{Rig: g, newRun: g.Operator}, pg)
	})
}

// loseEtcd makes some Patronis report that they last reached etcd 100 seconds ago.
func (c *remedyCase) loseEtcd(names ...string) {
	for _, name := range names {
		p := c.World.Machines[name].Patroni
		p.Phase, p.Seen = time.Now().Add(time.Hour), time.Now().Add(-100*time.Second)
	}
}

func (c *remedyCase) touch(name, file string) {
	edited := *c.World.Machines[name].Files[file]
	edited.Since = time.Now()
	c.World.Machines[name].Files[file] = &edited
}

func (c *remedyCase) enableAuthByHand() {
	c.Etcd().Users["root"] = &fake.User{Password: fake.Secret, Roles: []string{"root"}}
	c.Etcd().Auth = true
	c.newRun = c.AsRoot
}

// checkedReport also checks what holds for every report.
func (c *remedyCase) checkedReport() (r report.Report, problems string) {
	r = report.ReportOf(c.status())
	fake.RequireSaidOnce(c.T, r.Format("PROD", false))
	fake.RequireSameCommands(c.T, r)
	_, problems, _ = strings.Cut(r.Format("PROD", false), "\n\n! ")
	problems, _, _ = strings.Cut(problems, "\n\n")
	return r, problems
}

func (c *remedyCase) diagnosis(id, name string) report.Diagnosis {
	r, _ := c.checkedReport()
	for _, d := range r.Diagnoses {
		if d.ID == id && d.Host == name {
			return d
		}
	}
	require.Fail(c.T, "no "+id+" on "+name, r.Text())
	return report.Diagnosis{}
}

func TestCorrectedLoginNeedsAReload(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica := fake.PgHosts[1]
		c.GiveClientsLogin("pg")
		c.enableAuthByHand()
		c.loseEtcd(replica)
		require.NotContains(t, c.diagnosis("patroni-without-etcd", replica).Cause, "has not loaded")

		c.touch(replica, config.PatroniPath)
		d := c.diagnosis("patroni-without-etcd", replica)
		require.Contains(t, d.Cause, "has not loaded "+config.PatroniPath)
		require.Len(t, d.Remedy, 1)
		require.Contains(t, d.Remedy[0], "systemctl reload patroni.service")
		require.Contains(t, d.Choices[0].Commands[0], "systemctl restart patroni.service")

		p := c.World.Machines[replica].Patroni
		p.Silent, p.Elsewhere = true, true // it waits for etcd, and ignores a reload
		d = c.diagnosis("patroni-start-fails", replica)
		require.Contains(t, d.Cause, "needs a restart")
		require.Contains(t, d.Remedy[0], "systemctl restart patroni.service")
	})
}

func TestHungLoopIsNotBlamedOnEtcd(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica := fake.PgHosts[1]
		c.loseEtcd(replica)
		_, text := c.Status(c.Operator())
		require.Contains(t, text, "cannot use etcd")
		require.NotContains(t, text, "token", "authentication is off")

		c.World.Machines[replica].Patroni.Hangs = true
		require.Contains(t, c.diagnosis("patroni-without-etcd", replica).Message, "/liveness answers 503")
		_, text = c.Status(c.Operator())
		require.Contains(t, text, "loop hangs")
		require.NotContains(t, text, "cannot use etcd")
		require.NotContains(t, text, "old settings")
	})
}

func TestRestartOfPatroniProtectsThePrimary(t *testing.T) {
	testenv.Slow(t)
	primary, replica := fake.PgHosts[0], fake.PgHosts[1]
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.touch(primary, config.PatroniPath)
		c.touch(replica, config.PatroniPath)
		c.loseEtcd(replica)
		require.Contains(t, c.diagnosis("patroni-without-etcd", replica).Remedy[0], "systemctl restart patroni.service")

		pg.Failsafe = true
		c.loseEtcd(primary)
		d := c.diagnosis("patroni-without-etcd", replica)
		require.Equal(t, []string{"etcdrill status"}, d.Remedy)
		require.Contains(t, d.Choices[0].OnlyIf, "the primary on "+primary)
		d = c.diagnosis("patroni-without-etcd", primary)
		require.Equal(t, []string{"etcdrill status"}, d.Remedy)
		require.Contains(t, d.Choices[0].OnlyIf, "writes may stop")
	})
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.World.Machines[primary].Replace(config.PatroniPath, "protocol: https", "protocol: http")
		require.Regexp(t, `(?s)pause pg-test --wait.*restart patroni.service.*resume pg-test`,
			strings.Join(c.diagnosis("client-rejected", primary).Remedy, "\n"))

		c.World.Machines[primary].Patroni.KillMode = "control-group"
		d := c.diagnosis("client-rejected", primary)
		require.NotContains(t, strings.Join(d.Remedy, "\n"), "restart patroni.service")
		require.Contains(t, d.Choices[0].OnlyIf, "the primary may stop")

		c.touch(primary, config.PatroniPath)
		require.Contains(t, c.diagnosis("client-rejected", primary).Manual, "needs no restart")
	})
}

func TestFailedPatroniIsStartedOnlyBesideAPrimary(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		c := &remedyCase{Rig: g}
		c.patroniExits("ValueError: something new")
		require.Contains(t, c.diagnosis("client-fails", fake.PgHosts[1]).Remedy[0], "systemctl restart patroni.service")
		g.World.Machines[fake.PgHosts[0]].Patroni.On = false
		require.Contains(t, c.diagnosis("client-fails", fake.PgHosts[1]).Choices[0].OnlyIf, "may be promoted")
	})
}

// After a reboot, systemd logs that it has not started a Patroni which etcdrill has blocked.
func TestNobodyIsAdvisedToRemoveTheBlockOfAPatroni(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica := c.World.Machines[fake.PgHosts[1]]
		replica.StopPatroni()
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			logs := []host.Log{{Source: host.JournalLog, Text: "Assertion failed for patroni.service.\n"}}
			f.Services = map[string]host.ServiceState{config.PatroniUnit: {Logs: logs}}
		}, replica.Name)
		r, _ := c.checkedReport()
		require.Contains(t, r.Text(), "Correct that unit")

		hold := view.Fence{By: "pausePatroni", Stopped: true, Units: []string{config.PatroniUnit}}
		replica.Lay(view.FenceRecordPath(config.PatroniUnit), "root", "root", 0o644, string(hold.Record()))
		r, _ = c.checkedReport()
		require.Contains(t, r.Text(), "postgres-fenced")
		require.NotContains(t, r.Text(), "Correct that unit")
	})
}

func TestVIPManagerWithACorrectedFileNeedsARestart(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		replica := fake.PgHosts[1]
		c.touch(replica, config.VIPManagerPath)
		r, _ := c.checkedReport()
		require.NotContains(t, r.Text(), "client-fails", "it logs no error")
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			logs := []host.Log{{Source: host.JournalLog, Text: "ERROR\tFailed to get etcd value: user name is empty\n"}}
			f.Services = map[string]host.ServiceState{config.VIPManagerUnit: {Logs: logs}}
		}, replica)
		d := c.diagnosis("client-fails", replica)
		require.Contains(t, d.Cause, "has not loaded "+config.VIPManagerPath)
		require.Contains(t, d.Remedy[0], "systemctl restart vip-manager.service")
	})
}

func TestRejectionOfPatronisOwnClientIsTheCause(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		const reason = "certificate verify failed: unable to get issuer certificate"
		replica, calls := fake.PgHosts[1], 0
		c.World.Machines[replica].Patroni.Python = func(host.Trial) host.Tried {
			calls++
			return host.Tried{Status: 1, Said: reason}
		}
		c.checkedReport()
		require.Zero(t, calls, "it works")
		c.loseEtcd(replica)
		d := c.diagnosis("client-rejected", replica)
		require.Contains(t, d.Message, reason)
		require.Contains(t, d.Cause, "Patroni's own client fails at "+string(probe.StageServerCert))
		require.Contains(t, d.Manual, fake.ClientCA+" (cacert in "+config.PatroniPath+")")
		require.Regexp(t, `>> `+fake.ClientCA+`.* < \S+/ca/ca.crt$`, d.Remedy[0])
	})
}

func TestAuthenticationEnabledByHandIsOneItem(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.enableAuthByHand()
		c.Demote(pg)
		c.loseEtcd(fake.PgHosts...)
		c.initializeScope()
		text := c.requireOneItem(22)
		require.Equal(t, 1, strings.Count(text, "choice 1:"), text)
		require.Regexp(t, `(?s)first  Patroni: .*username.*first  vip-manager: .*etcd-user.*`+
			`choice 1.*pausePatroni.*user add pg-test.*readwrite /pg/pg-test/.*restart vip-manager.*startCluster`, text)
		require.NotContains(t, text, "auth disable")
		require.NotContains(t, text, "as above")
		require.NotContains(t, text, "not known")
		require.NotRegexp(t, `(?m)^! vip:|^! PostgreSQL`, text)
	})
}

func TestEnableAuthIsAdvisedIfItCanGiveTheLogins(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.enableAuthByHand()
		c.Ask("pg_etcd_password: from-the-inventory")
		_, text := c.checkedReport()
		require.Regexp(t, `(?s)choice 1.*etcdrill enableAuth`, text)
		require.NotRegexp(t, `user add|username|auth disable`, text)
	})
}

func TestLostLeaderIsAConsequenceOfALockout(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.Demote(pg)
		_, text := c.checkedReport()
		require.Contains(t, text, "The cause is not known")
		c.enableAuthByHand()
		_, text = c.checkedReport()
		require.Contains(t, text, "also   PostgreSQL cluster pg-test has no leader")
		require.NotContains(t, text, "not known")
	})
}

func TestEachRejectionEndsInACommand(t *testing.T) {
	testenv.Slow(t)
	replica := fake.PgHosts[1]
	rejects := func(reason string) func(*remedyCase, *fake.Machine) {
		return func(_ *remedyCase, m *fake.Machine) { m.Distrust[fake.Hosts[0]+":2379"] = reason }
	}
	for command, prepare := range map[string]func(*remedyCase, *fake.Machine){
		">> " + fake.ClientCA:    rejects("x509: certificate signed by unknown authority"),
		"rotateCerts":            rejects("x509: certificate has expired or is not yet valid"),
		"openssl x509 -req":      rejects("remote error: tls: bad certificate"),
		"reloadConfig -settings": func(c *remedyCase, _ *fake.Machine) { c.restartWith("enable-grpc-gateway: false") },
		"user passwd pg":         func(c *remedyCase, _ *fake.Machine) { c.withLogins().Users["pg"].Password = "other" },
		"enableAuth":             func(c *remedyCase, _ *fake.Machine) { c.withLogins().Roles["pg"] = nil },
		"--dport 2379 -j ACCEPT": func(c *remedyCase, m *fake.Machine) {
			for _, h := range fake.Hosts[:3] {
				c.World.Machines[h].Firewall = "in iptables\n"
				m.Unresponsive[h+":2379"] = true
			}
		},
	} {
		t.Run(command, func(t *testing.T) {
			inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
				prepare(c, c.World.Machines[replica])
				_, text := c.checkedReport()
				require.Regexp(t, `run    .*`+command, text)
			})
		})
	}
}

func (c *remedyCase) withLogins() *fake.Cluster {
	c.GiveClientsLogin("pg")
	c.enableAuthByHand()
	return c.Etcd()
}

func (c *remedyCase) restartWith(setting string) {
	c.AddSettings(setting, fake.Hosts[:3]...)
	c.Waive = []string{"clients-accepted"}
	c.Must(maintenance.Restart{Since: time.Now()})
}
