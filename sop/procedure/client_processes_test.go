package procedure_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

func TestAClientIsAProcess(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	member := fake.Hosts[1]
	for _, c := range []struct {
		name, from string
		process    host.SocketOwner
		refused    string
	}{
		{"confd on the member's host", member, host.SocketOwner{PID: 81, Program: "confd"}, "confd (PID 81) on " + member},
		{"an API server on loopback", "127.0.0.1", host.SocketOwner{PID: 82, Program: "kube-apiserver"}, "kube-apiserver (PID 82) on " + member},
		{"a service beside Patroni", fake.PgHosts[0], host.SocketOwner{PID: 83, Program: "billing"}, "billing (PID 83) on " + fake.PgHosts[0]},
		{"etcd as a proxy", member, host.SocketOwner{PID: 84, Program: "etcd grpc-proxy"}, "etcd grpc-proxy (PID 84)"},
		{"etcd's own gateway", member, host.SocketOwner{PID: 85, Program: "etcd"}, ""},
		{"Patroni", fake.PgHosts[0], host.SocketOwner{PID: 86, Program: "patroni"}, ""},
		{"a scraper", fake.InfraHost, host.SocketOwner{PID: 87, Program: "victoria-metrics"}, ""},
		{"the backup timer", fake.InfraHost, host.SocketOwner{PID: 88, Program: "7f3a", IsEtcdrill: true}, ""},
		{"a tunnel", member, host.SocketOwner{PID: 89, Program: "sshd-session"}, ""},
	} {
		for _, p := range []plan.Procedure{auth.EnableAuth{}, maintenance.StopMember{Hosts: []string{member}}} {
			t.Run(c.name+"/"+p.String(), func(t *testing.T) {
				fake.InFakeTime(t, 3, func(g *fake.Rig) {
					g.WithClients(3)
					g.Ask("pg_etcd_password: hush")
					source := g.World.Machines[c.from]
					if source == nil {
						source = g.World.Machines[member]
					}
					source.Sockets = map[string]host.SocketOwner{c.from + ":4000": c.process}
					g.World.Machines[member].Callers = []string{c.from + ":4000"}

					pl, v, err := g.AsRoot().Runner.ExplainFully(g.T.Context(), p)
					require.NoError(t, err)
					var found string
					for _, need := range slices.Concat(pl.Needs, pl.FirstCheck(v)) {
						if why := need.Holds(v); why != nil && (need.Name == "unknown-clients" || need.Name == "stale-clients") {
							found = why.Error()
						}
					}
					require.Equal(t, c.refused == "", found == "", found)
					require.Contains(t, found, c.refused)
				})
			})
		}
	}
}
