package rig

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
	text, left := ForLab([]byte(user), read([]byte(user)), "3.7.5")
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

	text, left = ForLab([]byte(BuiltInInventory), read([]byte(BuiltInInventory)), "3.7.5")
	require.Equal(t, BuiltInInventory, string(text))
	require.Empty(t, left)
}
