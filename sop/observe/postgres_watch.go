package observe

import (
	"context"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadLeaderKeys returns the name in the leader key below each prefix, or "" if there is no such key.
func (s *Observer) ReadLeaderKeys(ctx context.Context, v view.View, prefixes []string) (map[string]string, error) {
	connect := func(ctx context.Context) (Etcd, error) { return s.VoterFor(ctx, v, 0) }
	return readLeaderKeys(ctx, s.Deadlines[plan.Calling], connect, prefixes)
}

func readLeaderKeys(ctx context.Context, timeout time.Duration, connect func(context.Context) (Etcd, error),
	prefixes []string, options ...clientv3.OpOption,
) (map[string]string, error) {
	leaders := map[string]string{}
	if len(prefixes) == 0 {
		return leaders, nil
	}
	c, err := wait.WithTimeout(ctx, timeout, connect)
	if err != nil {
		return nil, err
	}
	names, err := readEach(ctx, timeout, prefixes, func(ctx context.Context, prefix string) (string, error) {
		found, err := c.KV().Get(ctx, prefix+"leader", options...)
		if err != nil || len(found.Kvs) == 0 {
			return "", err
		}
		return string(found.Kvs[0].Value), nil
	})
	if err != nil {
		return nil, err
	}
	for i, prefix := range prefixes {
		leaders[prefix] = names[i]
	}
	return leaders, nil
}

// RereadInstances returns a host of v with its present addresses, and the present state of its Patronis.
// It asks for no page for which Patroni needs etcd.
func (s *Observer) RereadInstances(ctx context.Context, v view.View, name string) view.HostView {
	h := v.HostOrZero(name)
	q := host.Question{Addrs: true}
	for _, i := range h.PatroniInstances() {
		member.Extend(&q, host.Question{Units: []string{i.Unit}})
		member.Extend(&q, view.PatroniQuestion(v, h, view.InstanceURL(v, h, i, "patroni")))
	}
	facts, err := s.QueryHost(ctx, v, name, q)
	if err != nil {
		return failedHost(h, err)
	}
	h.Facts.Units = view.MergeFacts(h.Facts.Units, facts.Units)
	h.Facts.HTTP = facts.HTTP
	h.PostgresProcesses = nil // they are older than those pages
	h.Facts.Addrs = facts.Addrs
	return h
}

// HoldWatches keeps a watch open on each member that answers, until ctx ends. Each has a connection of its
// own, because an observation closes that of a member which is stopping. It skips a member on which that fails.
func (s *Observer) HoldWatches(ctx context.Context, v view.View) {
	for _, l := range v.Looks {
		if _, isReal := s.openMember(l.Endpoint).(*etcdclient.Conn); !isReal || !l.Answers() {
			continue
		}
		held, cancel := context.WithCancel(ctx)
		timeout := time.AfterFunc(s.Deadlines[plan.Calling], cancel)
		dialed, _ := s.Login().Dial(held, l.Endpoint)
		if c, isOpen := dialed.(*etcdclient.Conn); isOpen {
			context.AfterFunc(held, func() { _ = c.Close() })
			c.HoldWatch(held)
		}
		timeout.Stop()
	}
}
