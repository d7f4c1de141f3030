package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// recovered waits until every intended member responds, all agree on a leader, and each can
// reach a quorum.
func (ev *evidence) recovered(ctx context.Context) error {
	const within = 60 * time.Second
	ctx, stop := context.WithTimeout(ctx, within)
	defer stop()
	dial, err := ev.rig.Dial(embedded.Client)
	if err != nil {
		return err
	}
	last := errors.New("no member was queried")
	for {
		err := ev.well(ctx, dial)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil { // otherwise err only names the request that the deadline cut short
			last = err
		}
		if pause(ctx, 100*time.Millisecond) != nil {
			return fmt.Errorf("the cluster did not recover within %v after the last fault was removed: %w", within, last)
		}
	}
}

// well returns an error if a member does not respond or cannot reach a quorum, or if the
// members disagree on the leader.
func (ev *evidence) well(ctx context.Context, dial workload.Dial) error {
	var ill []string
	leaders := map[uint64]bool{}
	for _, h := range ev.intended {
		leader, err := ev.rig.follows(ctx, dial, h)
		if err == nil {
			leaders[leader] = true
			err = ev.rig.hearsQuorum(ctx, dial, h)
		}
		if err != nil {
			ill = append(ill, fmt.Sprintf("the member on %s: %v", h, err))
		}
	}
	switch {
	case len(ill) > 0:
		return errors.New(strings.Join(ill, "; "))
	case len(leaders) != 1 || leaders[0]:
		return errors.New("the members do not agree on a leader")
	}
	return nil
}

// hearsQuorum requests a linearizable member list from the member on a host.
func (r *Rig) hearsQuorum(ctx context.Context, dial workload.Dial, name string) error {
	url, err := r.clientURL(name)
	if err != nil {
		return err
	}
	_, err = memberList(ctx, dial, url)
	return err
}

// writes tries a write through the member on a host. A member that reports a leader may still
// forward proposals to the previous leader.
func (r *Rig) writes(ctx context.Context, dial workload.Dial, name, value string) error {
	ctx, stop := context.WithTimeout(ctx, time.Second)
	defer stop()
	etcd, err := r.memberBy(ctx, dial, name)
	if err != nil {
		return err
	}
	defer etcd.Close()
	_, err = etcd.Put(ctx, "/etcdrill/well", value)
	return err
}

// answering waits until the members on healed hosts respond and accept writes again. It skips
// hosts that are not listed as voters, and hosts in down, which have an active fault. It
// returns no error on timeout, because the next step reports the problem.
func (r *Rig) answering(ctx context.Context, hosts, down []string) {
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
			if leader, err := r.follows(ctx, dial, h); err == nil && leader != 0 && r.writes(ctx, dial, h, h) == nil {
				break
			}
			if listed, err := r.listedVoter(ctx, dial, hosts, h); err == nil && !listed {
				break
			}
			if pause(ctx, 100*time.Millisecond) != nil {
				return
			}
		}
	}
}

// listedVoter reports whether the member on the named host is a voter. It queries hosts until
// one returns a linearizable member list.
func (r *Rig) listedVoter(ctx context.Context, dial workload.Dial, hosts []string, name string) (bool, error) {
	peer, err := r.peerURL(name)
	if err != nil {
		return false, err
	}
	last := errors.New("there is no member to query")
	for _, h := range hosts {
		url, err := r.clientURL(h)
		if err != nil {
			return false, err
		}
		list, err := memberList(ctx, dial, url)
		if err != nil {
			last = err
			continue
		}
		return slices.ContainsFunc(list.Members, func(m *pb.Member) bool { return !m.IsLearner && slices.Contains(m.PeerURLs, peer) }), nil
	}
	return false, last
}
