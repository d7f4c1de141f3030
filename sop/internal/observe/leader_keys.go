package observe

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// These reads are for keeping Patroni's leader keys through a repair: see recovery/leader_key.go.

const quorumPollDelay = 200 * time.Millisecond

// readSurvivingLeaderKeys asks the newest member of a cluster without a quorum for the leader keys that it has.
func (s *Observer) readSurvivingLeaderKeys(ctx context.Context, v *view.View) {
	survivors := slices.DeleteFunc(slices.Clone(v.Looks), func(l view.Look) bool { return !view.IsOwnAnswer(*v, l) || l.Learner })
	if v.Linear || len(survivors) == 0 {
		return
	}
	newest := slices.MaxFunc(survivors, func(a, b view.Look) int { return cmp.Compare(a.Revision, b.Revision) })
	connect := func(ctx context.Context) (Etcd, error) { return s.MemberConn(ctx, newest.Endpoint) }
	prefixes := slices.Compact(slices.Sorted(slices.Values(instancePrefixes(*v))))
	holders, _ := readLeaderKeys(ctx, s.Deadlines[plan.Looking], connect, prefixes, clientv3.WithSerializable()) // a login needs a quorum
	view.ExtrasOf(v).SurvivingLeaderKeys = holders
}

// DialQuorum logs in to the first member that shows a quorum. The connection is the caller's own, because an
// observation closes those of members that are starting.
func (s *Observer) DialQuorum(ctx context.Context, v view.View) (Etcd, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Deadlines[plan.Calling])
	defer cancel()
	clusterID := view.StoredClusterID(v)
	first := make(chan Etcd, 1)
	var dials sync.WaitGroup
	for _, target := range s.memberTargets(v, v.Wanted.Hosts, v) {
		dials.Go(func() {
			_ = wait.Poll(ctx, quorumPollDelay, func() error { // the caller tries again
				c, err := s.dialIfQuorate(ctx, target.endpoint, clusterID)
				if err != nil {
					return err
				}
				select {
				case first <- c:
					cancel()
					return nil
				default:
					return c.Close()
				}
			})
		})
	}
	dials.Wait()
	if len(first) == 0 {
		return nil, errors.New("etcd has no quorum")
	}
	return <-first, nil
}

func (s *Observer) dialIfQuorate(ctx context.Context, endpoint string, clusterID uint64) (Etcd, error) {
	c, err := s.Login().Dial(ctx, endpoint)
	if err != nil {
		return nil, err
	}
	reply, err := c.KV().Get(ctx, view.LockKey)
	if err == nil && clusterID != 0 && reply.Header.ClusterId != clusterID {
		err = errors.New("it is a member of another cluster")
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// AskPatroni returns a host of v with the present pages /patroni and /leader of an instance. Neither needs etcd.
func (s *Observer) AskPatroni(ctx context.Context, v view.View, name string, i clients.PatroniInstance) view.HostView {
	h := view.HostOrZero(v, name)
	pages := []string{view.InstanceURL(v, h, i, "patroni"), view.InstanceURL(v, h, i, "leader")}
	facts, _ := s.QueryHost(ctx, v, name, view.PatroniQuestion(v, h, pages...)) // it has no pages then
	h.Facts.HTTP = facts.HTTP
	view.HostExtrasOf(&h).PostgresProcesses = nil // they are older than those pages
	return h
}
