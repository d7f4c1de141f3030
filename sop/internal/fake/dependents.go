package fake

import (
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// WithPostgresOnMembers creates a cluster of three whose hosts also run PostgreSQL. The first has the
// primary, and the last has etcd's leader.
func (g *Rig) WithPostgresOnMembers() *Postgres {
	g.T.Helper()
	g.UpWith()
	g.Lead(Hosts[2])
	pg := g.Postgres("pg-test", VIP, Hosts[:3]...)
	g.Write(WithPostgres(3, nil, map[string][]string{"pg-test": Hosts[:3]}))
	time.Sleep(15 * time.Second)
	return pg
}

// Dependent returns a unit in /etc that runs, is enabled, and has a line such as "Requires=etcd.service".
func Dependent(name, line string) host.Dependent {
	directive, units, _ := strings.Cut(line, "=")
	return host.Dependent{
		Name:      name,
		Directive: directive,
		On:        strings.Fields(units)[0],
		File:      "/etc/systemd/system/" + name,
		Line:      line,
		Runs:      true,
		Enabled:   true,
	}
}

// DependOnEtcd sets the units that systemd reports as the dependents of etcd. The fake does not stop them.
func (m *Machine) DependOnEtcd(units ...host.Dependent) {
	m.Reloaded = map[string]host.Unit{m.W.UnitName: {Dependents: units}}
	for _, u := range units {
		m.Reloaded[u.Name] = host.Unit{Requires: []string{u.On}}
	}
}

// RestartPostgres gives the instance a new start time.
func (m *Machine) RestartPostgres() { m.Patroni.demoted = time.Now() }
