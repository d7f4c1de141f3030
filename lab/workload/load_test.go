package workload_test

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
)

// patience is the timeout for events that a test expects to happen.
const patience = 60 * time.Second

// TestMain checks that no workload, client or member leaks a goroutine. It ignores the idle
// HTTP connections between peers, which belong to etcd and time out. gRPC does not use them.
func TestMain(m *testing.M) {
	goleak.VerifyTestMain(m,
		goleak.IgnoreAnyFunction("net/http.(*persistConn).readLoop"),
		goleak.IgnoreAnyFunction("net/http.(*persistConn).writeLoop"),
		goleak.IgnoreAnyFunction("net/http.(*conn).serve"),
		goleak.IgnoreAnyFunction("net/http.(*connReader).backgroundRead"))
}

// requireNothingRuns checks only for the workload's own goroutines, because the members run in
// this process too and start and stop their own. TestMain detects connections that a workload
// left open.
func requireNothingRuns(t *testing.T) {
	t.Helper()
	stacks := make([]byte, 4<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	require.NotContains(t, string(stacks), "lab/workload.(*client)")
	require.NotContains(t, string(stacks), "lab/workload.(*Log)")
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

func spec(endpoints ...string) workload.Spec {
	return workload.Spec{
		Seed:        7,
		Prefix:      "/etcdrill/load/",
		Endpoints:   workload.Fixed(endpoints...),
		Dial:        workload.Dialer{}.Dial,
		StartWithin: patience,
	}
}

// awaitAcked waits for n more acknowledged writes.
func awaitAcked(t *testing.T, l *workload.Load, n int) {
	t.Helper()
	want := l.Acked() + n
	require.Eventually(t, func() bool { return l.Acked() >= want }, patience, 5*time.Millisecond)
}

func TestLoadIsRecordedAndLeavesNothingRunning(t *testing.T) {
	c := startCluster(t, 1)
	path := filepath.Join(t.TempDir(), "history.jsonl")
	log, err := workload.CreateLog(path)
	require.NoError(t, err)
	s := spec(c.Endpoints()...)
	s.Timeout = patience // no call may time out, even on a busy machine
	l, err := workload.Start(t.Context(), s, log)
	require.NoError(t, err)
	l.Mark("first")
	awaitAcked(t, l, 200)
	l.Mark("second")
	awaitAcked(t, l, 200)
	h, err := l.Stop()
	require.NoError(t, err)
	requireNothingRuns(t)

	require.True(t, h.Complete)
	require.Equal(t, map[string]string{c.Endpoint(0): "3.7.5"}, h.Etcd)
	require.Equal(t, 8, h.Clients)
	require.Equal(t, l.Acked(), h.Acked())
	require.Len(t, h.Marks, 2)

	values, gets := map[string]bool{}, 0
	for _, o := range h.Ops {
		require.Equal(t, workload.OK, o.Outcome, o.String())
		if o.Kind == workload.Get {
			gets++
			continue
		}
		require.False(t, values[o.Value], "value %s was written twice", o.Value)
		values[o.Value] = true
	}
	require.Positive(t, gets)

	read, err := workload.ReadHistory(path)
	require.NoError(t, err)
	require.Equal(t, h.Ops, read.Ops)
	require.Equal(t, h.Marks, read.Marks)
	require.Equal(t, h.StartRevision, read.StartRevision)

	again, err := l.Stop()
	require.NoError(t, err)
	require.Same(t, h, again)

	_, err = workload.CreateLog(path)
	require.ErrorIs(t, err, os.ErrExist)
}

func TestClientsOutliveTheLeader(t *testing.T) {
	c := startCluster(t, 3)
	l, err := workload.Start(t.Context(), spec(c.Endpoints()...), nil)
	require.NoError(t, err)
	awaitAcked(t, l, 200)
	leader := c.Leader()
	require.GreaterOrEqual(t, leader, 0)
	from := l.Now()
	c.Stop(leader)
	stopped := l.Now()
	awaitAcked(t, l, 500)
	to := l.Now()
	h, err := l.Stop()
	require.NoError(t, err)

	g := workload.WriteGap(h, from, to)
	t.Logf("without the leader: gap %s (client %d: %s), %d acknowledged writes", g.Longest, g.SlowestClient, g.SlowestLongest, g.Acked)
	require.Positive(t, g.Longest)
	require.GreaterOrEqual(t, g.SlowestLongest, g.Longest)
	require.GreaterOrEqual(t, g.Acked, 500)
	for _, o := range h.Ops {
		// No call to the stopped member succeeded.
		if o.Call > stopped && o.Endpoint == c.Endpoint(leader) {
			require.NotEqual(t, workload.OK, o.Outcome, o.String())
		}
	}
	requireNothingRuns(t)
}

func TestUseEndpointsMovesAllClients(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	l, err := workload.Start(t.Context(), spec(c.Endpoint(0)), nil)
	require.NoError(t, err)
	awaitAcked(t, l, 100)
	l.UseEndpoints(nil) // an empty list is ignored
	l.UseEndpoints([]string{c.Endpoint(1), c.Endpoint(2)})
	moved := l.Now()
	awaitAcked(t, l, 200)
	h, err := l.Stop()
	require.NoError(t, err)
	seen, late := map[string]bool{}, map[int]bool{}
	for _, o := range h.Ops {
		if o.Call < moved {
			continue
		}
		// A client may have been about to make a call when the endpoints changed.
		if o.Endpoint == c.Endpoint(0) {
			require.False(t, late[o.Client], o.String())
			late[o.Client] = true
			continue
		}
		seen[o.Endpoint] = true
	}
	require.Equal(t, map[string]bool{c.Endpoint(1): true, c.Endpoint(2): true}, seen)
}

func TestClientsLeaveWhatIsNotListedAnyMore(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 3)
	var listed atomic.Value
	listed.Store(c.Endpoints()[:2])
	s := spec()
	s.Watchers, s.Refresh = 1, 10*time.Millisecond
	s.Endpoints = func() []string { return listed.Load().([]string) }
	l, err := workload.Start(t.Context(), s, nil)
	require.NoError(t, err)
	awaitAcked(t, l, 100)
	listed.Store(c.Endpoints()[1:])
	moved := l.Now()
	require.Eventually(t, func() bool { return l.Now() > moved+time.Second }, 10*time.Second, 10*time.Millisecond)
	h, err := l.Stop()
	require.NoError(t, err)

	// All clients have left the unlisted endpoint, although no call failed.
	later, stayed := map[string]bool{}, 0
	for _, o := range h.Ops {
		if o.Call < moved+500*time.Millisecond {
			continue
		}
		later[o.Endpoint] = true
		if o.Endpoint == c.Endpoint(1) {
			stayed++
		}
	}
	require.NotContains(t, later, c.Endpoint(0))
	require.Positive(t, stayed, "whose endpoint is still listed stays there")
}

// A stale client that knows only old endpoints keeps its lease when it is restarted with new
// ones. Its watch receives every write.
func TestStaleClientsHoldOn(t *testing.T) {
	testenv.Slow(t)
	c := startCluster(t, 3)
	var listed atomic.Value
	listed.Store(c.Endpoints()[:1])
	s := spec()
	s.Profile = workload.Profile{Clients: 1, Rate: 50, Stale: 1, StaleHold: true}
	s.Timeout = patience
	s.Endpoints = func() []string { return listed.Load().([]string) }
	l, err := workload.Start(t.Context(), s, nil)
	require.NoError(t, err)
	listed.Store(c.Endpoints()[1:])
	awaitAcked(t, l, 20)
	for _, stale := range l.Stale() {
		require.Equal(t, c.Endpoints()[:1], stale.Knows)
	}
	l.RestartStale()
	restarted := l.Now()
	// The restart does not interrupt calls in flight, so wait for the current watch to end by
	// itself.
	require.Eventually(t, func() bool { return l.Now() > restarted+5*time.Second }, patience, 10*time.Millisecond)
	for _, stale := range l.Stale() {
		require.Equal(t, c.Endpoints()[1:], stale.Knows)
	}
	h, err := l.Stop()
	require.NoError(t, err)
	require.Equal(t, []int{1, 0, 2, 1}, []int{h.Clients, h.LeaseClients, h.Stale, h.Watchers})

	granted, kept, last := 0, map[string]bool{}, int64(0)
	for _, o := range h.Ops {
		switch {
		case o.Kind == workload.Grant:
			granted++
		case o.Kind == workload.KeepAlive && o.Outcome == workload.OK:
			kept[o.Endpoint] = true
		case o.Acked():
			last = max(last, o.Revision)
		}
	}
	require.Equal(t, 1, granted, "the lease was never lost")
	require.Contains(t, kept, c.Endpoint(0))
	require.Len(t, kept, 2)
	watched, told := map[string]bool{}, int64(0)
	for _, n := range h.Notices {
		watched[n.Endpoint], told = true, max(told, n.Revision)
	}
	require.Contains(t, watched, c.Endpoint(0))
	require.Len(t, watched, 2)
	require.GreaterOrEqual(t, told, last)
}

func TestStartSaysWhoWaitsAndWhy(t *testing.T) {
	dead := deadEndpoint(t)
	s := spec(dead)
	s.StartWithin = 200 * time.Millisecond
	path := filepath.Join(t.TempDir(), "history.jsonl")
	log, err := workload.CreateLog(path)
	require.NoError(t, err)
	_, err = workload.Start(t.Context(), s, log)
	require.ErrorContains(t, err, "start load: no endpoint answers a linearizable get: "+dead)
	require.ErrorContains(t, err, "connection refused")
}

func TestSpecIsChecked(t *testing.T) {
	for _, row := range []struct {
		change func(*workload.Spec)
		want   string
	}{
		{func(s *workload.Spec) { s.Prefix = "/load" }, `prefix "/load" does not end in a slash`},
		{func(s *workload.Spec) { s.Prefix = "/" }, `prefix "/" does not end in a slash`},
		{func(s *workload.Spec) { s.Mix = workload.Mix{Get: 1} }, "the mix must include puts"},
		{func(s *workload.Spec) { s.Mix = workload.Mix{Put: 1, Txn: -1} }, "negative weight"},
		{func(s *workload.Spec) { s.Watchers = -1 }, "negative"},
		{func(s *workload.Spec) { s.Rate = -1 }, "negative"},
		{func(s *workload.Spec) { s.Backlog = 3 }, "a backlog needs a rate"},
		{func(s *workload.Spec) { s.LeaseClients, s.LeaseTTL = 1, time.Millisecond }, "lease TTL 1ms is not whole seconds"},
		{func(s *workload.Spec) { s.Clients = -1 }, "negative"},
		{func(s *workload.Spec) { s.Endpoints = nil }, "no endpoints"},
		{func(s *workload.Spec) { s.Endpoints = workload.Fixed() }, "no endpoints"},
		{func(s *workload.Spec) { s.Dial = nil }, "no dial function"},
	} {
		s := spec("http://127.0.0.1:1")
		row.change(&s)
		_, err := workload.Start(t.Context(), s, nil)
		require.ErrorContains(t, err, row.want)
	}
}

func TestEndedContextEndsTheLoad(t *testing.T) {
	c := startCluster(t, 1)
	ctx, cancel := context.WithCancel(t.Context())
	l, err := workload.Start(ctx, spec(c.Endpoints()...), nil)
	require.NoError(t, err)
	cancel()
	h, err := l.Stop()
	require.NoError(t, err)
	requireNothingRuns(t)
	for _, o := range h.Ops {
		switch o.Outcome {
		case workload.OK:
		case workload.Fail: // canceled before the call was sent
			require.Contains(t, o.Error, "dial ", o.String())
			require.Contains(t, o.Error, context.Canceled.Error(), o.String())
		default:
			require.Equal(t, workload.Unknown, o.Outcome, o.String())
		}
	}
}

func deadEndpoint(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", net.JoinHostPort(loopback.Host(), "0"))
	require.NoError(t, err)
	defer l.Close()
	return "http://" + l.Addr().String()
}

// Clients do not wait at a dead endpoint, so a workload with one dead and one live endpoint
// starts quickly.
func TestDeadEndpointIsPassedOver(t *testing.T) {
	c := startCluster(t, 1)
	s := spec(deadEndpoint(t), c.Endpoint(0))
	s.Timeout = patience
	l, err := workload.Start(t.Context(), s, nil)
	require.NoError(t, err)
	h, err := l.Stop()
	require.NoError(t, err)
	failed := 0
	for _, o := range h.Ops {
		if o.Outcome != workload.OK {
			failed++
			require.Equal(t, workload.Fail, o.Outcome, o.String()+" "+o.Error)
			require.Contains(t, o.Error, "connection refused")
		}
	}
	require.Equal(t, 4, failed, "each client of the dead endpoint tries it once")
}

func TestStatusUsesTheClientsConnection(t *testing.T) {
	endpoint := startCluster(t, 1).Endpoint(0)
	var connections atomic.Int32
	etcd, err := workload.Dialer{Connect: func(ctx context.Context, address string) (net.Conn, error) {
		connections.Add(1)
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	}}.Dial(t.Context(), endpoint)
	require.NoError(t, err)
	defer etcd.Close()
	for range 3 {
		_, err := etcd.Status(t.Context(), endpoint)
		require.NoError(t, err)
	}
	require.EqualValues(t, 1, connections.Load())
	_, err = etcd.Status(t.Context(), deadEndpoint(t))
	require.Error(t, err, "another endpoint is asked, not the client's own")
}
