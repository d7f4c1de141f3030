package hook

import (
	"context"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// The etcdrill process pauses at each moment, and continues as the gate instructs.
func TestGate(t *testing.T) {
	dir := t.TempDir()
	listener, err := Listen(dir)
	require.NoError(t, err)
	var met []string
	attended := make(chan error, 1)
	go func() {
		attended <- listener.Attend(func(m Moment) Reply {
			met = append(met, string(m.State)+": "+m.Title)
			return Reply{Lose: m.State == journal.Recorded}
		})
	}()
	g, err := EnterGate(listener.Path)
	require.NoError(t, err)
	g.Point(engine.Point{Step: 1, Title: "add as learner", State: journal.Began})
	g.Point(engine.Point{Step: 1, Title: "add as learner", State: journal.Recorded})
	calls := 0
	var answer error
	call := func(method string) error {
		return g.Unary(t.Context(), method, nil, nil, nil, func(context.Context, string, any, any, *grpc.ClientConn, ...grpc.CallOption) error {
			calls++
			return answer
		})
	}
	require.NoError(t, call("/etcdserverpb.KV/Range"))
	for _, answer = range []error{rpctypes.ErrGRPCUnhealthy, rpctypes.ErrGRPCTooManyLearners} { // nothing is applied
		require.Equal(t, answer, call("/etcdserverpb.Cluster/MemberAdd"))
		g.Point(engine.Point{Step: 1, Title: "add as learner", State: journal.Sent})
		g.Point(engine.Point{Step: 1, Title: "add as learner", State: journal.Answered})
	}
	answer = rpctypes.ErrGRPCTimeout
	require.Equal(t, answer, call("/etcdserverpb.Cluster/MemberAdd"), "there is no reply to lose")
	answer = nil
	require.ErrorContains(t, call("/etcdserverpb.Cluster/MemberAdd"), "deadline exceeded", "it was applied, and the reply lost")
	require.NoError(t, call("/etcdserverpb.Cluster/MemberAdd"), "one reply, and no more")
	require.Equal(t, 6, calls)
	require.NoError(t, call("/etcdserverpb.KV/Compact"), "what it holds is changed as well")
	require.NoError(t, g.Append(journal.Record{Step: 1, Title: "add as learner", State: journal.Done}))
	require.NoError(t, g.Append(journal.Record{State: journal.Finished}))
	require.NoError(t, g.conn.Close())
	require.NoError(t, <-attended)
	listener.Close()
	require.Equal(t, []string{
		"began: add as learner", "recorded: add as learner",
		"sent: add as learner", "answered: add as learner", // for the rejected attempt, not the postponed one
		"applied: add as learner", "applied: add as learner", "unheard: add as learner",
		"applied: add as learner", "applied: add as learner", "done: add as learner",
	}, met)

	_, err = EnterGate(filepath.Join(dir, "none"))
	require.ErrorContains(t, err, "connect to the step gate")
	var none *Gate
	none.Point(engine.Point{})
	require.NoError(t, none.Append(journal.Record{Step: 1}))
}
