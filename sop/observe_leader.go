package sop

import (
	"context"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// An observation asks all members for their status, and then asks the leader. The leader rarely
// changes, so the last one is asked at the same time as the others. That saves round trips.

// leaderAnswers has the answers of the last observation's leader. Its functions wait for them.
type leaderAnswers struct {
	endpoint string                        // empty if nothing was asked, or the answers must not be used
	members  func() *pb.MemberListResponse // linearizable; nil if the call failed
	login    func() error                  // the result of a login without a name; nil if it was not tried
}

// askLastLeader starts the queries. The returned function cancels them, and waits until they end.
func (s *Site) askLastLeader(ctx context.Context, last View, scope Scope) (a leaderAnswers, stop func()) {
	leader, known := last.Leader()
	if !known || !last.Linear || !last.Alive(leader) {
		return a, func() {}
	}
	ctx, cancel := context.WithTimeout(ctx, s.queryTimeout(scope))
	endpoint := last.LookOf(leader.ID).Endpoint
	c, err := s.conn(ctx, endpoint)
	if err != nil {
		return a, cancel
	}
	var wg sync.WaitGroup
	a.endpoint, a.members = endpoint, inBackground(&wg, func() *pb.MemberListResponse {
		list, _ := c.Members(ctx, true) // without a list, the leader is asked again
		return list
	})
	if scope.AllHosts && !last.authMode.on {
		a.login = inBackground(&wg, func() error { return tryLogin(ctx, c, "", "") })
	}
	return a, func() { cancel(); wg.Wait() }
}

// inBackground starts a call, and returns a function that waits for its result.
func inBackground[T any](wg *sync.WaitGroup, call func() T) func() T {
	var result T
	done := make(chan struct{})
	wg.Go(func() {
		defer close(done)
		result = call()
	})
	return func() T {
		<-done
		return result
	}
}
