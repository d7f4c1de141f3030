package sop

import (
	"context"
	"slices"
	"time"
)

// Steps that change no member may come before the snapshot of a plan: installing etcd on
// a new host, or taking a member out of the clients' files. The snapshot is downloaded
// while they run. It remains a temporary file until its own step, which is journaled as
// ever and does not end before the file is verified and on disk.

type prefetchKey struct{}

// prefetchAge is how old a prefetched snapshot may be at its step. It is well below the
// age that snapshotFresh accepts.
const prefetchAge = 5 * time.Minute

// prefetchSnapshot starts the download for the snapshot step of a plan, if there is work to
// overlap it with. The step finds it in the returned context. Call stop after the last step.
func (s *Site) prefetchSnapshot(ctx context.Context, plan Plan, v View) (_ context.Context, stop func()) {
	a, ok := snapshotToPrefetch(plan, v)
	if !ok {
		return ctx, func() {}
	}
	limited, cancel := context.WithTimeout(ctx, s.Deadlines[Saving])
	d, err := s.downloadSnapshot(limited, a, v, true)
	if err != nil {
		return ctx, cancel // the step tries again, and reports its error
	}
	return context.WithValue(ctx, prefetchKey{}, d), func() {
		cancel()
		d.discard()
	}
}

// snapshotToPrefetch returns the snapshot of a plan if other steps must be taken before it,
// and none of them starts a member or changes the membership or the leader.
func snapshotToPrefetch(plan Plan, v View) (SaveSnapshot, bool) {
	overlaps := false
	for _, step := range plan.Steps() {
		if step.Until(v) == nil {
			continue
		}
		if a, ok := step.Act.(SaveSnapshot); ok {
			return a, overlaps && a.To == ""
		}
		if t := traitsOf(step.Act); t.membership || t.startsEtcd {
			break
		}
		overlaps = true
	}
	return SaveSnapshot{}, false
}

// prefetched waits for the download of prefetchSnapshot. It returns nil if there is none,
// if it failed, or if it is not what the step would save now.
func (s *Site) prefetched(ctx context.Context, a SaveSnapshot, v View) *memberDownload {
	d, _ := ctx.Value(prefetchKey{}).(*memberDownload)
	if d == nil || d.part == nil {
		return nil
	}
	eligible := slices.ContainsFunc(v.givers(a.Not...), func(m Member) bool { return m.ID == d.from.MemberID })
	if eligible && d.cluster == v.ClusterID() && slices.Equal(d.members, v.IDs()) {
		if _, err := d.wait(ctx); err == nil && s.Now().Sub(d.ended) < prefetchAge {
			return d
		}
	}
	d.discard()
	return nil
}
