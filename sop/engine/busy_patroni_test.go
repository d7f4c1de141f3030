package engine_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
)

func TestNoActionInterruptsPatroniUnannounced(t *testing.T) {
	const rewinding, starting = "worker rewind 9\nserver none 0", "server starting 9\nstandby file 0"
	const refused, named, silent = "refused", "named", "silent"
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		primary, replica := fake.Hosts[0], fake.Hosts[1]
		machine := g.World.Machines[replica]
		row := func(situation, want, processes string, all acts) {
			machine.Patroni.Processes = processes
			machine.Patroni.Down = processes != ""
			v := g.LookAtHosts()
			pl, got := initialPlanOf(g.T, v, all), silent
			if objection(pl, v, safeguard.PatroniBusy) != nil {
				got = refused
			} else if strings.Contains(strings.Join(pl.WarningTexts(), ""), "interrupts that") {
				got = named
			}
			require.Equal(g.T, want, got, situation)
		}
		patroni := func(verb host.Verb, on string) acts { return acts{systemctl(verb, on, config.PatroniUnit)} }

		row("a stop during a rewind", refused, rewinding, patroni(host.Stop, replica))
		row("a restart during a rewind", refused, rewinding, patroni(host.Restart, replica))
		row("a stop during a start", named, starting, patroni(host.Stop, replica))
		row("a stop of a replica that serves", silent, "", patroni(host.Stop, replica))
		row("a stop on another host", silent, rewinding, patroni(host.Stop, primary))
		row("the unit is only enabled", silent, rewinding, patroni(host.Enable, replica))
		row("a restart of etcd", silent, rewinding, acts{restartOn(replica)})

		machine.DependOnEtcd(fake.Dependent(config.PatroniUnit, requiresEtcd))
		row("Patroni goes down with that restart", refused, rewinding, acts{restartOn(replica)})
		row("but not with a stop of another unit", silent, rewinding, acts{systemctl(host.Stop, replica, "x.service")})

		machine.Patroni.On = false
		row("pg_rewind has outlived its Patroni", silent, rewinding, patroni(host.Stop, replica))
	})
}
