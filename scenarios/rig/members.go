package rig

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

// LeaderOf returns the leader ID that the member on a host reports.
func (r *Rig) LeaderOf(ctx context.Context, dial workload.Dial, name string) (leader uint64, err error) {
	resp, err := r.Status(ctx, dial, name)
	if err != nil {
		return 0, err
	}
	if resp.IsLearner {
		return 0, errors.New("it is a learner")
	}
	return resp.Leader, nil
}

// Role reports whether the member on a host is the leader, and returns its cluster's ID.
func (r *Rig) Role(ctx context.Context, dial workload.Dial, name string) (leads bool, cluster uint64, err error) {
	resp, err := r.Status(ctx, dial, name)
	if err != nil {
		return false, 0, err
	}
	return resp.Leader == resp.Header.MemberId, resp.Header.ClusterId, nil
}

// Status requests the status of the member on a host.
func (r *Rig) Status(ctx context.Context, dial workload.Dial, name string) (*clientv3.StatusResponse, error) {
	url, err := r.ClientURL(name)
	if err != nil {
		return nil, err
	}
	status, err := statusOf(ctx, dial, url)
	if former := r.formerClientURLs[name]; err != nil && former != "" && former != url {
		return statusOf(ctx, dial, former)
	}
	return status, err
}

// KeepClientURLs is called before the inventory changes. Status then also finds a member that has not
// moved to its new port yet.
func (r *Rig) KeepClientURLs(hosts []string) (err error) {
	r.formerClientURLs = map[string]string{}
	for _, h := range hosts {
		if r.formerClientURLs[h], err = r.ClientURL(h); err != nil {
			return err
		}
	}
	return nil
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

// MemberList requests a linearizable member list, within two seconds.
func MemberList(ctx context.Context, dial workload.Dial, url string) (*clientv3.MemberListResponse, error) {
	ctx, stop := context.WithTimeout(ctx, 2*time.Second)
	defer stop()
	etcd, err := dial(ctx, url)
	if err != nil {
		return nil, err
	}
	defer etcd.Close()
	return etcd.MemberList(ctx)
}

// AnsweringMembers returns the client URLs of the voters that respond, and of all learners,
// according to a linearizable member list.
func (r *Rig) AnsweringMembers(ctx context.Context) (voters, learners []string, err error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, nil, err
	}
	for _, name := range r.Backend.Hosts() {
		url, uerr := r.ClientURL(name)
		if uerr != nil {
			return nil, nil, uerr
		}
		var resp *clientv3.MemberListResponse
		if resp, err = MemberList(ctx, dial, url); err != nil {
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

// CheckQuorum requests a linearizable member list from the member on a host.
func (r *Rig) CheckQuorum(ctx context.Context, dial workload.Dial, name string) error {
	url, err := r.ClientURL(name)
	if err != nil {
		return err
	}
	_, err = MemberList(ctx, dial, url)
	return err
}

// TryWrite tries a write through the member on a host. A member that reports a leader may still
// forward proposals to the previous leader.
func (r *Rig) TryWrite(ctx context.Context, dial workload.Dial, name, value string) error {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	etcd, err := r.ClientWith(ctx, dial, name)
	if err != nil {
		return err
	}
	defer etcd.Close()
	_, err = etcd.Put(ctx, "/etcdrill/well", value)
	return err
}

// WaitForWrites waits until the members on healed hosts respond and accept writes again. It skips
// hosts that are not listed as voters, and hosts in down, which have an active fault. It
// returns no error on timeout, because the next step reports the problem.
func (r *Rig) WaitForWrites(ctx context.Context, hosts, down []string) {
	ctx, stop := context.WithTimeout(ctx, 30*time.Second)
	defer stop()
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return
	}
	slices.Sort(hosts)
	hosts = slices.DeleteFunc(slices.Compact(hosts), func(h string) bool { return slices.Contains(down, h) })
	for _, h := range hosts {
		for {
			if leader, err := r.LeaderOf(ctx, dial, h); err == nil && leader != 0 && r.TryWrite(ctx, dial, h, h) == nil {
				break
			}
			if listed, err := r.isVoter(ctx, dial, hosts, h); err == nil && !listed {
				break
			}
			if Pause(ctx, 100*time.Millisecond) != nil {
				return
			}
		}
	}
}

// isVoter reports whether the member on the named host is a voter. It queries hosts until
// one returns a linearizable member list.
func (r *Rig) isVoter(ctx context.Context, dial workload.Dial, hosts []string, name string) (bool, error) {
	peer, err := r.PeerURL(name)
	if err != nil {
		return false, err
	}
	last := errors.New("there is no member to query")
	for _, h := range hosts {
		url, err := r.ClientURL(h)
		if err != nil {
			return false, err
		}
		list, err := MemberList(ctx, dial, url)
		if err != nil {
			last = err
			continue
		}
		return slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return !m.IsLearner && slices.Contains(m.PeerURLs, peer) }), nil
	}
	return false, last
}
