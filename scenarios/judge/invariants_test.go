package judge

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

// says is a fake member that returns the given statuses in order.
type says struct {
	workload.Etcd
	all *[]look
}

type look struct{ leader, term uint64 }

func (says) Close() error { return nil }

func (s says) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	if len(*s.all) == 0 {
		return nil, errors.New("connection refused")
	}
	now := (*s.all)[0]
	*s.all = (*s.all)[1:]
	return &clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: 1}, Leader: now.leader, RaftTerm: now.term}, nil
}

// An election between etcdrill's observation and the invariant check is not a violation.
func TestElectionsAreNobodysDoing(t *testing.T) {
	inventory := filepath.Join(t.TempDir(), "pigsty.yml")
	three, _ := rig.BuiltIn()
	require.NoError(t, os.WriteFile(inventory, three, 0o600))
	s := &Evidence{Rig: &rig.Rig{Group: "etcd", Backend: fake.InventoryLab{Path: inventory}}, StartTerm: 4}
	member := func(all ...look) workload.Dial {
		return func(context.Context, string) (workload.Etcd, error) { return says{all: &all}, nil }
	}
	require.ErrorContains(t, s.checkNotLeader(t.Context(), member(look{1, 4}), fake.Host12), "is the leader, and is about to be")
	require.NoError(t, s.checkNotLeader(t.Context(), member(look{2, 4}), fake.Host12))
	require.NoError(t, s.checkNotLeader(t.Context(), member(look{1, 5}), fake.Host12), "it was elected since")

	require.NoError(t, s.waitForLeader(t.Context(), member(look{2, 4}), fake.Host12))
	require.NoError(t, s.waitForLeader(t.Context(), member(look{0, 4}, look{0, 5}, look{2, 5}), fake.Host12), "it had none for a moment")
	require.Error(t, s.waitForLeader(t.Context(), member(), fake.Host12))
	over, stop := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer stop()
	require.ErrorContains(t, s.waitForLeader(over, member(make([]look, 99)...), fake.Host12), "has no leader")
}
