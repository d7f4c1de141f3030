package view_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output/describe"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestIsHostLocal(t *testing.T) {
	for _, u := range []string{"https://127.0.0.1:2379", "http://127.8.0.1:2379", "https://[::1]:2379", "https://[::ffff:127.0.0.1]:2379", "https://0.0.0.0:2379",
		"https://[::]:2379", "https://[0:0:0:0:0:0:0:0]:2379", "https://:2379", "https://LocalHost:2379", "https://localhost.:2379", "https://localhost.localdomain:2379",
		"https://etcd.localhost:2379", "https://ip6-localhost:2379", "unix://etcd:2379", "unixs:/run/etcd.sock", "localhost:2379"} {
		assert.True(t, view.IsHostLocal(u), u)
	}
	for _, u := range []string{"https://10.0.0.1:2379", "https://[fd00::1]:2379", "https://127.example.org:2379", "https://localhost.example.org:2379", "unix1:2379"} {
		assert.False(t, view.IsHostLocal(u), u)
	}
}

// advertise makes every member advertise these URLs. OWN stands for its real one.
func advertise(g *fake.Rig, urls string) {
	for _, e := range g.Etcd().Members {
		e.Advertised = strings.Split(strings.ReplaceAll(urls, "OWN", e.ClientURL), ",")
	}
}

func TestHostLocalURLsStayOutOfEveryList(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, urls := range []string{"https://127.0.0.1:2379", "https://0.0.0.0:2379", "https://[::]:2379", "https://localhost:2379,https://[::1]:2379", "https://127.0.0.1:2379,OWN"} {
		t.Run(urls, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				before := g.ClientFiles()
				advertise(g, urls)
				g.NothingToDo(rollout.ReloadConfig{})
				v := g.Must(membership.AddMember{Host: fake.Hosts[3]}).View
				g.ClientsName(before, 1, 2, 3, 4)
				g.ReferencesName(1, 2, 3, 4)
				env, _ := describe.ClientEnv(v, view.ClientFiles{})
				require.Equal(t, fake.ClientURLs(1, 2, 3, 4), env.Endpoints)
				for _, l := range v.Looks {
					require.False(t, view.IsHostLocal(l.Endpoint), "%s is the admin host, not a member", l.Endpoint)
				}
				g.Must(membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()})
				g.ClientsName(before, 1, 3, 4)
			})
		})
	}
}

// The first release wrote advertised URLs into the lists, whatever they were.
func TestAWildcardInAListIsRepaired(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		before := g.ClientFiles()
		advertise(g, "https://0.0.0.0:2379")
		n := g.World.Machines[fake.PgHosts[1]].Files[config.PatroniPath]
		var err error
		n.Content, err = config.EditPatroni(n.Content, []string{"0.0.0.0:2379"})
		require.NoError(t, err)
		g.Must(rollout.ReloadConfig{})
		g.ClientsName(before, 1, 2, 3)
	})
}

// On a host without a member, 127.0.0.1 is another etcd or a proxy.
func TestALoopbackListElsewhereIsNotOurs(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		advertise(g, "https://127.0.0.1:2379,OWN")
		n := g.World.Machines[fake.PgHosts[1]].Files[config.PatroniPath]
		var err error
		n.Content, err = config.EditPatroni(n.Content, []string{"127.0.0.1:2379"})
		require.NoError(t, err)
		g.NothingToDo(rollout.ReloadConfig{})
	})
}
