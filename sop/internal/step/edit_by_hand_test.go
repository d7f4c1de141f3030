package step_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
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
		remove := procedure.RemoveMember{Host: name, Stamp: fake.StampNow()}
		hint := g.Refusal(g.Operator(), remove, safeguard.ReferencesEditable).Hint
		require.Contains(t, hint, config.PatroniPath)
		require.Contains(t, hint, "/etc/patroni/dcs.yml")
		require.Contains(t, hint, `"hosts: `+fake.Hosts[1]+":2379,"+fake.Hosts[2]+`:2379"`)
	})
}
