package monitor

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A listingMember counts the requests for its member list.
type listingMember struct {
	workload.Etcd
	members  []*pb.Member
	requests int
}

func (m *listingMember) MemberList(context.Context, ...clientv3.OpOption) (*clientv3.MemberListResponse, error) {
	m.requests++
	return &clientv3.MemberListResponse{Members: m.members}, nil
}

func TestUnchangedListIsRequestedOncePerPosition(t *testing.T) {
	var last atomic.Pointer[memberList]
	etcd := &listingMember{members: []*pb.Member{{ID: 1, IsLearner: true}}}
	a, b := prober{etcd: etcd, lastList: &last}, prober{etcd: etcd, lastList: &last}
	requests := func(ofA, ofB logPosition) int {
		etcd.requests = 0
		a.list(t.Context(), ofA)
		b.list(t.Context(), ofB)
		return etcd.requests
	}
	require.Equal(t, 2, requests(logPosition{1, 1, 1}, logPosition{1, 1, 1}), "each member lists once")
	require.Equal(t, 1, requests(logPosition{1, 1, 2}, logPosition{1, 1, 2}))
	require.Equal(t, 2, requests(logPosition{1, 1, 3}, logPosition{2, 1, 3}), "another cluster")
	etcd.members = []*pb.Member{{ID: 1}}
	require.Equal(t, 2, requests(logPosition{1, 1, 4}, logPosition{1, 1, 4}), "a promotion")
}
