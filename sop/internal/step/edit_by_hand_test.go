package step_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestRefusalNamesEveryLoopbackListAndItsReplacement(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		name := fake.Hosts[0]
		local, err := config.EditPatroni([]byte(g.Content(name, config.PatroniPath)), []string{"127.0.0.1:2379"})
		require.NoError(t, err)
		g.PutFile(name, config.PatroniPath, string(local))
		g.PutFile(name, "/etc/patroni/dcs.yml", "etcd3:\n  host: 127.0.0.1:2379\n")
		g.Waive = []string{safeguard.Spare}
		remove := membership.RemoveMember{Host: name, Stamp: fake.StampNow()}
		hint := g.Refusal(g.Operator(), remove, safeguard.ReferencesEditable).Hint.String()
		require.Contains(t, hint, config.PatroniPath)
		require.Contains(t, hint, "/etc/patroni/dcs.yml")
		require.Contains(t, hint, `"hosts: `+fake.Hosts[1]+":2379,"+fake.Hosts[2]+`:2379"`)
	})
}

func TestListOfNamesFromTheHostsFileNeedsNoEditByHand(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		name := fake.PgHosts[0]
		byName, err := config.EditPatroni([]byte(g.Content(name, config.PatroniPath)), []string{"a:2379", "b:2379", "c:2379"})
		require.NoError(t, err)
		g.PutFile(name, config.PatroniPath, string(byName))
		g.PutFile(name, view.HostsFile, fake.Hosts[0]+" a\n"+fake.Hosts[1]+" b\n"+fake.Hosts[2]+" c\n")
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		listed, err := config.PatroniEndpoints([]byte(g.Content(name, config.PatroniPath)))
		require.NoError(t, err)
		require.True(t, config.SameEndpoints(listed, []string{"b:2379", "c:2379", fake.Hosts[3] + ":2379"}), listed)
	})
}
