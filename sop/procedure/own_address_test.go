package procedure_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestHostBehindNATIsRefused(t *testing.T) {
	t.Parallel()
	const private = "172.31.0.7"
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		first, second := g.World.Machines[fake.Hosts[0]], g.World.Machines[fake.Hosts[1]]
		first.PrivateAddress, second.PrivateAddress = private, private
		r := g.Refusal(g.Operator(), g.Create(), safeguard.OwnAddress)
		require.Contains(g.T, r.Found, "the host has "+private)
		require.Contains(g.T, r.Hint.String(), "ansible_host: "+first.Name)

		first.PrivateAddress = ""
		g.UpWith()
		g.Refusal(g.Operator(), membership.AddMember{Host: second.Name}, safeguard.OwnAddress)

		g.ReplaceInConf(first.Name, `listen-peer-urls: "https://`+first.Name, `listen-peer-urls: "https://0.0.0.0`)
		g.ReplaceInConf(first.Name, first.Name+":2379,https://127.0.0.1", "0.0.0.0")
		g.Must(maintenance.Restart{Since: time.Now()})
		g.Must(membership.AddMember{Host: second.Name}) // it listens as its sibling does
	})
}

func TestEveryNewHostBindsBeforeTheFirstJoins(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.AddSettings("listen-metrics-urls: http://0.0.0.0:2381", fake.Hosts[0])
		g.Must(maintenance.Restart{Since: time.Now()})
		last := g.World.Machines[fake.Hosts[2]]
		last.Listeners[2381] = "exporter"
		add := membership.AddMember{Host: fake.Hosts[1] + "," + last.Name}
		r := g.Refused(g.Operator(), add, safeguard.OwnAddress)
		require.Contains(g.T, r.Found, "listen tcp 0.0.0.0:2381: bind: address already in use")
		require.Len(g.T, g.LookAtHosts().Members, 1)

		clear(last.Listeners)
		g.Must(add)
	})
}
