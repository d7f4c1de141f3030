package observe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadHealth scrapes a member's metrics. They are optional: status says if they are missing.
func ReadHealth(ctx context.Context, c Etcd, l *view.Look) {
	if h, err := c.Health(ctx); err == nil {
		l.Fsync = h.Fsync
		l.ReportedHealth = &h
	}
}

// PrepareHealth starts to open the connections over which ReadHealth asks the voters. The
// returned function gives up on that, and must be called.
func (s *Observer) PrepareHealth(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	var wg sync.WaitGroup
	for _, endpoint := range s.LiveEndpoints() {
		if c, connected := s.openMember(endpoint).(*etcdclient.Conn); connected {
			wg.Go(func() { c.PrepareHealth(ctx) })
		}
	}
	return func() { cancel(); wg.Wait() }
}

// queryTimeout is the time that a member has to answer one query.
func (s *Observer) queryTimeout(scope view.Scope) time.Duration {
	if scope.AllowsSlowMembers {
		return s.Deadlines[plan.Brief]
	}
	return s.Deadlines[plan.Looking]
}

// SlowHosts returns the hosts whose member can be reached, but is too slow: its status timed
// out while its client port responds; or there is no quorum
// although its links work, and its disk has stalled.
func (s *Observer) SlowHosts(ctx context.Context, v view.View) (names []string) {
	slow := make([]bool, len(v.Looks))
	var wg sync.WaitGroup
	for i, l := range v.Looks {
		if s.isSilentForAll(l.Host) && !l.Answers() {
			continue
		}
		if _, timedOut := s.lastTimeout(l.Endpoint); timedOut {
			wg.Go(func() { slow[i] = s.isOnlySlow(ctx, s.openMember(l.Endpoint), l.Endpoint) })
		} else if h := l.ReportedHealth; h != nil && !v.Linear {
			slow[i] = h.Stalls > 0 && len(h.Peers)+1 >= view.Quorum(len(v.Members))
		}
	}
	wg.Wait()
	for i, l := range v.Looks {
		if slow[i] && l.Host != "" && !slices.Contains(names, l.Host) {
			names = append(names, l.Host)
		}
	}
	return names
}

// isOnlySlow reports whether a member that timed out is slow rather than unreachable. If c is nil,
// the login failed. That also happens without a quorum, so the disk must have stalled too.
func (s *Observer) isOnlySlow(ctx context.Context, c Etcd, endpoint string) bool {
	loggedIn := c != nil
	if !loggedIn && s.DialAs != nil {
		if anonymous, err := s.DialAs("", "")(ctx, endpoint); err == nil {
			defer anonymous.Close()
			c = anonymous
		}
	}
	pinging, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
	defer stop()
	if c.Ping(pinging) != nil {
		return false
	}
	if loggedIn {
		return true
	}
	h, _ := wait.WithTimeout(ctx, s.Deadlines[plan.Brief], c.Health)
	return h.Stalls > 0
}
