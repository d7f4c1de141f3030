package sop

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
)

// patroniFinds replaces the line etcd3.hosts in the file of the Patroni on a host.
func (g *ground) patroniFinds(name, lines string) {
	time.Sleep(time.Second)
	n := g.w.machines[name].files[config.PatroniPath]
	n.content, n.since = regexp.MustCompile(`(?m)^  hosts: .*$`).ReplaceAllLiteral(n.content, []byte(lines)), time.Now()
}

func (g *ground) restartPatroni(name string) {
	time.Sleep(time.Second)
	g.w.mu.Lock()
	p := g.w.machines[name].patroni
	p.since, p.restarts = time.Now(), p.restarts+1
	g.w.mu.Unlock()
	time.Sleep(15 * time.Second)
}

func TestPatroniURLFollowsTheMembers(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 4, func(g *ground) {
		g.withClients(4)
		h := pgHosts[1]
		g.patroniFinds(h, "  url: https://pg:url-secret@"+hosts[0]+":2379")
		g.nothingToDo(ReloadConfig{})
		p := RemoveMember{Host: hosts[0], Stamp: stampNow()}
		op := g.operator()
		plan, v, err := op.Runner.Explain(g.t.Context(), p)
		require.NoError(t, err)
		require.Contains(t, plan.Text(v), "+  url: https://pg:")
		require.NotContains(t, plan.Text(v), "url-secret")
		_, err = op.do(p)
		require.NoError(t, err, op.story())
		require.NotContains(t, op.story(), "url-secret")
		require.Contains(t, g.content(h, config.PatroniPath), "  url: https://pg:url-secret@"+hosts[1]+":2379\n")
	})
}

func TestPatroniWithProxiesKeepsItsLastMember(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, lines := range map[string]string{
		"hosts": "  hosts: " + hosts[0] + ":2379\n  use_proxies: true",
		"url":   "  url: https://" + hosts[0] + ":2379\n  use_proxies: yes",
		"proxy": "  proxy: https://" + hosts[0],
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 4, func(g *ground) {
				g.withClients(4)
				h := pgHosts[1]
				g.patroniFinds(h, lines)
				g.restartPatroni(h)
				p := RemoveMember{Host: hosts[0], Stamp: stampNow()}
				for range 2 { // neither the new file, nor a reload, nor time tells Patroni of the others
					r := g.refused(g.operator(), p, "patroni-knows")
					require.Equal(t, h, r.Host)
					require.Contains(t, r.Found, "It was started with "+hosts[0]+":2379,")
					require.Equal(t, votersText(1, 2, 3, 4), g.roles())
					time.Sleep(2 * PatroniAsks)
				}
				g.restartPatroni(h)
				g.must(p)
				require.Equal(t, votersText(2, 3, 4), g.roles())
			})
		})
	}
}

func TestPatroniWithProxiesThatKnowsOthers(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 4, func(g *ground) {
		g.withClients(4)
		h := pgHosts[1]
		g.patroniFinds(h, "  hosts: "+hosts[0]+":2379,"+hosts[1]+":2379\n  use_proxies: true")
		p := RemoveMember{Host: hosts[0], Stamp: stampNow()}
		require.Contains(t, g.refused(g.operator(), p, "patroni-knows").Found, "changed after it started")
		g.patroniFinds(h, "  hosts: "+hosts[0]+":2379,"+hosts[1]+":2379")
		g.restartPatroni(h)
		g.must(p)
		g.must(AddMember{Host: hosts[0]})
		g.must(RemoveMember{Host: hosts[2], Stamp: stampNow()})
	})
}
