package fake

import (
	"crypto/sha1"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// This file has etcd's rules for a change of members.

// connectedFor reports whether a voter's connection to the queried member has lasted for
// etcd's HealthInterval.
func (c *Cluster) connectedFor(id, asked uint64, now time.Time) bool {
	if !c.Connected(id) {
		return false
	}
	since := c.Procs[id].Joined
	if mine := c.Procs[asked].Joined; mine.After(since) {
		since = mine
	}
	return id == asked || now.Sub(since) >= plan.HealthInterval
}

func (c *Cluster) active(asked uint64, now time.Time) (n int) {
	for _, id := range c.Voters() {
		if c.connectedFor(id, asked, now) {
			n++
		}
	}
	return n
}

func (c *Cluster) AddLearner(asked uint64, url string, now time.Time) (*MemberEntry, error) {
	if n := len(c.Voters()); n > 1 && c.active(asked, now) < view.Quorum(n+1) {
		return nil, rpctypes.ErrUnhealthy
	}
	c.Head++ // even if the entry is rejected when it is applied
	salt := now.Unix()
	if c.w.TimelessIDs {
		salt = int64(len(c.Removed))
	}
	sum := sha1.Sum(fmt.Appendf(nil, "%s%d", url, salt))
	id := binary.BigEndian.Uint64(sum[:8])
	if _, gone := c.Removed[id]; gone {
		return nil, rpctypes.ErrMemberNotFound
	}
	if _, there := c.Members[id]; there {
		return nil, rpctypes.ErrMemberExist
	}
	for _, e := range c.Members {
		if e.PeerURL == url {
			return nil, rpctypes.ErrPeerURLExist
		}
	}
	for _, e := range c.Members {
		if e.Learner {
			return nil, rpctypes.ErrTooManyLearners
		}
	}
	e := &MemberEntry{ID: id, PeerURL: url, Learner: true}
	c.Members[id] = e
	return e, nil
}

func (c *Cluster) Promote(id uint64) error {
	e, ok := c.Members[id]
	if !ok {
		return rpctypes.ErrMemberNotFound
	}
	if !e.Learner {
		return rpctypes.ErrMemberNotLearner
	}
	// The leader's information may be stale: a learner that was stopped after it caught up is
	// still promoted.
	if float64(c.Applied[id]) < 0.9*float64(c.Head) {
		return rpctypes.ErrMemberLearnerNotReady
	}
	started := 1
	for _, v := range c.Voters() {
		if c.Members[v].Name != "" {
			started++
		}
	}
	if started < view.Quorum(len(c.Voters())+1) {
		return rpctypes.ErrMemberNotEnoughStarted
	}
	e.Learner = false
	c.Head++
	return nil
}

func (c *Cluster) Remove(asked, id uint64, now time.Time) error {
	e, ok := c.Members[id]
	if !ok {
		return rpctypes.ErrMemberNotFound
	}
	if !e.Learner {
		n, started := len(c.Voters()), 0
		for _, v := range c.Voters() {
			if v != id && c.Members[v].Name != "" {
				started++
			}
		}
		if n == 1 || started < view.Quorum(n-1) {
			return rpctypes.ErrMemberNotEnoughStarted
		}
		if (c.Connected(id) || id == asked) && c.active(asked, now)-1 < 1+(n-1)/2 {
			return rpctypes.ErrUnhealthy
		}
	}
	delete(c.Members, id)
	c.Removed[id] = now
	c.Head++
	c.removals = append(slices.Clip(c.removals), removalEntry{c.Head, id})
	if p := c.Procs[id]; c.w.TracksData && p != nil && p.Ready && !p.M.Partitioned { // the leader sends it the commit index
		p.Replicate()
		p.Enter(c)
	}
	return nil
}
