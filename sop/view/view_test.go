package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestViewHelpers(t *testing.T) {
	v := view.View{
		Wanted: inventory.Group{Name: "etcd", Cluster: "etcd", ClientPort: 2379, PeerPort: 2380, Hosts: []inventory.Host{
			{Name: "10.10.10.11", Seq: 1, ClientPort: 2379, PeerPort: 2380}, {Name: "10.10.10.12", Seq: 2, ClientPort: 2379, PeerPort: 2380},
			{Name: "fd00::3", Seq: 3, ClientPort: 2379, PeerPort: 2380},
		}},
		Members: []view.Member{
			{ID: 1, Name: "etcd-2", PeerURLs: []string{"https://10.10.10.11:2380"}, ClientURLs: []string{"https://10.10.10.11:2379"}},
			{ID: 2, Name: "etcd-1", PeerURLs: []string{"https://10.10.10.12:2380"}, ClientURLs: []string{"https://10.10.10.12:2379"}},
			{ID: 3, PeerURLs: []string{"https://[fd00::3]:2380"}, Learner: true},
			{ID: 4, Name: "x", PeerURLs: []string{"https://10.10.10.99:2380"}, ClientURLs: []string{"https://10.10.10.99:2379"}},
		},
		Looks: []view.Look{
			{Endpoint: "https://10.10.10.11:2379", ClusterID: 7, MemberID: 1, Leader: 1, Alarms: []string{"b", "a"}},
			{Endpoint: "https://10.10.10.12:2379", Host: "10.10.10.12", Problem: "connection refused"},
			{Endpoint: "https://10.10.10.99:2379", ClusterID: 7, MemberID: 4, Leader: 1, Alarms: []string{"a"}},
		},
	}
	m, ok := v.At("10.10.10.11")
	require.True(t, ok)
	require.Equal(t, uint64(1), m.ID, "matched by peer URL, never by name")
	_, ok = v.At("10.10.10.13")
	require.False(t, ok)
	require.Equal(t, "fd00::3", v.HostOf(v.Members[2]))
	require.Equal(t, "10.10.10.99", v.HostOf(v.Members[3]), "a stranger's host is its URL's")
	require.Equal(t, view.Votes{Voters: 3, Dead: 1}, v.Votes())
	require.Equal(t, []string{"https://10.10.10.11:2379", "https://10.10.10.99:2379"}, v.Endpoints(), "living voters only")
	require.Equal(t, []string{"https://10.10.10.11:2379", "https://10.10.10.12:2379"}, v.VoterURLs("10.10.10.99"))
	require.Equal(t, []string{"a", "b"}, v.Alarms())
	leader, ok := v.Leader()
	require.True(t, ok)
	require.Equal(t, uint64(1), leader.ID)
	require.Equal(t, uint64(7), v.ClusterID())
	require.False(t, v.Alive(v.Members[1]))
	require.Equal(t, "it has not started yet", v.LookOf(3).Problem)
	missing, extra := guard.InventoryDrift(v)
	require.Empty(t, missing)
	require.Equal(t, []string{"10.10.10.99"}, extra)
	v.Looks[2].Leader = 4
	_, ok = v.Leader()
	require.False(t, ok, "they do not agree")
	require.Equal(t, []uint64{1, 2, 3, 4}, v.IDs())
	require.Equal(t, "8e9e05c52164694d", view.ID(0x8e9e05c52164694d))
	for url, want := range map[string]string{"https://10.10.10.11:2380": "10.10.10.11", "https://[fd00::3]:2380": "fd00::3", "10.10.10.11:2380": "10.10.10.11", "https://host.example:1": "host.example"} {
		require.Equal(t, want, view.HostOfURL(url))
	}
}

// A cluster ID that only a zombie member reports is not taken as the cluster's ID.
func TestClusterIDOfMost(t *testing.T) {
	v := view.View{Looks: []view.Look{{ClusterID: 9}, {ClusterID: 7}, {ClusterID: 7}, {ClusterID: 9, Problem: "dead"}, {ClusterID: 9, Problem: "dead"}}}
	require.Equal(t, uint64(7), v.ClusterID())
	even := view.View{Looks: []view.Look{{ClusterID: 9}, {ClusterID: 7}}, Admin: view.AdminView{ClusterID: 9}}
	for range 50 { // map iteration order must not matter
		require.Equal(t, uint64(9), even.ClusterID(), "the one that was met before")
	}
}

func TestParseBytes(t *testing.T) {
	for text, want := range map[string]int64{"0": 0, "4096": 4096, "64MiB": 64 << 20, "1GiB": 1 << 30, "2KiB": 2 << 10} {
		n, err := textfmt.ParseBytes(text)
		require.NoError(t, err, text)
		require.Equal(t, want, n)
	}
	for _, text := range []string{"", "-1", "1.5GiB", "GiB", "1 GiB", "1G", "9999999999GiB"} {
		_, err := textfmt.ParseBytes(text)
		require.Error(t, err, text)
	}
}
