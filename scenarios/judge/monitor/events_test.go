package monitor

import (
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/scenarios/moment"
)

func TestClusterEventsComeOnce(t *testing.T) {
	a := &pb.Member{ID: 1, Name: "a", PeerURLs: []string{"https://10.0.0.1:2380"}}
	b := &pb.Member{ID: 2, Name: "b", PeerURLs: []string{"https://10.0.0.2:2380"}}
	c := func(name string, learner bool) *pb.Member {
		return &pb.Member{ID: 3, Name: name, IsLearner: learner, PeerURLs: []string{"https://[fd00::3]:2380"}}
	}
	report := func(from string, term, leader uint64, members ...*pb.Member) memberReport {
		return memberReport{from: from, term: term, leader: leader, members: members}
	}
	var h clusterHistory
	h.add(report("a", 2, 1, a, b))
	for _, step := range []struct {
		what   string
		report memberReport
		want   []Event
	}{
		{"nothing new", report("b", 2, 1, a, b), nil},
		{"added", report("a", 2, 1, a, b, c("", true)), []Event{{moment.MemberAdded, "fd00::3"}, {moment.LearnerAdded, "fd00::3"}}},
		{"a member that lags removes nobody", report("b", 2, 1, a, b), nil},
		{"started and promoted between two polls", report("a", 2, 1, a, b, c("c", false)),
			[]Event{{moment.MemberStarted, "fd00::3"}, {moment.LearnerStarted, "fd00::3"}, {moment.Promoted, "fd00::3"}}},
		{"a member that lags demotes nobody", report("b", 2, 1, a, b, c("", true)), nil},
		{"an election is no change yet", report("b", 3, 0, a, b, c("c", false)), nil},
		{"a new leader", report("b", 3, 2, a, b, c("c", false)), []Event{{moment.LeaderChanged, "10.0.0.2"}}},
		{"the deposed leader", report("a", 2, 1, a, b, c("c", false)), nil},
		{"the same leader in a new term", report("b", 4, 2, a, b, c("c", false)), nil},
		{"removed", report("b", 4, 2, b, c("c", false)), []Event{{moment.MemberRemoved, "10.0.0.1"}}},
		{"the removed member lists itself", report("a", 2, 1, a, b, c("c", false)), nil},
	} {
		require.Equal(t, step.want, h.add(step.report), step.what)
	}
	require.Equal(t, []string{"10.0.0.2", "fd00::3"}, h.Hosts(false))
	require.Empty(t, h.Hosts(true))
}
