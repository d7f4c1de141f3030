package twin

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/capture"
)

func siteWith(t *testing.T, clusters int) *capture.Capture {
	t.Helper()
	c := &capture.Capture{Group: "etcd", Hosts: []capture.Host{{Name: first, Address: first, Installation: &capture.Installation{}}}}
	inventory := "all:\n  children:\n    etcd: {hosts: {" + first + ": {etcd_seq: 1}}}\n"
	for i := range clusters {
		primary, replica := fmt.Sprintf("10.1.%d.1", i), fmt.Sprintf("10.1.%d.2", i)
		inventory += fmt.Sprintf("    pg-%02[1]d: {vars: {pg_cluster: pg-%02[1]d}, hosts: {%s: {}, %s: {}}}\n", i, primary, replica)
		c.Hosts = append(c.Hosts, capture.Host{Name: primary, Address: primary}, capture.Host{Name: replica, Address: replica})
	}
	require.NoError(t, c.SetInventory([]byte(inventory)))
	return c
}

func TestTenClustersAreBuiltWhole(t *testing.T) {
	twin, err := New(siteWith(t, MaxClusters))
	require.NoError(t, err)
	require.Len(t, twin.Hosts, 21)
	require.Empty(t, twin.Unlike)
}

func TestSampleHasTheUnusualClusters(t *testing.T) {
	c := siteWith(t, 30)
	c.Host("10.1.20.2").Reach = capture.Down
	c.Diagnoses = []capture.Diagnosis{{ID: "stale-endpoints", Host: "10.1.21.1"}}
	c.Host("10.1.22.1").Installation = &capture.Installation{}
	c.Admin.Pending = []string{"10.1.15.1", "10.1.20.2"}
	twin, err := New(c)
	require.NoError(t, err)

	require.Equal(t, []string{"20 of the 30 PostgreSQL clusters, with 40 hosts: the twin has only " +
		"pg-00, pg-22, pg-20, pg-21, pg-01, pg-02, pg-03, pg-04, pg-05, pg-06"}, twin.Unlike)
	require.Equal(t, twin.Unlike[0], twin.SampleNote)
	require.Len(t, twin.Hosts, 21)
	require.Equal(t, []string{"10.1.20.2"}, twin.Admin.Pending)
	require.True(t, twin.LeavesOut("10.1.15.1"))
	group, err := twin.EtcdGroup()
	require.NoError(t, err)
	require.Len(t, group.Postgres, 20)
	require.Len(t, c.Hosts, 61, "the capture stays as it is")
}
