package inventory_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/inventory"
)

func TestIsOnlyDatabaseGroup(t *testing.T) {
	for text, want := range map[string]bool{
		"[etcd]\ndb1\n":                                            true,
		"db1\n[etcd]\ndb1\n":                                       true,
		"[all]\ndb1\n[etcd]\ndb1\n":                                true,
		"[etcd_a]\ndb1\n[etcd:children]\netcd_a\n":                 true,
		"[etcd]\ndb1\n[patroni:children]\netcd\n[haproxy]\ndb1\n":  true,
		"[etcd]\ndb1\n[etcd:vars]\npg_cluster=a\n[haproxy]\ndb1\n": true,
		"[etcd]\ndb1\n[etcd:vars]\npg_cluster=a\n[patroni]\ndb1\n": false,
		"[etcd]\ndb1\n[databases]\ndb1\n":                          false,
		"[databases]\ndb1\n[etcd:children]\ndatabases\n":           false,
		"[etcd]\ndb2\n":                                            false,
	} {
		inv, err := inventory.Parse("hosts.ini", []byte(text))
		require.NoError(t, err)
		require.Equal(t, want, inv.IsOnlyDatabaseGroup("etcd", "db1"), text)
	}
}
