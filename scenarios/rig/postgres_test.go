package rig

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container"
)

func TestPostgresOfInventory(t *testing.T) {
	content := []byte(BuiltInInventory + `    pg-meta:
      hosts: {10.10.10.10: {pg_seq: 1, pg_role: primary}}
    pg-app:
      hosts: {10.10.10.11: {pg_seq: 1, pg_role: replica}, 10.10.10.30: {pg_seq: 2, pg_role: primary}}
`)
	same, err := WithPostgres(content, "etcd", nil)
	require.NoError(t, err)
	require.Equal(t, content, same)
	require.Equal(t, []string{"10.10.10.30", "10.10.10.11"}, PostgresHosts(content, "etcd"), "the largest cluster, with its primary first")

	lab := container.Info{Subnet: netip.MustParsePrefix("198.19.4.0/24"), Hosts: []string{"198.19.4.2"}}
	for wanted, got := range map[string]string{"198.19.4.9": "198.19.4.9/24", "": "198.19.4.4/24", "10.1.1.1": "198.19.4.4/24"} {
		vip, err := virtualIP(lab, wanted, []byte("admin_ip: 198.19.4.3"))
		require.NoError(t, err)
		require.Equal(t, got, vip.String())
	}
}
