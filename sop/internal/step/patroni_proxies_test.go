package step_test

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

// patroniFinds replaces the line etcd3.hosts in the file of the Patroni on a host.
func patroniFinds(g *fake.Rig, name, lines string) {
	time.Sleep(time.Second)
	n := g.World.Machines[name].Files[config.PatroniPath]
	n.Content, n.Since = regexp.MustCompile(`(?m)^  hosts: .*$`).ReplaceAllLiteral(n.Content, []byte(lines)), time.Now()
}

func restartPatroni(g *fake.Rig, name string) {
	time.Sleep(time.Second)
	g.World.Mu.Lock()
	p := g.World.Machines[name].Patroni
	p.Since, p.Restarts = time.Now(), p.Restarts+1
	g.World.Mu.Unlock()
	time.Sleep(15 * time.Second)
}

func TestPatroniURLFollowsTheMembers(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.WithClients(4)
		h := fake.PgHosts[1]
		patroniFinds(g, h, "  url: https://pg:url-secret@"+fake.Hosts[0]+":2379")
		g.NothingToDo(rollout.ReloadConfig{})
		p := membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}
		op := g.Operator()
		plan, v, err := op.Runner.Explain(g.T.Context(), p)
		require.NoError(t, err)
		require.Contains(t, plan.Text(v), "+  url: https://pg:")
		require.NotContains(t, plan.Text(v), "url-secret")
		_, err = op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.NotContains(t, op.Transcript(), "url-secret")
		require.Contains(t, g.Content(h, config.PatroniPath), "  url: https://pg:url-secret@"+fake.Hosts[1]+":2379\n")
	})
}

func TestPatroniWithProxiesKeepsItsLastMember(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, lines := range map[string]string{
		"hosts": "  hosts: " + fake.Hosts[0] + ":2379\n  use_proxies: true",
		"url":   "  url: https://" + fake.Hosts[0] + ":2379\n  use_proxies: yes",
		"proxy": "  proxy: https://" + fake.Hosts[0],
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 4, func(g *fake.Rig) {
				g.WithClients(4)
				h := fake.PgHosts[1]
				patroniFinds(g, h, lines)
				restartPatroni(g, h)
				p := membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}
				for range 2 { // neither the new file, nor a reload, nor time tells Patroni of the others
					r := g.Refused(g.Operator(), p, "patroni-knows")
					require.Equal(t, h, r.Host)
					require.Contains(t, r.Found, "It was started with "+fake.Hosts[0]+":2379,")
					require.Equal(t, fake.VotersText(1, 2, 3, 4), g.Roles())
					time.Sleep(2 * step.PatroniAsks)
				}
				restartPatroni(g, h)
				g.Must(p)
				require.Equal(t, fake.VotersText(2, 3, 4), g.Roles())
			})
		})
	}
}

func TestPatroniWithProxiesThatKnowsOthers(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.WithClients(4)
		h := fake.PgHosts[1]
		patroniFinds(g, h, "  hosts: "+fake.Hosts[0]+":2379,"+fake.Hosts[1]+":2379\n  use_proxies: true")
		p := membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}
		require.Contains(t, g.Refused(g.Operator(), p, "patroni-knows").Found, "changed after it started")
		patroniFinds(g, h, "  hosts: "+fake.Hosts[0]+":2379,"+fake.Hosts[1]+":2379")
		restartPatroni(g, h)
		g.Must(p)
		g.Must(membership.AddMember{Host: fake.Hosts[0]})
		g.Must(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
	})
}
