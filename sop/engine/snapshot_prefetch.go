package engine

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Steps that change no member may come before the snapshot of a plan: installing etcd on
// a new host, or taking a member out of the clients' files. The snapshot is downloaded
// while they run. It remains a temporary file until its own step, which is journaled as
// ever and does not end before the file is verified and on disk.

type prefetchKey struct{}

// MaxPrefetchAge is how old a prefetched snapshot may be at its step. It is well below the
// age that guard.SnapshotFresh accepts.
const MaxPrefetchAge = 5 * time.Minute

// prefetchSnapshot starts the download for the snapshot step of a plan, if there is work to
// overlap it with. The step finds it in the returned context. Call stop after the last step.
func prefetchSnapshot(ctx context.Context, s *observe.Observer, p plan.Plan, v view.View) (_ context.Context, stop func()) {
	a, ok := snapshotToPrefetch(p, v)
	if !ok {
		return ctx, func() {}
	}
	limited, cancel := context.WithTimeout(ctx, s.Deadlines[plan.Saving])
	d, err := downloadSnapshot(limited, s, a, v, true)
	if err != nil {
		return ctx, cancel // the step tries again, and reports its error
	}
	return context.WithValue(ctx, prefetchKey{}, d), func() {
		cancel()
		d.Discard()
	}
}

// snapshotToPrefetch returns the snapshot of a plan if other steps must be taken before it,
// and none of them starts a member or changes the membership or the leader.
func snapshotToPrefetch(p plan.Plan, v view.View) (plan.SaveSnapshot, bool) {
	overlaps := false
	for _, step := range p.Steps() {
		if step.Until(v) == nil {
			continue
		}
		if a, ok := step.Act.(plan.SaveSnapshot); ok {
			return a, overlaps && a.To == ""
		}
		if t := plan.TraitsOfAction(step.Act); t.ChangesMembership || t.StartsEtcd {
			break
		}
		overlaps = true
	}
	return plan.SaveSnapshot{}, false
}

// awaitPrefetch waits for the download of prefetchSnapshot. It returns nil if there is none,
// if it failed, or if it is not what the step would save now.
func awaitPrefetch(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View) *memberDownload {
	d, _ := ctx.Value(prefetchKey{}).(*memberDownload)
	if d == nil || d.part == nil {
		return nil
	}
	isGoodSource := slices.ContainsFunc(step.SnapshotSources(v, a.Not...), func(m view.Member) bool { return m.ID == d.from.MemberID })
	hasSameMembers := d.cluster == v.ClusterID() && slices.Equal(d.members, v.IDs())
	if isGoodSource && hasSameMembers {
		if _, err := d.Wait(ctx); err == nil && s.Now().Sub(d.ended) < MaxPrefetchAge {
			return d
		}
	}
	d.Discard()
	return nil
}
