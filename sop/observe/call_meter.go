package observe

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
)

// A Meter measures how long a run waited for etcd: the time during which at least one
// request to a member, or a handshake, was in progress. Under load, that is most of the
// cost of an observation. The nil Meter measures nothing.
type Meter struct {
	now func() time.Time

	mu    sync.Mutex
	calls int       // calls in progress
	since time.Time // start of the current wait; zero if there is none
	total time.Duration
}

// NewMeter returns a Meter that uses the given clock.
func NewMeter(now func() time.Time) *Meter { return &Meter{now: now} }

// Unary is an interceptor for the connections to members. It does not measure streams,
// such as snapshots and lease keep-alives.
func (m *Meter) Unary(ctx context.Context, method string, req, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	AddCalls(m, 1)
	defer AddCalls(m, -1)
	return invoke(ctx, method, req, reply, c, opts...)
}

// AddCalls changes the number of calls in progress: positive when calls begin, negative when they end.
// m may be nil.
func AddCalls(m *Meter, calls int) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls += calls
	switch {
	case m.calls > 0 && m.since.IsZero():
		m.since = m.now()
	case m.calls == 0:
		m.total += m.now().Sub(m.since)
		m.since = time.Time{}
	}
}

// TakeWaitTime returns the time measured since the previous take.
func TakeWaitTime(m *Meter) time.Duration {
	if m == nil {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	taken := m.total
	if !m.since.IsZero() {
		now := m.now()
		taken += now.Sub(m.since)
		m.since = now
	}
	m.total = 0
	return taken
}
