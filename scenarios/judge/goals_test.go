package judge

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/host"
)

// A fixedMember gives the same answer to every request.
type fixedMember struct {
	workload.Etcd
	status clientv3.StatusResponse
	err    error
}

func (*fixedMember) Close() error { return nil }

func (m *fixedMember) Status(context.Context, string) (*clientv3.StatusResponse, error) {
	return &m.status, m.err
}

func (m *fixedMember) dial(context.Context, string) (workload.Etcd, error) { return m, nil }

func silentMember() *fixedMember { return &fixedMember{err: errors.New("connection refused")} }

// evidenceOfThree has three members, in a lab that has only an inventory.
func evidenceOfThree(t *testing.T) *Evidence {
	lab := fake.Lab{Root: t.TempDir(), Unreachable: true}
	three, _ := rig.BuiltIn()
	require.NoError(t, os.WriteFile(filepath.Join(lab.Root, "pigsty.yml"), three, 0o600))
	return &Evidence{Rig: &rig.Rig{Group: "etcd", Backend: lab}, Members: []string{fake.Host10, fake.Host11, fake.Host12}}
}

func requireViolation(t *testing.T, err error) {
	t.Helper()
	require.Error(t, err)
	require.NotErrorIs(t, err, check.ErrUnknown)
}

func TestSilentMemberIsNotDefragmented(t *testing.T) {
	ev := evidenceOfThree(t)
	synctest.Test(t, func(t *testing.T) {
		judge := func(m *fixedMember, unreachable ...string) error {
			return ev.checkUnusedSpace(t.Context(), m.dial, fake.Host10, 10, CompletedCommand{Unreachable: unreachable})
		}
		require.NoError(t, judge(&fixedMember{status: clientv3.StatusResponse{DbSize: 20, DbSizeInUse: 15}}))
		requireViolation(t, judge(&fixedMember{status: clientv3.StatusResponse{DbSize: 30, DbSizeInUse: 15}}))
		require.ErrorIs(t, judge(silentMember()), check.ErrUnknown)
		require.NoError(t, judge(silentMember(), fake.Host10), "a fault explains it")
	})
}

func TestSilentMemberMayBeTheLeader(t *testing.T) {
	ev := evidenceOfThree(t)
	require.ErrorIs(t, ev.checkNotLeader(t.Context(), silentMember().dial, fake.Host10), check.ErrUnknown)

	silentURL, err := ev.Rig.ClientURL(fake.Host10)
	require.NoError(t, err)
	otherLeads := func(_ context.Context, url string) (workload.Etcd, error) {
		if url == silentURL {
			return silentMember(), nil
		}
		return &fixedMember{status: clientv3.StatusResponse{Header: &pb.ResponseHeader{MemberId: 2}, Leader: 2}}, nil
	}
	require.NoError(t, ev.checkNotLeader(t.Context(), otherLeads, fake.Host10))
}

func TestOnlyAFaultExcusesAnUnreachableHost(t *testing.T) {
	ev := evidenceOfThree(t)
	p := CompletedCommand{Subject: fake.Host10}
	require.ErrorIs(t, NothingLeft(t.Context(), ev, p), host.ErrUnreachable)
	p.Unreachable = []string{fake.Host10}
	require.NoError(t, NothingLeft(t.Context(), ev, p))
}

func TestFailureOfTheLabIsNoInheritedDamage(t *testing.T) {
	require.True(t, describesCluster(errors.New("the members' quotas differ")))
	require.False(t, describesCluster(nil))
	require.False(t, describesCluster(fmt.Errorf("read: %w", context.DeadlineExceeded)))
}
