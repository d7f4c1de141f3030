package step_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
)

var proxyAddress = fake.InfraHost + ":23790"

// behindProxy gives a replica's Patroni a proxy for the members on some hosts.
func behindProxy(g *fake.Rig, members ...string) {
	g.World.Machines[fake.InfraHost].RunProxy(23790, members...)
	patroniFinds(g, fake.PgHosts[1], "  proxy: https://"+proxyAddress)
	restartPatroni(g, fake.PgHosts[1])
}

func TestChangeOfMembersNamesTheProxysNewList(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		behindProxy(g, fake.Hosts[:3]...)
		warnings := func(p plan.Procedure) string {
			pl, _, err := g.Operator().Runner.Explain(g.T.Context(), p)
			require.NoError(t, err)
			return strings.Join(pl.WarningTexts(), "\n")
		}
		require.Regexp(t, "the proxy at "+proxyAddress+" .* must become "+strings.Join(fake.Hosts[:4], ":2379,")+":2379",
			warnings(membership.AddMember{Host: fake.Hosts[3]}))
		require.NotContains(t, warnings(rollout.ReloadConfig{}), proxyAddress)
	})
}

func TestProxyKeepsItsLastMember(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.WithClients(4)
		behindProxy(g, fake.Hosts[0])
		remove := membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}
		r := g.Refused(g.Operator(), remove, "proxy-knows")
		require.Contains(t, r.Found, "only this member answers through the proxy at "+proxyAddress)
		require.Equal(t, fake.VotersText(1, 2, 3, 4), g.Roles())

		g.World.Machines[fake.InfraHost].RunProxy(23790, fake.Hosts[:2]...)
		g.Must(remove) // the removal is now its first change
	})
}
