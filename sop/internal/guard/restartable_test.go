package guard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
)

func TestRestartNeedsFilesThatTheUserCanRead(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		m := g.World.Machines[fake.Hosts[1]]
		m.Mkdir(config.ConfDir, "root", "root", 0o750)
		const found = "/etc/etcd has the owner root:root and mode 0750"
		require.Contains(t, strings.Join(strings.Fields(report.ReportOf(g.Examine()).Text()), " "), found)
		require.Contains(t, g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "settings-readable").Found, found)

		m.Hidden = true // without its certificate, a real member accepts no new connection
		require.Contains(t, strings.Join(strings.Fields(report.ReportOf(g.Examine()).Text()), " "), found)
		m.Hidden = false

		m.Mkdir(config.ConfDir, "root", "ssl-cert", 0o750)
		g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, "settings-readable")
		m.Users["ssl-cert"] = true
		m.Replace(config.UnitPath, "[Service]\n", "[Service]\nSupplementaryGroups=ssl-cert\n")
		g.Must(maintenance.Restart{Since: time.Now()})
	})
}

func TestUpgradeChecksTheFilesAfterAPackageIsInstalled(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.StepID == plan.StepInstallRelease && r.State == journal.Answered {
				g.World.Machines[r.Host].Mkdir(config.ConfDir, "root", "root", 0o750)
			}
		}
		require.Contains(t, g.Refused(op, maintenance.Upgrade{Version: "3.7.3"}, "settings-readable").Found, "the user etcd cannot read")
		require.Equal(t, fake.RunningText("3.6.16", 3), g.Running())

		for _, m := range g.World.Machines {
			require.Equal(t, "3.6.16", m.Version, "the old binary is back")
			m.Mkdir(config.ConfDir, "etcd", "etcd", 0o750)
		}
		g.Must(maintenance.Upgrade{Version: "3.7.3"})
	})
}

func TestRepairWritesNoHTTPSWithoutACertificate(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        etcd_scheme: http\n"))
		g.UpWith()
		g.Write(fake.InventoryText(3, "", "        etcd_scheme: https\n"))
		r := g.Refusal(g.Operator(), membership.RepairMember{Hosts: fake.Hosts[2:3], Since: time.Now()}, "settings-readable")
		require.Contains(t, r.Found, "and no cert-file")

		for _, h := range fake.Hosts[:3] { // a real member does not answer at the wrong scheme
			g.World.Machines[h].Hidden = true
		}
		g.Refusal(g.Operator(), membership.RepairMember{Hosts: fake.Hosts[2:3], Since: time.Now()}, "settings-readable")
	})
}

func TestTLSPathsAreComparedAsFiles(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		name := fake.Hosts[1]
		oneUse := guard.TLSFilesHaveOneUse(name, config.ServerKeyPath)
		require.NoError(t, oneUse.Holds(g.Examine()))
		g.EditConf(name, config.CAPath, "../../etc/etcd/server.key")
		require.ErrorContains(t, oneUse.Holds(g.Examine()), config.ServerKeyPath+" is the CA in")
	})
}
