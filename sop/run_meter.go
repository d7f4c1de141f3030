package sop

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
)

// A Meter tells for how long a run waited for etcd: a request to a member was under
// way. Whatever was done beside it took no time of its own. Under load that is most of
// what a look costs. Handshakes with members are in it. The nil Meter measures nothing.
type Meter struct {
	now func() time.Time

	mu    sync.Mutex
	calls int       // under way
	since time.Time // when the present wait began; zero when there is none
	total time.Duration
}

// NewMeter makes a Meter that goes by a clock.
func NewMeter(now func() time.Time) *Meter { return &Meter{now: now} }

// Unary is an interceptor for the connections to members. What is streamed,
// snapshots and leases that are kept alive in the background, is left out.
func (m *Meter) Unary(ctx context.Context, method string, req, reply any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	m.change(1)
	defer m.change(-1)
	return invoke(ctx, method, req, reply, c, opts...)
}

func (m *Meter) change(calls int) {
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

// take gives what was measured since it was taken last.
func (m *Meter) take() time.Duration {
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
