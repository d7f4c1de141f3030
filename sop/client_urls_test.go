package sop

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
)

func TestIsHostLocal(t *testing.T) {
	for _, u := range []string{"https://127.0.0.1:2379", "http://127.8.0.1:2379", "https://[::1]:2379", "https://[::ffff:127.0.0.1]:2379", "https://0.0.0.0:2379",
		"https://[::]:2379", "https://[0:0:0:0:0:0:0:0]:2379", "https://:2379", "https://LocalHost:2379", "https://localhost.:2379", "https://localhost.localdomain:2379",
		"https://etcd.localhost:2379", "https://ip6-localhost:2379", "unix://etcd:2379", "unixs:/run/etcd.sock", "localhost:2379"} {
		assert.True(t, isHostLocal(u), u)
	}
	for _, u := range []string{"https://10.0.0.1:2379", "https://[fd00::1]:2379", "https://127.example.org:2379", "https://localhost.example.org:2379", "unix1:2379"} {
		assert.False(t, isHostLocal(u), u)
	}
}

// advertise makes every member advertise these URLs. OWN stands for its real one.
func (g *ground) advertise(urls string) {
	for _, e := range g.etcd().members {
		e.advertised = strings.Split(strings.ReplaceAll(urls, "OWN", e.clientURL), ",")
	}
}

func TestHostLocalURLsStayOutOfEveryList(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, urls := range []string{"https://127.0.0.1:2379", "https://0.0.0.0:2379", "https://[::]:2379", "https://localhost:2379,https://[::1]:2379", "https://127.0.0.1:2379,OWN"} {
		t.Run(urls, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.withClients(3)
				before := g.clientFiles()
				g.advertise(urls)
				g.nothingToDo(ReloadConfig{})
				v := g.must(AddMember{Host: hosts[3]}).View
				g.clientsName(before, 1, 2, 3, 4)
				g.referencesName(1, 2, 3, 4)
				env, _ := ClientEnv(v, ClientFiles{})
				require.Equal(t, clientURLs(1, 2, 3, 4), env.Endpoints)
				for _, l := range v.Looks {
					require.False(t, isHostLocal(l.Endpoint), "%s is the admin host, not a member", l.Endpoint)
				}
				g.must(RemoveMember{Host: hosts[1], Stamp: stampNow()})
				g.clientsName(before, 1, 3, 4)
			})
		})
	}
}

// The first release wrote advertised URLs into the lists, whatever they were.
func TestAWildcardInAListIsRepaired(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		before := g.clientFiles()
		g.advertise("https://0.0.0.0:2379")
		n := g.w.machines[pgHosts[1]].files[config.PatroniPath]
		var err error
		n.content, err = config.EditPatroni(n.content, []string{"0.0.0.0:2379"})
		require.NoError(t, err)
		g.must(ReloadConfig{})
		g.clientsName(before, 1, 2, 3)
	})
}

// On a host without a member, 127.0.0.1 is another etcd or a proxy.
func TestALoopbackListElsewhereIsNotOurs(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.advertise("https://127.0.0.1:2379,OWN")
		n := g.w.machines[pgHosts[1]].files[config.PatroniPath]
		var err error
		n.content, err = config.EditPatroni(n.content, []string{"127.0.0.1:2379"})
		require.NoError(t, err)
		g.nothingToDo(ReloadConfig{})
	})
}
