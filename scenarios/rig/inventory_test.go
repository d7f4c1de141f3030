package rig

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestCommandsNameHostsAsTheInventoryDoes(t *testing.T) {
	c, err := LayoutRecord{Name: "kubespray", Members: []string{fake.Host10, fake.Host11, fake.Host12}, Spares: []string{fake.Host13}}.Cluster()
	require.NoError(t, err)
	r := &Rig{Layout: c}
	byAddress := []string{"migrate", fake.Host12 + "," + fake.Host13 + ",10.10.10.100", "-waive=survivors:" + fake.Host10}
	byName := []string{"migrate", "node3,node4,10.10.10.100", "-waive=survivors:node1"}
	require.Equal(t, byName, MapHostsInArgs(byAddress, r.ListedAs))
	require.Equal(t, byAddress, MapHostsInArgs(byName, r.Address))
}

func TestLists(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pigsty.yml")
	require.NoError(t, os.WriteFile(path, []byte("all: { children: { etcd: { hosts: { 10.10.10.11: { etcd_seq: 2 }, 10.10.10.10: { etcd_seq: 1 } } } } }\n"), 0o600))
	require.NoError(t, CheckInventoryLists(path, "etcd", []string{"10.10.10.10", "10.10.10.11"}))
	require.ErrorContains(t, CheckInventoryLists(path, "etcd", []string{"10.10.10.10", "10.10.10.12"}), "should be [10.10.10.10 10.10.10.12]")
}
