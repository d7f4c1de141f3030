package observe

import (
	"context"
	"slices"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/sop/view"
)

// convertMembers converts etcd's member list, and sorts it by ID.
func convertMembers(list []*pb.Member) []view.Member {
	var all []view.Member
	for _, m := range list {
		all = append(all, view.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.IsLearner})
	}
	slices.SortFunc(all, view.CompareMemberIDs)
	return all
}

// readMemberList requests a linearizable member list from a voter of the chosen cluster, and falls back to
// the list of the one with the highest term. The leader is queried first. A follower with a hung disk
// still reports a leader, and querying it would use up the whole timeout.
func (s *Observer) readMemberList(ctx context.Context, v view.View, scope view.Scope, leader leaderAnswers) ([]view.Member, bool) {
	voters, cluster := view.OwnVoterReports(v), v.ClusterID()
	if len(voters) == 0 {
		return nil, false
	}
	ctx, stop := context.WithTimeout(ctx, s.queryTimeout(scope))
	defer stop()
	for _, l := range voters {
		if l.Leader == 0 {
			continue
		}
		if l.Endpoint == leader.endpoint {
			if list := leader.members(); list != nil && list.Header.GetClusterId() == cluster {
				return convertMembers(list.Members), true
			}
		}
		c, err := s.MemberConn(ctx, l.Endpoint)
		if err != nil {
			continue
		}
		list, err := c.Members(ctx, true)
		if isAuthError(err) {
			markDenied(v.Looks, l.Endpoint, err)
		}
		if err != nil {
			continue
		}
		return convertMembers(list.Members), true
	}
	return voters[0].Members, false
}

// markDenied records that a member has rejected our user, so that the failure is not taken for a lost quorum.
func markDenied(looks []view.Look, endpoint string, err error) {
	for i := range looks {
		if looks[i].Endpoint == endpoint {
			looks[i].Denied = Explain(err)
		}
	}
}

// An observation asks all members for their status, and then asks the leader. The leader rarely
// changes, so the last one is asked at the same time as the others. That saves round trips.

// leaderAnswers has the answers of the last observation's leader. Its functions wait for them.
type leaderAnswers struct {
	endpoint string                        // empty if nothing was asked, or the answers must not be used
	members  func() *pb.MemberListResponse // linearizable; nil if the call failed
	login    func() error                  // the result of a login without a name; nil if it was not tried
}

// queryLastLeader starts the queries. The returned function cancels them, and waits until they end.
func (s *Observer) queryLastLeader(ctx context.Context, last view.View, scope view.Scope) (a leaderAnswers, stop func()) {
	leader, known := last.Leader()
	if !known || !last.Linear || !last.Alive(leader) {
		return a, func() {}
	}
	return s.queryLeader(ctx, last.LookOf(leader.ID).Endpoint, scope, scope.AllHosts && !last.ObservedAuth.Enabled)
}

// queryFirstLeader is queryLastLeader for the first observation, once the members have answered.
func (s *Observer) queryFirstLeader(ctx context.Context, v view.View, scope view.Scope) (a leaderAnswers, stop func()) {
	isLeader := func(l view.Look) bool { return v.IsOwnAnswer(l) && l.Leader == l.MemberID && l.Denied == "" }
	i := slices.IndexFunc(v.Looks, isLeader)
	if i < 0 {
		return a, func() {}
	}
	return s.queryLeader(ctx, v.Looks[i].Endpoint, scope, s.Login().User == "")
}

func (s *Observer) queryLeader(ctx context.Context, endpoint string, scope view.Scope, login bool) (a leaderAnswers, stop func()) {
	ctx, cancel := context.WithTimeout(ctx, s.queryTimeout(scope))
	c, err := s.MemberConn(ctx, endpoint)
	if err != nil {
		return a, cancel
	}
	var wg sync.WaitGroup
	a.endpoint, a.members = endpoint, inBackground(&wg, func() *pb.MemberListResponse {
		list, _ := c.Members(ctx, true) // without a list, the leader is asked again
		return list
	})
	if login {
		a.login = inBackground(&wg, func() error { return tryLogin(ctx, c, "", "") })
	}
	return a, func() { cancel(); wg.Wait() }
}

// hostOfAnswer returns the host of a member that has answered at a URL from a member list, or "". A peer URL
// on loopback names no host. The member is then on the host whose own member advertises that URL.
func hostOfAnswer(v view.View, l view.Look) string {
	m, listed := v.ByID(l.MemberID)
	if !listed {
		return ""
	}
	for _, other := range v.Looks {
		own, _ := view.MemberByID(other.Members, other.MemberID)
		isAdvertiser := other.Host != "" && slices.Contains(own.ClientURLs, l.Endpoint)
		if isAdvertiser && slices.ContainsFunc(own.PeerURLs, view.IsHostLocal) {
			return other.Host
		}
	}
	return v.HostOf(m)
}
