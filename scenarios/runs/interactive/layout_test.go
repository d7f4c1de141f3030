package interactive

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestLayoutInventories(t *testing.T) {
	for _, l := range layout.All() {
		require.NoError(t, scenario.CheckCommand("lab:up -layout="+l.Name))
		lab, err := NewLabLayout(l.Name)
		require.NoError(t, err)
		hosts, err := rig.HostsOf((&rig.Twin{FoundingInventory: lab.Inventory, Layout: l}).RigSpec(rig.Spec{Group: l.Group}))
		require.NoError(t, err)
		require.Equal(t, []string{fake.Host10, fake.Host11, fake.Host12}, hosts, l.Name)
	}
	_, err := NewLabLayout("debian", "fd00::1")
	require.ErrorContains(t, err, "needs IPv4 addresses")
}
