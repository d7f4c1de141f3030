package engine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A lapse is a time in which a run had no lock, as after a reboot of a host. Anything may have happened in it. The
// run begins again, but only with the cluster and the data that it had before.
type lapse struct {
	cause    error
	heldAt   time.Time // the lock was still held then
	clusters []uint64  // those that the run has begun with, and the one that it creates
	created  uint64
	revision int64 // the newest one when the run began
}

// maxLapses is how often a run takes its lock again.
const maxLapses = 3

// hostLockLoss returns the error that says why the run has lost its locks on hosts, if it is known to have.
func (r *run) hostLockLoss() error {
	if l := r.observer.Run().Lock.Load(); l != nil {
		return l.Hosts.KnownLoss()
	}
	return nil
}

// findHostLockLoss is hostLockLoss after it has asked the hosts.
func (r *run) findHostLockLoss(ctx context.Context) error {
	if l := r.observer.Run().Lock.Load(); l != nil {
		_ = r.locker().checkHosts(ctx, l, r.view) // hosts that do not answer show no loss
	}
	return r.hostLockLoss()
}

// endAfterFailedStep ends a run in which a step has failed. began is the View that the steps began with.
func (r *run) endAfterFailedStep(ctx context.Context, began view.View, failed error) error {
	lost := r.hostLockLoss()
	if lost == nil && isSetback(failed) { // a new plan would take a new lock, and hide the loss
		lost = r.findHostLockLoss(ctx)
	}
	if lost == nil {
		r.postgres.compareAfterFailure(ctx, r.view, failed)
		return r.planAgainOrFail(ctx, failed)
	}
	if errors.Is(lost, host.ErrClaimed) || ctx.Err() != nil || len(r.lapses) == maxLapses {
		return r.recordFailure(lost)
	}
	r.lapses = append(r.lapses, r.lapseOf(r.observer.Run().Lock.Load(), began))
	releaseLock(ctx, r.observer)
	return cmp.Or(r.warn(fmt.Sprintf("%v; checking the cluster again before the next change", lost)), errPlanAgain)
}

func (r *run) lapseOf(l *observe.RunLock, began view.View) lapse {
	token := step.ClusterToken(r.plan)
	for _, a := range r.acts {
		if note, ok := a.(plan.NoteRestore); ok {
			token = note.Restoring.Token
		}
	}
	created := view.ExpectedClusterID(began, token)
	return lapse{
		cause:    l.Hosts.KnownLoss(),
		heldAt:   l.Hosts.HeldAt(),
		clusters: append(view.PresentClusters(began), began.Admin.ClusterID, created),
		created:  created,
		revision: view.NewestReport(began).Revision,
	}
}

// checkLapses returns an error if a run that has lost its lock may not go on with a plan. Before there is
// one, only the clusters are compared.
func (r *run) checkLapses() error {
	for _, l := range r.lapses {
		if why := l.whyOutdated(r.view, r.plan); why != "" {
			return fmt.Errorf("%w; %s, so this run stops", l.cause, why)
		}
	}
	return nil
}

func (l lapse) whyOutdated(v view.View, pl plan.Plan) string {
	for _, id := range view.PresentClusters(v) {
		if !slices.Contains(l.clusters, id) {
			return "the hosts now have another cluster, " + view.ID(id)
		}
	}
	if pl.Consent == nil {
		return ""
	}
	for _, h := range v.Wanted.Hosts {
		c, hasData := view.CopyOn(v, h.Name)
		if hasData && c.Cluster != l.created && l.mayHaveNewWrites(v, h.Name) {
			return "the data on " + h.Name + " has changed since you confirmed its loss"
		}
	}
	return ""
}

// mayHaveNewWrites goes by the revision if the member reports one, because a start alone changes its files.
func (l lapse) mayHaveNewWrites(v view.View, name string) bool {
	if report := view.ReportOn(v, name); report.Answers() {
		return report.Revision > l.revision
	}
	h := v.HostOrZero(name)
	return slices.ContainsFunc(view.DataDirs(v.Spec(name)), func(dir string) bool {
		d := h.Facts.Dirs[dir]
		return d.Problem != "" || d.Changed.After(l.heldAt.Add(h.Skew))
	})
}
