package perform

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PrefetchKey is the key of the context's value that has a snapshot which is downloaded ahead.
type PrefetchKey struct{}

// MaxPrefetchAge is how old a prefetched snapshot may be at its step. It is well below the
// age that guard.SnapshotFresh accepts.
const MaxPrefetchAge = 5 * time.Minute

// AwaitPrefetch waits for the download of prefetchSnapshot. It returns nil if there is none,
// if it failed, or if it is not what the step would save now.
func AwaitPrefetch(ctx context.Context, s *observe.Observer, a plan.SaveSnapshot, v view.View) *MemberDownload {
	d, _ := ctx.Value(PrefetchKey{}).(*MemberDownload)
	if d == nil || d.Part == nil {
		return nil
	}
	isGoodSource := slices.ContainsFunc(step.SnapshotSources(v, a.Not...), func(m view.Member) bool { return m.ID == d.From.MemberID })
	hasSameMembers := d.Cluster == v.ClusterID() && slices.Equal(d.Members, v.IDs())
	if isGoodSource && hasSameMembers {
		if _, err := d.Wait(ctx); err == nil && s.Now().Sub(d.Ended) < MaxPrefetchAge {
			return d
		}
	}
	d.Discard()
	return nil
}
