package rules

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/workload"
)

func TestSplitBlamesTheHostsThatAreNoMembers(t *testing.T) {
	a, b := ServingHost{Name: "A", Cluster: 1}, ServingHost{Name: "B", Cluster: 1}
	other, forced := ServingHost{Name: "C", Cluster: 2}, ServingHost{Name: "C", Cluster: 1, IsApart: true}
	require.NoError(t, NoSplit(Clusters{Hosts: []ServingHost{a, b}, Members: []string{"A"}}), "B is a learner")
	for _, c := range []ServingHost{other, forced} {
		require.ErrorContains(t, NoSplit(Clusters{Hosts: []ServingHost{a, b, c}, Members: []string{"A", "B"}}), "etcd on C serves another cluster")
	}
	require.EqualError(t, NoSplit(Clusters{Hosts: []ServingHost{a, other}, Members: []string{"A", "C"}}), "there are 2 clusters (split brain): one on A; one on C")
}

func TestWritesThatStillFailAreNoPass(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	after := func(ops ...workload.Op) error {
		earlier := workload.Op{Kind: workload.Put, Outcome: workload.OK, Return: time.Second}
		h := &workload.History{Header: workload.Header{Base: base}, Ops: append([]workload.Op{earlier}, ops...)}
		return LastWrites(h, base.Add(2*time.Second))
	}
	failed := workload.Op{Kind: workload.Put, Outcome: workload.Fail, Return: 3 * time.Second, Endpoint: "A", Error: "denied"}
	read := workload.Op{Kind: workload.Get, Outcome: workload.OK, Return: 4 * time.Second}
	written := workload.Op{Kind: workload.Txn, Outcome: workload.OK, Return: 5 * time.Second}
	require.EqualError(t, after(failed, read), "the clients' writes still fail after the script: A: denied")
	require.NoError(t, after(failed, written))
	require.NoError(t, after(read), "a load that only reads")
}
