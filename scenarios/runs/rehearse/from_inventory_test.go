package rehearse

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

// A twin uses the lab's copy of the inventory, and its report lists the settings that the copy
// omits.
func TestTwinOfWhatOnlyProductionHas(t *testing.T) {
	text := rig.BuiltInInventory + "        etcd_version: 3.6.4\n        etcd_client_key: /keys/production.key\n        etcd_client_cert: /keys/production.crt\n"
	twin, err := newRehearsal(RehearseSpec{Inventory: []byte(text), Group: "etcd", Args: []string{"restart"}, Version: "3.6.5"})
	require.NoError(t, err)
	for _, copied := range [][]byte{twin.FoundingInventory, twin.Inventory} {
		require.Contains(t, string(copied), "production_etcd_version: 3.6.4")
		require.Contains(t, string(copied), "production_etcd_client_key:")
	}
	require.Contains(t, strings.Join(twin.Limits, "\n"), "etcd_client_key")

	twin, err = newRehearsal(RehearseSpec{Inventory: []byte(strings.Replace(text, "3.6.4", "3.6.18", 1)), Group: "etcd", Args: []string{"restart"}, Version: "3.6.18"})
	require.NoError(t, err)
	require.Contains(t, string(twin.FoundingInventory), "        etcd_version: 3.6.18", "the twin has it too")

	twin, err = newRehearsal(RehearseSpec{Inventory: []byte(rig.BuiltInInventory + "        etcd_version: 3.6.18\n"), Group: "etcd", Args: []string{"createCluster"}})
	require.NoError(t, err)
	require.Equal(t, "3.6.18", twin.version, "nobody runs etcd yet, and this is what is to come")
	require.Contains(t, string(twin.FoundingInventory), "        etcd_version: 3.6.18")
}

func TestTwinListsAliasesByAddress(t *testing.T) {
	kubespray, err := rig.LayoutRecord{Name: "kubespray", Members: []string{fake.Host10, fake.Host11, fake.Host12}, Spares: []string{fake.Host13, fake.Host14}}.Cluster()
	require.NoError(t, err)
	content, err := kubespray.Inventory()
	require.NoError(t, err)
	twin, err := newRehearsal(RehearseSpec{Inventory: content, Group: "etcd", Args: []string{"addMember", "node4"}})
	require.NoError(t, err)
	require.Equal(t, []string{"addMember", fake.Host13}, twin.args)
	hosts, err := rig.HostsOf(rig.Spec{Inventory: twin.FoundingInventory, Group: "etcd", Spares: twin.Spares})
	require.NoError(t, err)
	require.Equal(t, []string{fake.Host10, fake.Host11, fake.Host12, fake.Host13}, hosts)
}

func TestTwinListsNumberedAliasesByAddress(t *testing.T) {
	content := "all: {children: {etcd: {hosts: {a: {ansible_host: 10.20.0.1, etcd_seq: 1}}}}}"
	twin, err := newRehearsal(RehearseSpec{Inventory: []byte(content), Group: "etcd", Args: []string{"restart"}})
	require.NoError(t, err)
	require.Equal(t, []string{"10.20.0.1"}, twin.Members)
}
