package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// alignStops makes members that are stopped in parallel exit at the same time, so that none reports a
// missing leader to a vip-manager. A member exits at once unless it has a watch, and then only after
// its request timeout. The result closes the watches.
func (r *run) alignStops(ctx context.Context, group []numberedStep) context.CancelFunc {
	ctx, cancel := context.WithCancel(ctx)
	stops := func(s numberedStep) bool { return plan.KindOf(s.Act) == plan.ActStopEtcd }
	if slices.ContainsFunc(group, stops) && len(step.VIPsThatNeedQuorum(r.view)) > 0 {
		r.observer.HoldWatches(ctx, r.view)
	}
	return cancel
}

// vipReactionTime is how long a vip-manager with the default interval may take to remove its VIP,
// after the last answer of a member.
const vipReactionTime = 4 * time.Second

// lostVIPs returns the VIPs that have gone down with the quorum.
func (w *postgresWatch) lostVIPs(ctx context.Context, v view.View) (changes []health.PostgresChange) {
	if v.Linear {
		return nil
	}
	before := w.before
	settled := w.observer.Now().Add(vipReactionTime)
	for _, vip := range step.VIPsThatNeedQuorum(before) {
		if !before.HasAddress(vip.Host, vip.IP) {
			continue
		}
		if wait.Sleep(ctx, settled.Sub(w.observer.Now())) != nil { // only time shows that a VIP stays
			return nil
		}
		h := w.observer.RereadInstances(ctx, before, vip.Host)
		if h.Reachable() && !slices.Contains(h.Facts.Addrs, vip.IP) {
			text := fmt.Sprintf("the VIP %s of %s is down until etcd serves again; meanwhile, clients have to connect to %s",
				vip.IP, vip.Cluster, vip.Host)
			changes = append(changes, health.PostgresChange{Kind: health.VIPLost, Host: vip.Host, Text: text})
		}
	}
	return changes
}
