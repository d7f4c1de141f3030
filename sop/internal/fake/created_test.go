package fake_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestCopiedClusterEqualsACreatedOneAndSharesNothing(t *testing.T) {
	var dumps, authorities []string
	for range 3 {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			machine := g.World.Machines[fake.Hosts[0]]
			g.UpWith()
			dumps = append(dumps, g.Dump())
			authorities = append(authorities, g.Content(fake.Hosts[0], config.CAPath))
			require.Same(t, machine, g.World.Machines[fake.Hosts[0]])
			require.Same(t, g.Etcd(), machine.Proc.C)

			g.Must(membership.AddMember{Host: fake.Hosts[3]})
			machine.Files[config.ConfPath].Mode = 0
		})
	}
	require.Equal(t, []string{dumps[0], dumps[0], dumps[0]}, dumps)
	require.Equal(t, authorities[0], authorities[2], "the cluster was created once")

	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.18")
		g.UpWith()
		require.Equal(t, fake.RunningText("3.6.18", 3), g.Running(), "another start is not copied")
	})
}
