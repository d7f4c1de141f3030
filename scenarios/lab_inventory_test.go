package scenarios

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

// The lab's copy of an inventory disables the production-only settings and keeps everything
// else verbatim.
func TestForLab(t *testing.T) {
	const user = `all:
  children:
    etcd: # etcd_seq: never again
      hosts:
        10.10.10.10: { etcd_seq: 1, etcd_version: 3.6.4 }
        10.10.10.11: { etcd_seq: 2, "etcd_version": v3.6.4 }
      vars:
        etcd_cluster: etcd
        etcd_binary: /opt/etcd/bin/etcd
        etcd_binary_from: bin/etcd
        etcd_binary_sha256: 0000000000000000000000000000000000000000000000000000000000000000
        etcd_package: our-etcd
        etcd_package_version: 3.6.4-1*
        etcd_client_cert: /keys/production.crt
        etcd_client_key: /keys/production.key   # etcd's own
        etcd_client_ca: /keys/production-ca.crt
        etcd_data: /srv/etcd
`
	read := func(text []byte) *inventory.Group {
		inv, err := inventory.Parse("inventory", text)
		require.NoError(t, err)
		for _, f := range inv.Lint("etcd") {
			require.NotEqual(t, inventory.Fault, f.Level, "%s", f)
		}
		g, err := inv.Group("etcd")
		require.NoError(t, err)
		return g
	}
	text, left := ForLab([]byte(user), read([]byte(user)), "3.7.3")
	require.Equal(t, user, strings.ReplaceAll(string(text), "production_etcd", "etcd"))
	require.Len(t, left, 4)
	require.Contains(t, left[0], "3.6.4")
	want := read([]byte("all: { children: { etcd: { hosts: { 10.10.10.10: { etcd_seq: 1 }, 10.10.10.11: { etcd_seq: 2 } }, vars: { etcd_data: /srv/etcd } } } }"))
	got := read(text)
	got.Hosts, want.Hosts = nil, nil // their line numbers differ
	require.Equal(t, want, got)

	text, left = ForLab([]byte(user), read([]byte(user)), "3.6.4")
	require.Equal(t, "3.6.4", read(text).Version)
	require.Len(t, left, 3)

	text, left = ForLab([]byte(builtIn), read([]byte(builtIn)), "3.7.3")
	require.Equal(t, builtIn, string(text))
	require.Empty(t, left)
}

// A twin uses the lab's copy of the inventory, and its report lists the settings that the copy
// omits.
func TestTwinOfWhatOnlyProductionHas(t *testing.T) {
	text := builtIn + "        etcd_version: 3.6.4\n        etcd_client_key: /keys/production.key\n        etcd_client_cert: /keys/production.crt\n"
	twin, err := newRehearsal(RehearseSpec{Inventory: []byte(text), Group: "etcd", Args: []string{"restart"}, Version: "3.6.5"})
	require.NoError(t, err)
	for _, copied := range [][]byte{twin.founding, twin.inventory} {
		require.Contains(t, string(copied), "production_etcd_version: 3.6.4")
		require.Contains(t, string(copied), "production_etcd_client_key:")
	}
	require.Contains(t, strings.Join(twin.unknown, "\n"), "etcd_client_key")

	twin, err = newRehearsal(RehearseSpec{Inventory: []byte(strings.Replace(text, "3.6.4", "3.6.16", 1)), Group: "etcd", Args: []string{"restart"}, Version: "3.6.16"})
	require.NoError(t, err)
	require.Contains(t, string(twin.founding), "        etcd_version: 3.6.16", "the twin has it too")

	twin, err = newRehearsal(RehearseSpec{Inventory: []byte(builtIn + "        etcd_version: 3.6.16\n"), Group: "etcd", Args: []string{"createCluster"}})
	require.NoError(t, err)
	require.Equal(t, "3.6.16", twin.version, "nobody runs etcd yet, and this is what is to come")
	require.Contains(t, string(twin.founding), "        etcd_version: 3.6.16")
}
