package diagnose_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

// requireOneItem returns the text of the only problem that status prints.
func (c *remedyCase) requireOneItem(maxLines int) string {
	_, text := c.checkedReport()
	c.T.Log("\n! " + text)
	var items []string
	for _, d := range fake.Due(c.status()) {
		if d.Depends.On == "" {
			items = append(items, d.Rule.ID)
		}
	}
	require.Len(c.T, slices.Compact(items), 1, text)
	text, _, _ = strings.Cut(text, "\n- ")
	require.LessOrEqual(c.T, strings.Count(text, "\n")+1, maxLines, text)
	return text
}

func TestLeaderlessClusterGetsOnlyChoices(t *testing.T) {
	testenv.Slow(t)
	first, second := fake.PgHosts[0], fake.PgHosts[1]
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.Demote(pg)
		c.World.Machines[first].Patroni.OtherRecords = true // so the rule has a doubt
		for behind, best := range map[string]string{first: "pg-test-2", second: "pg-test-1"} {
			c.World.Machines[first].Patroni.Lacks, c.World.Machines[second].Patroni.Lacks = 0, 0
			c.World.Machines[behind].Patroni.Lacks = 100
			d := c.diagnosis("postgres-without-leader", "")
			require.Equal(t, []string{"etcdrill status"}, d.Remedy)
			require.Len(t, d.Choices, 1)
			require.Contains(t, d.Choices[0].Commands[0], "failover pg-test --candidate "+best)
			require.Contains(t, d.Choices[0].OnlyIf, "no PostgreSQL of this cluster runs as a primary")
			require.Contains(t, d.Choices[0].Loses, "has not received")
		}

		c.World.Machines[first].Patroni.On = false
		d := c.diagnosis("postgres-without-leader", "")
		require.Equal(t, []string{"etcdrill status"}, d.Remedy)
		require.Len(t, d.Choices, 2)
		require.Regexp(t, first+".*systemctl start patroni.service", d.Choices[0].Commands[0])
		require.Equal(t, first+" was the last primary", d.Choices[0].OnlyIf)
		require.Contains(t, d.Choices[1].OnlyIf, "PostgreSQL on "+first+" is stopped and stays so")
		c.requireOneItem(20)

		c.World.Machines[first].Reach = false
		d = c.diagnosis("postgres-without-leader", "")
		require.Len(t, d.Choices, 1)
		require.Contains(t, d.Choices[0].OnlyIf, "PostgreSQL on "+first+" is stopped and stays so")
	})
}

func TestPatroniOfAnotherEtcdIsRestartedOnlyAsAReplica(t *testing.T) {
	testenv.Slow(t)
	primary, replica := fake.PgHosts[0], fake.PgHosts[1]
	inClientSite(t, func(c *remedyCase, _ *fake.Postgres) {
		restarts := func(name string) bool {
			return strings.Contains(c.diagnosis("patroni-inconsistent", name).Text(), "systemctl restart")
		}
		c.World.Machines[replica].Patroni.Elsewhere = true
		require.True(t, restarts(replica))
		c.requireOneItem(20)

		c.World.Machines[primary].Patroni.Elsewhere = true
		require.False(t, restarts(replica), "this etcd has no leader key, so it would be promoted")
		require.False(t, restarts(primary))
	})
}

type prober interface {
	Probe(context.Context, probe.Request) probe.Result
}

// clientsLog gives a unit a journal on each host. Unlike with amend, the clients can still be probed.
func (c *remedyCase) clientsLog(unit, journal string) {
	addLog := func(_ host.Question, f *host.Facts) {
		logs := []host.Log{{Source: host.JournalLog, Text: journal}}
		f.Services = map[string]host.ServiceState{unit: {Logs: logs}}
	}
	newRun := c.newRun
	c.newRun = func() *fake.Operator {
		op := newRun()
		reach := op.Site.Hosts
		op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
			h, err := reach(spec)
			require.NoError(c.T, err)
			return struct {
				amendedHost
				prober
			}{amendedHost{h, addLog}, h.(prober)}, nil
		}
		return op
	}
}

func TestReloadAndRestartAfterOneCorrectionAreOneItem(t *testing.T) {
	inClientSite(t, func(c *remedyCase, pg *fake.Postgres) {
		c.withLogins()
		c.loseEtcd(fake.PgHosts...)
		for _, name := range fake.PgHosts {
			c.touch(name, config.PatroniPath)
			c.touch(name, config.VIPManagerPath)
		}
		c.clientsLog(config.VIPManagerUnit, "ERROR\tFailed to get etcd value: user name is empty\n")
		_, text := c.checkedReport()
		require.Equal(t, 1, strings.Count(text, "[patroni-without-etcd]"), text)
		require.Equal(t, 2, strings.Count(text, "  only if "), "the primary's restart has another condition:\n%s", text)

		c.Demote(pg)
		c.initializeScope()
		require.Regexp(t, `(?s)also   vip-manager.*run .*pausePatroni.*startCluster.*run .*restart vip-manager`, c.requireOneItem(24))
	})
}

func TestClosedClientPortsAreOneItem(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		time.Sleep(time.Minute)
		c := &remedyCase{Rig: g}
		for _, name := range fake.Hosts[:3] {
			g.World.Machines[name].Hidden = true
		}
		c.amend(func(_ string, _ host.Question, f *host.Facts) {
			for url := range f.HTTP { // each member answers on its own host
				f.HTTP[url] = host.Reply{Status: 200}
			}
		}, fake.Hosts[:3]...)
		require.Regexp(t, `(?s)\[cluster-unreachable\].*also .*\[client-url-unreachable\].*-tunnel`, c.requireOneItem(20))
	})
}

func TestFaultsOfAReportAreFound(t *testing.T) {
	const unknown, known = "  cause  The cause is not known.\n", "  also   b\n    cause  The disk is full.\n"
	require.Len(t, fake.DeniedCauses("! a\n"+unknown+known), 1)
	require.Empty(t, fake.DeniedCauses("! a\n"+unknown+"! c\n"+known), "that is another item")

	deadEnds := func(d report.Diagnosis) []string {
		d.ID, d.Severity = "patroni-new", advice.SeverityError
		return fake.ClientDeadEnds(report.Report{Diagnoses: []report.Diagnosis{d}})
	}
	require.NotEmpty(t, deadEnds(report.Diagnosis{Manual: "See:\n  patronictl list", Remedy: []string{"etcdrill status"}}))
	require.Empty(t, deadEnds(report.Diagnosis{Choices: []report.Choice{{Commands: []string{"patronictl failover"}}}}))
}
