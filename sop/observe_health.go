package sop

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcdclient"
)

// A healthReporter is an Etcd that also reports the member's links and stalls.
type healthReporter interface {
	Health(ctx context.Context) (etcdclient.Health, error)
	Ping(ctx context.Context) error
}

// readHealth scrapes a member's metrics. They are optional: status says if they are missing.
func readHealth(ctx context.Context, c Etcd, l *Look) {
	r, ok := c.(healthReporter)
	if !ok {
		l.Fsync, _ = c.Fsync(ctx)
	} else if h, err := r.Health(ctx); err == nil {
		l.Fsync, l.health = h.Fsync, &h
	}
}

// queryTimeout is the time that a member has to answer one query.
func (s *Site) queryTimeout(scope Scope) time.Duration {
	if scope.slowMembers {
		return s.Deadlines[Brief]
	}
	return s.Deadlines[Looking]
}

// slowHosts returns the hosts whose member can be reached, but is too slow: its status timed
// out while its client port responds; or there is no quorum
// although its links work, and its disk has stalled.
func (s *Site) slowHosts(ctx context.Context, v View) (names []string) {
	slow := make([]bool, len(v.Looks))
	var wg sync.WaitGroup
	for i, l := range v.Looks {
		s.mu.Lock()
		_, timedOut := s.slow[l.Endpoint]
		c := s.conns[l.Endpoint]
		s.mu.Unlock()
		if timedOut {
			wg.Go(func() { slow[i] = s.onlySlow(ctx, c, l.Endpoint) })
		} else if h := l.health; h != nil && !v.Linear {
			slow[i] = h.Stalls > 0 && len(h.Peers)+1 >= Quorum(len(v.Members))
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

// onlySlow reports whether a member that timed out is slow rather than unreachable. If c is nil,
// the login failed. That also happens without a quorum, so the disk must have stalled too.
func (s *Site) onlySlow(ctx context.Context, c Etcd, endpoint string) bool {
	loggedIn := c != nil
	if !loggedIn && s.DialAs != nil {
		if anonymous, err := s.DialAs("", "")(ctx, endpoint); err == nil {
			defer anonymous.Close()
			c = anonymous
		}
	}
	pinging, stop := context.WithTimeout(ctx, s.Deadlines[Looking])
	defer stop()
	r, ok := c.(healthReporter)
	if !ok || r.Ping(pinging) != nil {
		return false
	}
	if loggedIn {
		return true
	}
	h, _ := within(ctx, s.Deadlines[Brief], r.Health)
	return h.Stalls > 0
}
