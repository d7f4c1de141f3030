package judge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// Roles polls each member until one reports that it is the leader.
func (ev *Evidence) Roles(ctx context.Context) (leader string, followers []string, cluster uint64, err error) {
	ctx, cancel := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer cancel()
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return "", nil, 0, err
	}
	for {
		leader, followers = "", nil
		for _, h := range ev.Members {
			isLeader, id, askErr := ev.Rig.Role(ctx, dial, h)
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
		if wait := rig.Pause(ctx, 50*time.Millisecond); wait != nil {
			return "", nil, 0, errors.Join(errors.New("no member reports that it is the leader"), err)
		}
	}
}

// RaftTerm returns the highest raft term of any member, or 0 if none responds.
func (ev *Evidence) RaftTerm(ctx context.Context) (term uint64) {
	for _, m := range ReadStatuses(ctx, ev.Rig, ev.Members) {
		term = max(term, m.Term)
	}
	return term
}

// MemberHosts returns the sorted hosts of the member list that a quorum confirms. A member
// on no host of the lab is listed with its peer URL.
func (ev *Evidence) MemberHosts(ctx context.Context, which MemberKind) (hosts []string, err error) {
	if len(ev.Members) == 0 {
		return nil, nil // there is no cluster
	}
	members, err := ev.confirmedMembers(ctx)
	for _, m := range members {
		if which == OnlyVoters && m.IsLearner {
			continue
		}
		hosts = append(hosts, cmp.Or(ev.hostOf(m), strings.Join(m.PeerURLs, ",")))
	}
	slices.Sort(hosts)
	return hosts, err
}

// hostOf returns the host of the lab that a member runs on, or "". If its peer URL was changed, the
// client URL identifies it.
func (ev *Evidence) hostOf(m *pb.Member) (found string) {
	for _, h := range ev.Rig.Backend.Hosts() {
		if peer, err := ev.Rig.PeerURL(h); err == nil && slices.Contains(m.PeerURLs, peer) {
			return h
		}
		if client, err := ev.Rig.ClientURL(h); err == nil && slices.Contains(m.ClientURLs, client) {
			found = h
		}
	}
	if found == "" && ev.Rig.Follows() && len(m.PeerURLs) > 0 { // a script may have changed both
		return ev.labHostIn(m.PeerURLs[0])
	}
	return found
}

func (ev *Evidence) confirmedMembers(ctx context.Context) ([]*pb.Member, error) {
	began := time.Now()
	ctx, stop := ev.Meter.WithTimeout(ctx, rig.MaxOutage)
	defer stop()
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	for {
		for _, h := range slices.Concat(ev.Members, ev.Rig.Backend.Hosts()) {
			url, err := ev.Rig.ClientURL(h)
			if err != nil {
				return nil, err
			}
			if list, err := rig.MemberList(ctx, dial, url); err == nil {
				return list.Members, nil
			}
		}
		if ev.Summary.Verdict == result.Violation && result.CheckFailed(ev.Summary, RecoversCheck) {
			return nil, fmt.Errorf("%w: the cluster has no quorum", check.ErrUnknown)
		}
		if rig.Pause(ctx, pollEvery) != nil {
			return nil, ev.Meter.Excuse(errors.New("no member returns a member list that a quorum confirms"), began, rig.MaxOutage)
		}
	}
}

// HasLearner reports whether the member list has a learner.
func (ev *Evidence) HasLearner(ctx context.Context) bool {
	members, _ := ev.confirmedMembers(ctx) // cluster-recovers reports an error
	return slices.ContainsFunc(members, func(m *pb.Member) bool { return m.IsLearner })
}

// Revision returns the highest revision of any member, or 0 if none responds.
func (ev *Evidence) Revision(ctx context.Context) (newest int64) {
	dial, err := ev.Rig.Dial(embedded.Client)
	if err != nil {
		return 0
	}
	for _, h := range ev.Members {
		if r, err := ev.Rig.Status(ctx, dial, h); err == nil {
			newest = max(newest, r.Header.Revision)
		}
	}
	return newest
}
