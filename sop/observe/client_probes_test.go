package observe_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// probeOutcomes counts the probes of an observation by kind and outcome.
func probeOutcomes(g *fake.Rig, op *fake.Operator, scope view.Scope) map[string]int {
	v, err := op.Site.Observe(g.T.Context(), scope)
	require.NoError(g.T, err)
	counts := map[string]int{}
	for _, p := range v.ClientProbes() {
		counts[fmt.Sprint(p.Kind, " ", p.Outcome)]++
		require.NotContains(g.T, fmt.Sprint(p), "hush")
	}
	return counts
}

func TestClientProbes(t *testing.T) {
	type counts = map[string]int
	editPatroni := func(old, text string) func(*fake.Rig) {
		return func(g *fake.Rig) { g.World.Machines[fake.PgHosts[0]].Replace(config.PatroniPath, old, text) }
	}
	withAuth := func(g *fake.Rig) { g.GiveClientsLogin("pg"); g.Etcd().Auth = true }
	for name, c := range map[string]struct {
		change func(g *fake.Rig)
		want   counts
	}{
		"login":           {withAuth, counts{"patroni accepted": 6, "vip-manager accepted": 6}},
		"no login":        {func(g *fake.Rig) { g.Etcd().Auth = true }, counts{"patroni rejected": 6, "vip-manager rejected": 6}},
		"v2":              {editPatroni("etcd3:", "etcd:"), counts{"patroni accepted": 3, "patroni rejected": 3, "vip-manager accepted": 6}},
		"no protocol":     {editPatroni("protocol: https", ""), counts{"patroni accepted": 3, "patroni rejected": 3, "vip-manager accepted": 6}},
		"discovery":       {editPatroni("hosts: '", "hosts: "+fake.Hosts[0]+":2379 # '"), counts{"patroni accepted": 6, "vip-manager accepted": 6}},
		"proxies":         {editPatroni("hosts: '", "use_proxies: true\n  hosts: "+fake.Hosts[0]+":2379 # '"), counts{"patroni accepted": 4, "vip-manager accepted": 6}},
		"another cluster": {editPatroni("hosts: '", "hosts: 10.10.10.99:2379 # '"), counts{"patroni accepted": 3, "vip-manager accepted": 6}},
		"common name": {func(g *fake.Rig) {
			withAuth(g)
			conf := &g.World.Machines[fake.Hosts[1]].Proc.Conf
			conf.Other = []config.Setting{{Section: "client-transport-security", Key: "client-cert-auth", Value: "true"}}
		}, counts{"patroni accepted": 4, "patroni rejected": 2, "vip-manager accepted": 6}},
		"firewall": {func(g *fake.Rig) { g.World.Machines[fake.PgHosts[0]].Unresponsive[fake.Hosts[0]+":2379"] = true },
			counts{"patroni accepted": 5, "patroni unreachable": 1, "vip-manager accepted": 5, "vip-manager unreachable": 1}},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				c.change(g)
				op := g.Operator()
				op.User = view.RootName
				require.Equal(t, c.want, probeOutcomes(g, op, view.Scope{AllHosts: true}.ProbeClients()))
			})
		})
	}
}

func TestClientProbesFollowTheScope(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		op := g.Operator()
		require.Empty(t, probeOutcomes(g, op, view.Scope{AllHosts: true}))
		require.Equal(t, map[string]int{"patroni accepted": 2, "vip-manager accepted": 2}, probeOutcomes(g, op, view.Scope{}.ProbeClients(fake.Hosts[1])))
		require.Empty(t, probeOutcomes(g, op, view.Scope{}), "results are not carried over")

		op = g.Operator()
		op.Plain = true
		require.Equal(t, map[string]int{"patroni not checked": 6, "vip-manager not checked": 6}, probeOutcomes(g, op, view.Scope{AllHosts: true}.ProbeClients()))
	})
}

// An acceptingHost counts the requests of its clients.
type acceptingHost struct {
	host.Host
	requests *atomic.Int64
}

func (h acceptingHost) Probe(context.Context, probe.Request) probe.Result {
	h.requests.Add(1)
	return probe.Result{Outcome: probe.Accepted}
}

// probeManyClients returns a function that probes n hosts, each with a Patroni and a vip-manager, against
// three members. It returns the number of requests.
func probeManyClients(g *fake.Rig, n int) func() int {
	g.UpWith()
	g.Postgres("pg-test", fake.VIP, fake.PgHosts...)
	g.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-test": fake.PgHosts}))
	v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
	require.NoError(g.T, err)
	client := v.HostOrZero(fake.PgHosts[0])

	site := withManyClients(g, n, func() error { return host.ErrUnreachable }).Site
	v, err = site.Observe(g.T.Context(), view.Scope{AllHosts: true})
	require.NoError(g.T, err)
	for i, h := range v.Hosts {
		if client.Name = h.Name; strings.HasPrefix(h.Name, "db") {
			v.Hosts[i] = client
		}
	}
	var requests atomic.Int64
	site = g.Operator().Site
	site.Hosts = func(inventory.Host) (host.Host, error) { return acceptingHost{requests: &requests}, nil }
	return func() int {
		site.ProbeClients(g.T.Context(), v, view.Scope{}.ProbeClients())
		return int(requests.Swap(0))
	}
}

func TestEachClientAsksEachMemberOnce(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) { require.Equal(t, 100*2*3, probeManyClients(g, 100)()) })
}

// BenchmarkClientProbes reports the admin host's time for each host, without the network.
func BenchmarkClientProbes(b *testing.B) {
	for _, n := range []int{500, 5000} {
		b.Run(fmt.Sprint("hosts=", n), func(b *testing.B) {
			run := probeManyClients(fake.NewRig(b, fake.TempDir(b), 3), n)
			for b.Loop() {
				require.Equal(b, n*2*3, run())
			}
			b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/host")
		})
	}
}
