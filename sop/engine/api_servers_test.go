package engine_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestChangeOfMembersWarnsOfAPIServers(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		content, err := os.ReadFile(g.Inventory())
		require.NoError(t, err)
		content = append(content, "\nkube_control_plane: {hosts: {node1: {}}}\n"...)
		require.NoError(t, os.WriteFile(g.Inventory(), content, 0o600))
		warns := func(p plan.Procedure) bool {
			op := g.Operator()
			_, err := op.Do(p)
			require.NoError(t, err)
			return strings.Contains(op.Transcript(), "--etcd-servers on node1")
		}
		require.False(t, warns(maintenance.Restart{Since: time.Now()}))
		require.True(t, warns(membership.AddMember{Host: fake.Hosts[3]}))
		require.False(t, warns(membership.AddMember{Host: fake.Hosts[3]}), "nothing changes the second time")
	})
}
