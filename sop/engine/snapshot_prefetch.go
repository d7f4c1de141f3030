package engine

import (
	"context"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Steps that change no member may come before the snapshot of a plan: installing etcd on
// a new host, or taking a member out of the clients' files. The snapshot is downloaded
// while they run. It remains a temporary file until its own step, which is journaled as
// ever and does not end before the file is verified and on disk.

// prefetchSnapshot starts the download for the snapshot step of a plan, if there is work to
// overlap it with. The step finds it in the returned context. Call stop after the last step.
func prefetchSnapshot(ctx context.Context, s *observe.Observer, p plan.Plan, v view.View) (_ context.Context, stop func()) {
	a, ok := snapshotToPrefetch(p, v)
	if !ok {
		return ctx, func() {}
	}
	limited, cancel := context.WithTimeout(ctx, s.Deadlines[plan.Saving])
	d, err := perform.DownloadSnapshot(limited, s, a, v, true)
	if err != nil {
		return ctx, cancel // the step tries again, and reports its error
	}
	return context.WithValue(ctx, perform.PrefetchKey{}, d), func() {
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

// withByteProgress makes a download record its progress as part of a step.
func (r recorder) withByteProgress(ctx context.Context, rec journal.Record) context.Context {
	return context.WithValue(ctx, perform.ByteProgressKey{}, func(done, total int64) {
		text := textfmt.Bytes(done)
		if total > 0 {
			text += " of " + textfmt.Bytes(max(total, done)) // the database may have grown since it was observed
		}
		_ = r.record(journal.RecordWithState(rec, journal.Waiting, text+" received", 0)) // if the journal fails, so does the step's next record
	})
}
