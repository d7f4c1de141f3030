package fake

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The PostgreSQL hosts and the monitoring host of these tests. PgHosts[0] is the leader.
var PgHosts, InfraHost = Hosts[4:6], Hosts[6]

const VIP = "10.10.10.2"

// WithClients starts n members, PostgreSQL on two hosts, and an infra host.
func (g *Rig) WithClients(n int) *Postgres {
	g.T.Helper()
	g.UpWith()
	pg := g.Postgres("pg-test", VIP, PgHosts...)
	g.Infra(InfraHost)
	g.Write(WithPostgres(n, []string{InfraHost}, map[string][]string{"pg-test": PgHosts}))
	time.Sleep(15 * time.Second)
	return pg
}

func (g *Rig) Content(name, path string) string {
	g.T.Helper()
	f := g.World.Machines[name].File(path)
	require.True(g.T, f.Exists, "%s on %s", path, name)
	return string(f.Content)
}

// ClientsName checks that every client's file lists these members and is otherwise unchanged.
func (g *Rig) ClientsName(before map[string]string, seqs ...int) {
	g.T.Helper()
	for _, h := range PgHosts {
		got, err := config.PatroniEndpoints([]byte(g.Content(h, config.PatroniPath)))
		require.NoError(g.T, err)
		require.True(g.T, config.SameEndpoints(got, ClientURLs(seqs...)), "%s: %v", h, got)
		got, err = config.VIPManagerEndpoints([]byte(g.Content(h, config.VIPManagerPath)))
		require.NoError(g.T, err)
		require.ElementsMatch(g.T, ClientURLs(seqs...), got, h)
		for path, edit := range map[string]func([]byte, []string) ([]byte, error){config.PatroniPath: config.EditPatroni, config.VIPManagerPath: config.EditVIPManager} {
			want, err := edit([]byte(before[h+path]), ClientURLs(seqs...))
			require.NoError(g.T, err)
			require.Equal(g.T, string(want), g.Content(h, path), "only the endpoints have changed")
		}
	}
	require.ElementsMatch(g.T, ClientURLs(seqs...), g.Env(InfraHost))
	got, err := config.PatroniEndpoints([]byte(g.Content(InfraHost, config.PatronictlInfraPath)))
	require.NoError(g.T, err)
	require.True(g.T, config.SameEndpoints(got, ClientURLs(seqs...)))
	var targets []string
	for _, s := range seqs {
		targets = append(targets, fmt.Sprintf("etcd-%d.yml", s))
	}
	require.Equal(g.T, targets, g.World.Machines[InfraHost].Entries("/infra/targets/etcd"))
}

func (g *Rig) ClientFiles() map[string]string {
	files := map[string]string{}
	for _, h := range PgHosts {
		for _, p := range []string{config.PatroniPath, config.VIPManagerPath} {
			files[h+p] = g.Content(h, p)
		}
	}
	return files
}

// Bearers returns the hosts that currently hold the VIP.
func (g *Rig) Bearers() []string {
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	var names []string
	for name, m := range g.World.Machines {
		if m.Addrs[VIP] {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func (g *Rig) Acts(from int) []string {
	return slices.DeleteFunc(slices.Clone(g.World.Sent[from:]), func(s string) bool { return !strings.Contains(s, " on ") })
}

// SpentList starts a cluster with clients, and leaves only one live member in the list of each
// vip-manager.
func (g *Rig) SpentList() {
	g.WithClients(3)
	old := []string{ClientURLs(1)[0], "https://10.10.10.18:2379"}
	for _, h := range PgHosts {
		m := g.World.Machines[h]
		text, err := config.EditVIPManager([]byte(m.Text(config.VIPManagerPath)), old)
		require.NoError(g.T, err)
		m.Lay(config.VIPManagerPath, "root", "postgres", 0o600, string(text))
		m.VIP.List = old
	}
}

// LookedAt returns the findings of status after a single observation.
func (g *Rig) LookedAt() string {
	g.T.Helper()
	v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
	require.NoError(g.T, err)
	return strings.Join(report.ReportOf(v).Findings, "\n")
}

// ShortenPatroniLists leaves only two members in the lists of some running Patronis, so that reloadConfig
// has to edit and reload them.
func (g *Rig) ShortenPatroniLists(names ...string) {
	g.T.Helper()
	for _, name := range names {
		m := g.World.Machines[name]
		text, err := config.EditPatroni([]byte(m.Text(config.PatroniPath)), ClientURLs(1, 2))
		require.NoError(g.T, err)
		m.Replace(config.PatroniPath, m.Text(config.PatroniPath), string(text))
		m.Patroni.Read = string(text)
	}
}
