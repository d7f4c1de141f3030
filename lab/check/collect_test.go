package check_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
)

// patience is the timeout for events that a test expects to happen.
const patience = 60 * time.Second

// TestMain checks that no workload, query or member leaks a goroutine. It ignores the idle
// HTTP connections between peers, which belong to etcd and time out. gRPC does not use them.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
		goleak.IgnoreAnyFunction("net/http.(*conn).serve"),
		goleak.IgnoreAnyFunction("net/http.(*connReader).backgroundRead"))
}

func startCluster(t *testing.T, n int) *loopback.Cluster {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	c, err := loopback.Start(ctx, t.TempDir(), loopback.Host(), t.Name(), n)
	require.NoError(t, err)
	t.Cleanup(c.Close)
	return c
}

func startLoad(t *testing.T, c *loopback.Cluster) *workload.Load {
	t.Helper()
	l, err := workload.Start(t.Context(), workload.Spec{
		Seed: 5, Prefix: prefix, Endpoints: workload.Fixed(c.Endpoints()...), Dial: workload.Dialer{}.Dial, StartWithin: patience,
	}, nil)
	require.NoError(t, err)
	t.Cleanup(func() { l.Stop() })
	return l
}

func awaitAcked(t *testing.T, l *workload.Load, n int) {
	t.Helper()
	want := l.Acked() + n
	require.Eventually(t, func() bool { return l.Acked() >= want }, patience, 5*time.Millisecond)
}

func dial(t *testing.T, endpoint string) *clientv3.Client {
	t.Helper()
	etcd, err := workload.Dialer{}.Dial(t.Context(), endpoint)
	require.NoError(t, err)
	t.Cleanup(func() { etcd.Close() })
	return etcd.(*clientv3.Client)
}

func collect(t *testing.T, c *loopback.Cluster, h *workload.History) check.Evidence {
	t.Helper()
	e, err := check.Collect(t.Context(), check.Query{
		Endpoints: c.Endpoints(), Dial: workload.Dialer{}.Dial, History: h, Intended: c.PeerURLs(), Log: true, Hash: true, Timeout: patience,
	})
	require.NoError(t, err)
	return e
}

func requireAllPass(t *testing.T, e check.Evidence) {
	t.Helper()
	for _, f := range check.Judge(t.Context(), e, check.For(e)...) {
		require.NoError(t, f.Err, f.Checker)
	}
}

// No write is lost when the leader is stopped and restarted.
func TestLeaderStopped(t *testing.T) {
	c := startCluster(t, 3)
	l := startLoad(t, c)
	awaitAcked(t, l, 200)
	leader := c.Leader()
	require.GreaterOrEqual(t, leader, 0)
	l.Mark("leader stops")
	c.Stop(leader)
	awaitAcked(t, l, 300)
	l.Mark("leader starts")
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	require.NoError(t, c.Restart(ctx, leader))
	awaitAcked(t, l, 300)
	h, err := l.Stop()
	require.NoError(t, err)

	e := collect(t, c, h)
	requireAllPass(t, e)
	lost, err := check.Lost(e)
	require.NoError(t, err)
	require.Empty(t, lost)
	require.Len(t, e.Views, 3)
	require.Len(t, e.Views[0].Final, 64, "8 clients with 8 keys each")
	require.Len(t, h.Marks, 2)
	stops, starts := h.Marks[0].At, h.Marks[1].At
	for _, g := range []workload.Gap{workload.WriteGap(h, stops, starts), workload.WriteGap(h, starts, h.End())} {
		t.Logf("from %s to %s: gap %s, client %d alone %s, %d acknowledged writes", g.From, g.To, g.Longest, g.SlowestClient, g.SlowestLongest, g.Acked)
		require.Positive(t, g.Longest)
	}
}

func TestLossIsSeenOnRealMembers(t *testing.T) {
	c := startCluster(t, 1)
	l := startLoad(t, c)
	awaitAcked(t, l, 200)
	h, err := l.Stop()
	require.NoError(t, err)

	requireAllPass(t, collect(t, c, h))

	// Overwrite a key from outside the workload.
	client := dial(t, c.Endpoint(0))
	_, err = client.Put(t.Context(), prefix+"c0/k0", "from elsewhere")
	require.NoError(t, err)
	require.ErrorIs(t, check.NoAckedWriteLost().Check(t.Context(), collect(t, c, h)), check.ErrViolation)

	// Delete the key from outside the workload.
	_, err = client.Delete(t.Context(), prefix+"c0/k0")
	require.NoError(t, err)
	err = check.NoAckedWriteLost().Check(t.Context(), collect(t, c, h))
	var lost *check.LostError
	require.True(t, errors.As(err, &lost), "%v", err)
	for _, o := range lost.Writes {
		require.Equal(t, prefix+"c0/k0", o.Key)
	}
}

func TestSilentMemberLeavesChecksUndecided(t *testing.T) {
	c := startCluster(t, 3)
	l := startLoad(t, c)
	h, err := l.Stop()
	require.NoError(t, err)

	stopped := (max(c.Leader(), 0) + 1) % 3
	c.Stop(stopped)
	e := collect(t, c, h)
	require.Contains(t, e.Views[stopped].Err, "connection refused")
	for _, f := range check.Judge(t.Context(), e, check.NoAckedWriteLost(), check.HashesAgree(), check.MembershipAgrees()) {
		require.Equal(t, check.Undecided, f.Verdict, "%s: %v", f.Checker, f.Err)
	}
	require.NoError(t, check.Linearizable().Check(t.Context(), e), "it needs no member")
}

func TestLearnerLeftBehindIsSeen(t *testing.T) {
	c := startCluster(t, 1)
	l := startLoad(t, c)
	h, err := l.Stop()
	require.NoError(t, err)
	client := dial(t, c.Endpoint(0))
	_, err = client.MemberAddAsLearner(t.Context(), []string{"http://127.0.0.1:1"})
	require.NoError(t, err)
	err = check.MembershipAgrees().Check(t.Context(), collect(t, c, h))
	require.ErrorIs(t, err, check.ErrViolation)
	require.ErrorContains(t, err, "is a learner in the member list of")
	require.ErrorContains(t, err, "has not started")
	require.ErrorContains(t, err, ", expected [")
}

func TestCollectIsChecked(t *testing.T) {
	h := &workload.History{}
	dial := workload.Dialer{}.Dial
	for _, row := range []struct {
		query check.Query
		want  string
	}{
		{check.Query{Dial: dial, History: h}, "no endpoints"},
		{check.Query{Endpoints: []string{"http://127.0.0.1:1"}, History: h}, "no dial function"},
		{check.Query{Endpoints: []string{"http://127.0.0.1:1"}, Dial: dial}, "no history"},
	} {
		_, err := check.Collect(t.Context(), row.query)
		require.EqualError(t, err, "collect evidence: "+row.want)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := check.Collect(ended, check.Query{Endpoints: []string{"http://127.0.0.1:1"}, Dial: dial, History: h})
	require.ErrorIs(t, err, context.Canceled)
}

// earlyProgress answers a progress request at once, as etcd before 3.5.13 does.
type earlyProgress struct{ workload.Etcd }

func (e earlyProgress) Watch(ctx context.Context, key string, opts ...clientv3.OpOption) clientv3.WatchChan {
	responses := make(chan clientv3.WatchResponse, 1)
	responses <- clientv3.WatchResponse{Header: &etcdserverpb.ResponseHeader{Revision: 1 << 40}}
	go func() {
		for r := range e.Etcd.Watch(ctx, key, opts...) {
			select {
			case responses <- r:
			case <-ctx.Done():
			}
		}
	}()
	return responses
}

func TestLogDoesNotRelyOnEarlyProgress(t *testing.T) {
	c := startCluster(t, 1)
	etcd := dial(t, c.Endpoints()[0])
	h := &workload.History{Header: workload.Header{Prefix: prefix, StartRevision: 1, Etcd: map[string]string{"": "3.5.5"}}}
	for want := 1; want <= 2; want++ {
		_, err := etcd.Put(t.Context(), prefix+"key", "value")
		require.NoError(t, err)
		e, err := check.Collect(t.Context(), check.Query{Endpoints: c.Endpoints(), History: h, Log: true, Timeout: patience, Dial: func(ctx context.Context, endpoint string) (workload.Etcd, error) {
			etcd, err := workload.Dialer{}.Dial(ctx, endpoint)
			return earlyProgress{etcd}, err
		}})
		require.NoError(t, err)
		require.Empty(t, e.LogErr)
		require.Len(t, e.Log.Events, want)
	}
}

// Collect reads a long event log in parts. The result has every event once and in order. After
// a compaction it has the remaining events.
func TestLogIsWholeAcrossItsParts(t *testing.T) {
	c := startCluster(t, 1)
	client := dial(t, c.Endpoint(0))
	first, err := client.Get(t.Context(), prefix)
	require.NoError(t, err)
	h := &workload.History{}
	h.Prefix, h.StartRevision = prefix, first.Header.Revision

	const writers, each, partOf = 50, 90, 2000 // enough events for several parts
	var writing sync.WaitGroup
	for w := range writers {
		writing.Go(func() {
			for i := range each {
				_, err := client.Put(t.Context(), fmt.Sprintf("%sw%d/k%d", prefix, w, i%3), fmt.Sprint(i))
				assert.NoError(t, err)
			}
		})
	}
	writing.Wait()
	for _, compacted := range []int64{0, 7, partOf, partOf + 1} {
		if compacted > 0 {
			_, err := client.Compact(t.Context(), h.StartRevision+compacted)
			require.NoError(t, err)
		}
		e, err := check.Collect(t.Context(), check.Query{Endpoints: c.Endpoints(), Dial: workload.Dialer{}.Dial, History: h, Log: true, Timeout: patience})
		require.NoError(t, err)
		require.NotNil(t, e.Log, e.LogErr)
		require.Equal(t, h.StartRevision+compacted+1, e.Log.From)
		require.Equal(t, h.StartRevision+writers*each, e.Log.To)
		require.EqualValues(t, writers*each-compacted, len(e.Log.Events))
		for i, x := range e.Log.Events {
			require.Equal(t, e.Log.From+int64(i), x.ModRevision)
		}
	}
}
