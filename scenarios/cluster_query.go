package scenarios

import (
	"context"
	"errors"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// roles polls each member until one reports that it is the leader.
func (s *executor) roles(ctx context.Context) (leader string, followers []string, cluster uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return "", nil, 0, err
	}
	for {
		leader, followers = "", nil
		for _, h := range s.intended {
			isLeader, id, askErr := s.role(ctx, dial, h)
			switch {
			case askErr != nil:
				err = askErr
			case isLeader:
				leader, cluster = h, id
			default:
				followers, cluster = append(followers, h), id
			}
		}
		if leader != "" {
			return leader, followers, cluster, nil
		}
		if wait := pause(ctx, 50*time.Millisecond); wait != nil {
			return "", nil, 0, errors.Join(errors.New("no member reports that it is the leader"), err)
		}
	}
}

// follows returns the leader ID that the member on a host reports.
func (s *executor) follows(ctx context.Context, dial workload.Dial, name string) (leader uint64, err error) {
	r, err := s.status(ctx, dial, name)
	if err != nil {
		return 0, err
	}
	if r.IsLearner {
		return 0, errors.New("it is a learner")
	}
	return r.Leader, nil
}

// raftTerm returns the highest raft term of any member, or 0 if none responds.
func (s *executor) raftTerm(ctx context.Context) (term uint64) {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return 0 // there is no cluster yet
	}
	for _, h := range s.intended {
		if r, err := s.status(ctx, dial, h); err == nil {
			term = max(term, r.RaftTerm)
		}
	}
	return term
}

func (s *executor) role(ctx context.Context, dial workload.Dial, name string) (leads bool, cluster uint64, err error) {
	r, err := s.status(ctx, dial, name)
	if err != nil {
		return false, 0, err
	}
	return r.Leader == r.Header.MemberId, r.Header.ClusterId, nil
}

func (s *executor) status(ctx context.Context, dial workload.Dial, name string) (*clientv3.StatusResponse, error) {
	url, err := s.rig.clientURL(name)
	if err != nil {
		return nil, err
	}
	return statusOf(ctx, dial, url)
}

// statusOf requests a member's status. After a timeout of one second it retries once with a
// longer timeout, because the machine may be busy. It does not retry other errors, such as a
// refused connection.
func statusOf(ctx context.Context, dial workload.Dial, url string) (r *clientv3.StatusResponse, err error) {
	ask := func(within time.Duration) (slow bool) {
		trying, stop := context.WithTimeout(ctx, within)
		defer stop()
		var etcd workload.Etcd
		if etcd, err = dial(trying, url); err == nil {
			r, err = etcd.Status(trying, url)
			etcd.Close()
		}
		return err != nil && trying.Err() != nil && ctx.Err() == nil
	}
	if ask(time.Second) {
		ask(4 * time.Second)
	}
	return r, err
}

// member looks up a host's entry in a linearizable member list.
func (s *executor) member(ctx context.Context, name string) (*pb.Member, bool, error) {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return nil, false, err
	}
	peer, err := s.rig.peerURL(name)
	if err != nil {
		return nil, false, err
	}
	for _, h := range s.intended {
		url, uerr := s.rig.clientURL(h)
		if uerr != nil {
			return nil, false, uerr
		}
		var r *clientv3.MemberListResponse
		if r, err = memberList(ctx, dial, url); err != nil {
			continue
		}
		for _, m := range r.Members {
			if slices.Contains(m.PeerURLs, peer) {
				return m, true, nil
			}
		}
		return nil, false, nil
	}
	return nil, false, err
}

func memberList(ctx context.Context, dial workload.Dial, url string) (*clientv3.MemberListResponse, error) {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	etcd, err := dial(ctx, url)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	return etcd.MemberList(ctx)
}

// answeringMembers returns the client URLs of the voters that respond, and of all learners,
// according to a linearizable member list.
func (s *executor) answeringMembers(ctx context.Context) (voters, learners []string, err error) {
	dial, err := s.rig.Dial(embedded.Client)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range s.rig.backend.Hosts() {
		url, uerr := s.rig.clientURL(name)
		if uerr != nil {
			return nil, nil, uerr
		}
		var r *clientv3.MemberListResponse
		if r, err = memberList(ctx, dial, url); err != nil {
			continue
		}
		for _, m := range r.Members {
			for _, u := range m.ClientURLs {
				switch {
				case m.IsLearner:
					learners = append(learners, u)
				case answersAt(ctx, dial, u):
					voters = append(voters, u)
				}
			}
		}
		return voters, learners, nil
	}
	return nil, nil, err
}

func answersAt(ctx context.Context, dial workload.Dial, url string) bool {
	_, err := statusOf(ctx, dial, url)
	return err == nil
}
