package mistake_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/scenario/mistake"
)

// Only the addresses in Roles are compared with the hosts of the lab.
func TestCopyFilesNamesTheAddressThatItReads(t *testing.T) {
	const address = fault.Role("10.10.10.99")
	paths := []string{"/etc/etcd/etcd.conf"}
	require.Contains(t, mistake.CopyFiles(fault.Leader, address, paths).Roles(), address)
	require.Equal(t, []fault.Role{fault.Leader}, mistake.CopyFiles(fault.Leader, fault.Follower, paths).Roles())
}
