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
func (ev *evidence) roles(ctx context.Context) (leader string, followers []string, cluster uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return "", nil, 0, err
	}
	for {
		leader, followers = "", nil
		for _, h := range ev.intended {
			isLeader, id, askErr := ev.rig.role(ctx, dial, h)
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
func (r *Rig) follows(ctx context.Context, dial workload.Dial, name string) (leader uint64, err error) {
	resp, err := r.status(ctx, dial, name)
	if err != nil {
		return 0, err
	}
	if resp.IsLearner {
		return 0, errors.New("it is a learner")
	}
	return resp.Leader, nil
}

// raftTerm returns the highest raft term of any member, or 0 if none responds.
func (ev *evidence) raftTerm(ctx context.Context) (term uint64) {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return 0 // there is no cluster yet
	}
	for _, h := range ev.intended {
		if r, err := ev.rig.status(ctx, dial, h); err == nil {
			term = max(term, r.RaftTerm)
		}
	}
	return term
}

func (r *Rig) role(ctx context.Context, dial workload.Dial, name string) (leads bool, cluster uint64, err error) {
	resp, err := r.status(ctx, dial, name)
	if err != nil {
		return false, 0, err
	}
	return resp.Leader == resp.Header.MemberId, resp.Header.ClusterId, nil
}

func (r *Rig) status(ctx context.Context, dial workload.Dial, name string) (*clientv3.StatusResponse, error) {
	url, err := r.clientURL(name)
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
func (ev *evidence) member(ctx context.Context, name string) (*pb.Member, bool, error) {
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return nil, false, err
	}
	peer, err := ev.rig.peerURL(name)
	if err != nil {
		return nil, false, err
	}
	for _, h := range ev.intended {
		url, uerr := ev.rig.clientURL(h)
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
func (r *Rig) answeringMembers(ctx context.Context) (voters, learners []string, err error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range r.backend.Hosts() {
		url, uerr := r.clientURL(name)
		if uerr != nil {
			return nil, nil, uerr
		}
		var resp *clientv3.MemberListResponse
		if resp, err = memberList(ctx, dial, url); err != nil {
			continue
		}
		for _, m := range resp.Members {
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
