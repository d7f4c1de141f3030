package engine_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

const requiresEtcd = "Requires=etcd.service"

func TestWhatGoesDownWithEtcd(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		primary, replica := fake.Hosts[0], fake.Hosts[1]
		const refused, named, silent = "refused", "named", "silent"
		row := func(situation, want, on string, all acts, units ...host.Dependent) {
			g.World.Machines[on].DependOnEtcd(units...)
			defer g.World.Machines[on].DependOnEtcd()
			v := g.LookAtHosts()
			pl, got := initialPlanOf(g.T, v, all), silent
			if objection(pl, v, safeguard.DependentUnits) != nil {
				got = refused
			} else if strings.Contains(strings.Join(textfmt.Strings(pl.FollowUps()), ""), units[0].Name) {
				got = named
			}
			require.Equal(g.T, want, got, situation)
		}
		unit := func(name string) host.Dependent { return fake.Dependent(name, requiresEtcd) }
		patroniUnit, restart := unit(config.PatroniUnit), acts{restartOn(replica)}
		stopped, retired, partOf, renamed := patroniUnit, patroniUnit, patroniUnit, unit("db.service")
		stopped.Runs = false
		retired.Runs, retired.Enabled = false, false
		partOf.Runs, partOf.Directive = false, "PartOf"
		renamed.Program = "/usr/pgsql-16/bin/postgres"
		remove := func(file string) plan.Act { return plan.On{Host: replica, Act: host.RemoveFile{Path: file}} }
		removeUnit := remove("/etc/systemd/system/etcd.service")

		row("a restart", refused, replica, restart, patroniUnit)
		row("a stop", refused, replica, acts{stopOn(replica)}, patroniUnit)
		row("a removal from the member list", refused, replica, acts{expelOn(replica)}, patroniUnit)
		row("a start", silent, replica, acts{startOn(replica)}, patroniUnit)
		row("a restart on another host", silent, primary, restart, patroniUnit)
		row("vip-manager", refused, replica, restart, unit(config.VIPManagerUnit))
		row("PostgreSQL's own unit", refused, replica, restart, unit("postgresql@17-main.service"))
		row("PostgreSQL under another name", refused, replica, restart, renamed)
		row("through a target", refused, replica, restart,
			unit("db.target"), fake.Dependent(config.PatroniUnit, "PartOf=db.target"))
		row("only a target", silent, replica, restart, unit("db.target"))
		row("an exporter", named, replica, restart, unit("postgres_exporter.service"))
		row("a service that a stop leaves down", refused, replica, acts{stopOn(replica)}, unit("app.service"))
		row("a timer that a stop leaves down", named, replica, acts{stopOn(replica)}, unit("backup.timer"))
		row("a restart beside a stopped Patroni", silent, replica, restart, stopped)
		row("a stopped Patroni loses the unit", refused, replica, acts{removeUnit}, stopped)
		row("a stopped Patroni, and etcd loses its file", refused, replica, acts{remove(config.ConfPath)}, stopped)
		row("a stopped Patroni, and etcd is masked", refused, replica,
			acts{systemctl(host.Mask, replica, config.UnitName)}, stopped)
		row("another unit is masked", silent, replica, acts{systemctl(host.Mask, replica, "x.service")}, stopped)
		row("the unit comes back", silent, replica, acts{removeUnit, startOn(replica)}, stopped)
		row("a disabled Patroni loses the unit", silent, replica, acts{removeUnit}, retired)
		row("PartOf= does not block a start", silent, replica, acts{removeUnit}, partOf)
		row("etcd is enabled beside a stopped Patroni", silent, replica,
			acts{systemctl(host.Enable, replica, config.UnitName)}, stopped)
		row("the target that Patroni requires is only part of etcd", silent, replica, acts{removeUnit},
			fake.Dependent("db.target", "PartOf=etcd.service"), fake.Dependent(config.PatroniUnit, "Requires=db.target"))
		row("Patroni is only part of a target that requires etcd", silent, replica, acts{removeUnit},
			unit("db.target"), fake.Dependent(config.PatroniUnit, "PartOf=db.target"))
		startedByHand := patroniUnit
		startedByHand.Enabled = false
		row("a Patroni that was started by hand loses the unit", refused, replica, acts{removeUnit}, startedByHand)

		outage := acts{stopOn(primary), stopOn(replica), stopOn(fake.Hosts[2])}
		row("an outage without a pause stops a replica", refused, replica, outage, patroniUnit)
		outage = append(acts{plan.PausePatroni{Prefix: "/pg/pg-test/"}}, outage...)
		row("a planned outage stops the primary", refused, primary, outage, patroniUnit)
		row("a planned outage stops a replica", named, replica, outage, patroniUnit)
		row("a planned outage stops vip-manager", named, primary, outage, unit(config.VIPManagerUnit))
		row("a planned outage stops an unknown PostgreSQL", refused, replica, outage, renamed)
		renamed.Runs = false
		row("a planned outage takes the unit from a stopped PostgreSQL", named, replica, append(outage, removeUnit), renamed)

		g.StopEtcd(primary, fake.Hosts[2])
		row("a repair stops a replica that failsafe mode needs", refused, replica, restart, patroniUnit)
		g.World.Machines[primary].Patroni.Paused = true
		row("a repair stops a replica of a paused primary", named, replica, restart, patroniUnit)
		g.Demote(g.World.Machines[primary].Patroni.Pg)
		row("a repair without a primary", named, replica, restart, patroniUnit)
		g.World.Machines[replica].Patroni.Silent = true
		row("a repair stops what may be the primary", refused, replica, restart, patroniUnit)
	})
}

func TestOneRefusalHasTheEditsForAllHosts(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		packaged := fake.Dependent(config.PatroniUnit, requiresEtcd)
		packaged.File = "/usr/lib/systemd/system/patroni.service"
		g.World.Machines[fake.Hosts[0]].DependOnEtcd(fake.Dependent(config.PatroniUnit, requiresEtcd))
		g.World.Machines[fake.Hosts[1]].DependOnEtcd(fake.Dependent(config.PatroniUnit, requiresEtcd+" data.mount"))
		g.World.Machines[fake.Hosts[2]].DependOnEtcd(packaged)
		restart := maintenance.Restart{Since: time.Now()}
		hint := g.Refusal(g.Operator(), restart, safeguard.DependentUnits).Hint.String()
		require.Equal(g.T, 1, strings.Count(hint, "sed -i"), hint)
		require.Contains(g.T, hint, "on "+fake.Hosts[1]+", remove etcd.service from Requires=")
		require.Contains(g.T, hint, "copy "+packaged.File+" to /etc/systemd/system/patroni.service")

		g.Waive = []string{safeguard.DependentUnits + ":" + fake.Hosts[0]}
		require.Equal(g.T, fake.Hosts[1], g.Refusal(g.Operator(), restart, safeguard.DependentUnits).Host)

		g.Waive = []string{safeguard.DependentUnits}
		result, err := afterRestartOn(g, fake.Hosts[0], g.World.Machines[fake.Hosts[0]].RestartPostgres).Do(restart)
		require.NoError(g.T, err, "the waiver has announced that")
		require.Len(g.T, result.PostgresChanges, 1)
	})
}

func TestDependencyThatAppearsDuringARunIsRefused(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		op := afterRestartOn(g, fake.Hosts[0], func() {
			g.World.Machines[fake.Hosts[1]].DependOnEtcd(fake.Dependent(config.PatroniUnit, requiresEtcd))
		})
		require.True(g.T, g.Refused(op, maintenance.Restart{Since: time.Now()}, safeguard.DependentUnits).Changed)
	})
}

func TestPlanSaysThatDependentsAreUnknown(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		name := fake.Hosts[1]
		v := g.LookAtHosts()
		units := v.HostOrZero(name).Facts.Units
		unit := units[config.UnitName]
		unit.DependentsProblem = "too old"
		units[config.UnitName] = unit
		want := "it is not known which units stop together with etcd on " + name + ": too old"
		require.Contains(g.T, initialPlanOf(g.T, v, acts{restartOn(name)}).WarningTexts(), want)
		require.NotContains(g.T, initialPlanOf(g.T, v, acts{startOn(name)}).WarningTexts(), want)
	})
}
