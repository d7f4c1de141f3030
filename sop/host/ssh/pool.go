package ssh

import (
	"slices"
	"syscall"

	"github.com/etcdrill/etcdrill/sop/internal/system/platform"
)

// maxConnections is how many hosts a Client stays connected to. Beyond it, the
// connection that has been idle longest is closed, and made again when it is
// needed. Connections in use are never closed: callers bound how many those are.
const maxConnections = 150

// connectionLimit is maxConnections, or what fits into half of the process's open files. A connection with
// both sessions has ten.
func connectionLimit() int { return min(maxConnections, max(1, platform.OpenFileLimit()/24)) }

// used notes that a link has just been used, and closes those that are too many.
func (c *Client) used(l *link) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.recent = append(slices.DeleteFunc(c.recent, func(o *link) bool { return o == l }), l)
	over := len(c.recent) - c.limit
	c.recent = slices.DeleteFunc(c.recent, func(o *link) bool {
		if over <= 0 || o == l || !o.disconnect() {
			return false
		}
		over--
		return true
	})
}

// countTunnels adds n to the number of open tunnels.
func (l *link) countTunnels(n int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tunnels += n
}

// disconnect closes an idle connection. It reports false for one that is in use
// or carries a tunnel.
func (l *link) disconnect() bool {
	for range sessions {
		select {
		case l.places <- struct{}{}:
			defer func() { <-l.places }()
		default:
			return false
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	a := l.attempt
	if l.tunnels > 0 || a != nil && !a.over() {
		return false
	}
	for _, s := range l.idle {
		s.quit()
	}
	l.idle = nil
	if a != nil && a.err == nil {
		a.master.signal(syscall.SIGTERM)
		l.attempt = nil
	}
	return true
}
