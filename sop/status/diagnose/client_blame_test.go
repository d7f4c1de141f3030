package diagnose_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/status/predict"
	"github.com/etcdrill/etcdrill/sop/view"
)

// standsUnder returns the ID of the diagnosis that explains one which needs action.
func (c *remedyCase) standsUnder(v view.View, id string) string {
	for _, d := range fake.Due(v) {
		if d.Rule.ID == id {
			return d.Depends.On
		}
	}
	require.Fail(c.T, "no "+id, "%v", dueIDs(v))
	return ""
}

func waitsForEtcd(m *fake.Machine) { m.Patroni.Silent, m.Patroni.Elsewhere = true, true }

func TestClientStandsUnderItsOnlyMember(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		member, m := fake.Hosts[2], c.World.Machines[fake.PgHosts[1]]
		c.StopEtcd(member)
		waitsForEtcd(m)
		require.Empty(t, c.standsUnder(c.status(), "patroni-start-fails"), "it lists other members")

		list := regexp.MustCompile(`hosts: '.*'`).FindString(m.Text(config.PatroniPath))
		m.Replace(config.PatroniPath, list, "hosts: '"+member+":2379'")
		require.Equal(t, "member-stopped", c.standsUnder(c.status(), "patroni-start-fails"))

		m.Replace(config.PatroniPath, "protocol: https", "protocol: http")
		m.Distrust[fake.Hosts[0]+":2379"] = "x509: certificate signed by unknown authority"
		require.Empty(t, c.standsUnder(c.status(), "client-rejected"), "that is its own fault")
	})
}

func TestPatroniStandsUnderTheFirstMemberThatNeverStarted(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		member := fake.Hosts[2]
		entry := c.Etcd().Members[c.IDOn(member)]
		c.StopEtcd(member)
		entry.ClientURL = ""
		waitsForEtcd(c.World.Machines[fake.PgHosts[1]])
		v := c.status()
		require.Empty(t, c.standsUnder(v, "patroni-start-fails"), "the cluster has agreed on its version")

		leader, _ := v.Leader()
		require.NotEmpty(t, v.LookOf(leader.ID).Cluster)
		v.Looks[0].Cluster = "3.0.0"
		require.Contains(t, c.standsUnder(v, "patroni-start-fails"), "member-")
	})
}

func TestClientsStandUnderThePartitionOfTheirHost(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.Postgres("pg-test", fake.VIP, fake.Hosts[:3]...)
		time.Sleep(time.Minute)
		c, m := &remedyCase{Rig: g, newRun: g.Operator}, g.World.Machines[fake.Hosts[2]]
		block := func(port string) {
			m.Unresponsive[fake.Hosts[0]+port] = true
			m.Unresponsive[fake.Hosts[1]+port] = true
		}
		m.Partitioned = true
		block(":2380")
		c.loseEtcd(m.Name)
		require.Empty(t, c.standsUnder(c.status(), "patroni-without-etcd"), "it can use the other members")

		block(":2379")
		m.VIP.List, m.Addrs[fake.VIP] = nil, true
		v := c.status()
		require.Equal(t, "member-partitioned", c.standsUnder(v, "patroni-without-etcd"))
		require.Empty(t, c.standsUnder(v, "vip-duplicate"))
		require.NotContains(t, diagnosesByID(v), "client-cannot-connect")
	})
}

func TestDuplicateVIPIsReleasedWhereNoPrimaryRuns(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.status()
		for _, name := range fake.PgHosts {
			m := c.World.Machines[name]
			m.VIP.List, m.Addrs[fake.VIP] = nil, true
		}
		replica := c.World.Machines[fake.PgHosts[1]]
		remedy := c.diagnosis("vip-duplicate", "").Remedy
		require.Len(t, remedy, 1)
		require.Regexp(t, replica.Name+".*stop vip-manager.*flush to "+fake.VIP+".*start vip-manager", remedy[0])

		replica.Replace(config.VIPManagerPath, `"pg-test-2"`, "pg-test-1")
		require.NotContains(t, c.diagnosis("vip-duplicate", "").Remedy[0], "start", "it would take the VIP again")

		c.Demote(pg)
		d := c.diagnosis("vip-duplicate", "")
		require.Equal(t, []string{"etcdrill status"}, d.Remedy)
		require.Len(t, d.Choices, 2)
	})
}

func TestOtherNamespaceIsNamed(t *testing.T) {
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		const difference, key = "has the namespace /db/", "/db/pg-test/members/pg-test-2"
		m := c.World.Machines[fake.PgHosts[1]]
		m.Replace(config.PatroniPath, "namespace: /pg/", "namespace: /db/")
		require.Contains(t, textfmt.Strings(c.diagnosis("patroni-inconsistent", m.Name).Evidence)[0], difference)

		m.Patroni.Elsewhere = true
		c.Etcd().Keys[key] = &mvccpb.KeyValue{Key: []byte(key), Value: []byte("{}")}
		d := c.diagnosis("patroni-inconsistent", m.Name)
		require.Contains(t, d.Message, difference)
		require.Contains(t, d.Choices[0].OnlyIf, "saved those rows")
		c.requireOneItem(20)
	})
}

func TestLoggedVerificationNamesTheCAFile(t *testing.T) {
	testenv.Slow(t)
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		m := c.World.Machines[fake.PgHosts[1]]
		waitsForEtcd(m)
		c.clientsLog(config.PatroniUnit, "ERROR: SSLError(Error([('SSL routines', '', 'certificate verify failed')]))\n")
		require.Contains(t, c.diagnosis("client-rejected", m.Name).Manual, fake.ClientCA)

		v := c.status()
		v.Admin.CACert = c.CertOn(fake.Hosts[0]) // like an issuing CA, it has an issuer that is not in the file
		v.Admin.Signer = v.Admin.CACert
		require.Regexp(t, "root CA. Add the certificate of CN=pigsty-ca", diagnosesByID(v)["client-rejected"].Manual)

		m.Patroni.Python = func(host.Trial) host.Tried { return host.Tried{} }
		require.NotContains(t, dueIDs(c.status()), "client-rejected", "its own client works now")

		m.Patroni.Python = nil
		c.touch(m.Name, config.PatroniPath)
		require.Contains(t, c.diagnosis("patroni-start-fails", m.Name).Cause, "needs a restart")
	})
}

func TestFailedRestartOfVIPManagerIsNotAdvisedAgain(t *testing.T) {
	testenv.Slow(t)
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		c.status()
		primary := c.World.Machines[fake.PgHosts[0]]
		primary.VIP.Rejects, primary.Addrs[fake.VIP] = primary.VIP.List[0], false
		v := c.status()
		advised := fake.Due(v)[0].Commands()[0]
		require.Contains(t, strings.Join(advised.Words(), " "), "reloadConfig -vips")

		p, _ := predict.ProcedureOf(advised, v)
		ending := c.Ending(p)
		require.Regexp(t, `Go on: .*status -sudo\nLater: `, ending)

		v.Admin.FailedRun = view.FailedRun{Procedure: p.String(), Error: "another error"}
		require.Empty(t, fake.Due(v)[0].Condition())
		v.Admin.FailedRun.Error = strings.Join(strings.Fields(ending), " ")
		require.Contains(t, fake.Due(v)[0].Condition(), "removed the cause")

		failed := v.Admin.FailedRun
		c.touch(primary.Name, config.VIPManagerPath)
		v = c.status()
		v.Admin.FailedRun = failed
		require.Empty(t, fake.Due(v)[0].Condition(), "its file has changed since")
	})
}

func TestWrongClockIsNamed(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g}
		c.connectionsFail("remote error: tls: expired certificate")
		g.World.Machines[fake.Hosts[0]].Skew = -3 * time.Hour
		require.Regexp(t, `(?s)3h0m0s behind.*Correct the clock`, c.requireOneItem(12))
	})
}

func TestMemoryLimitThatHangsAMemberIsNamed(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g}
		g.World.Machines[fake.Hosts[0]].Hidden = true
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			limits := []host.Limit{{Resource: host.Memory, Used: 1000, Max: 1000}}
			f.Services = map[string]host.ServiceState{config.UnitName: {Limits: limits, MemoryDenied: true}}
		}, fake.Hosts[0])
		require.Regexp(t, `(?s)cause .*out of memory.*set-property etcd.service MemoryMax=2000`, c.requireOneItem(24))
	})
}

func TestFailedUnitOfAnUnusedPackageNeedsNoAction(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g}
		unit := host.Unit{Load: "loaded", Enabled: "enabled", Active: "failed", Exit: 1}
		c.amend(func(_ string, q host.Question, f *host.Facts) {
			if slices.Contains(q.Units, config.VIPManagerUnit) {
				f.Units[config.VIPManagerUnit] = unit
			}
			f.Services = map[string]host.ServiceState{config.VIPManagerUnit: {Result: "exit-code"}}
		}, fake.Hosts[0])
		unit.Args = []string{"/usr/bin/vip-manager", "--dcs-endpoints=${VIP_ENDPOINT}"}
		require.Empty(t, dueIDs(c.status()))
		unit.Args = []string{"/usr/bin/vip-manager", "--config=/etc/lost.yml"}
		require.Contains(t, dueIDs(c.status()), "client-fails")
	})
}

func TestRefusedStartIsNotAdvisedAgainWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[2])
		v := (&remedyCase{Rig: g, newRun: g.Plain}).status()
		require.True(t, fake.Due(v)[0].Commands()[0].Calls(advice.TargetStartMember))

		g.AddSettings("force-new-cluster: true\n", fake.Hosts[2])
		g.Refused(g.Operator(), maintenance.StartMember{Hosts: fake.Hosts[2:3]}, safeguard.SafeSettings)
		v = (&remedyCase{Rig: g, newRun: g.Plain}).status()
		require.Equal(t, []advice.Command{advice.StatusAsRoot()}, fake.Due(v)[0].Commands())
	})
}
