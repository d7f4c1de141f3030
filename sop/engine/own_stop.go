package engine

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A run that cannot go on starts the members that it has stopped, with the files and the data that they
// had. The quorum may depend on that, so it needs no answer from etcd. This holds only for a stop that the
// plan would itself follow with a start: effectOf records no other.

// undoOwnStops rolls back the changes whose members are still stopped. It returns nil if there are none.
func (ct changeTracker) undoOwnStops(ctx context.Context, v view.View, failed error) (view.View, error) {
	var results []error
	for _, name := range ct.states.hostsIn(changeRecorded, changeUnchecked) {
		c, err := changeOn(ct.observer, name)
		if err != nil {
			return v, errors.Join(failed, err)
		}
		if !c.Restarts {
			continue
		}
		if fresh, err := ct.observer.Observe(ctx, ct.scopeOfHost(name)); err == nil { // otherwise the last one decides
			v = fresh
		}
		wasStarted := ct.states.of(name) == changeUnchecked && !awaitsStart(v, name, c)
		if wasStarted || !isLeftStopped(v, name, c) {
			continue
		}
		c.Failure = &statedir.ChangeFailure{
			Safeguard: safeguard.MemberReturns,
			Found:     failed.Error(),
			Cause:     statedir.StepFailed,
		}
		v, err = ct.rollback.undo(ctx, name, c, v)
		results = append(results, err)
	}
	undone := errors.Join(results...)
	if outcome := ct.rollback.undoWithoutRecords(ctx, errors.Join(failed, undone)); outcome != "" {
		return ct.observer.LastObservation(), fmt.Errorf("%w\n%s", failed, outcome)
	}
	return v, undone
}

// undoWithoutRecords is the last resort if the admin host's files cannot be written, as on a full disk. It rolls
// back the changes whose members are still stopped, and returns the outcome, or "" if there are none.
func (r rollback) undoWithoutRecords(ctx context.Context, failed error) string {
	all, err := r.observer.StateDir().Changes()
	if err != nil || r.observer.Run().Lock.Load() == nil || ctx.Err() != nil {
		return ""
	}
	strict := r.Journal
	r.setJournal(ignoringErrors(strict))
	defer r.setJournal(strict)
	_, isAboutFile := errors.AsType[*fs.PathError](failed)
	var outcomes []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		c := all[name]
		isOwnStop := c.Restarts && c.Procedure == r.procedure.String() && r.observer.Now().Sub(c.Time) <= resumeWindow
		if !isOwnStop || (!isAboutFile && r.observer.StateDir().RecordChange(name, &c) == nil) {
			continue
		}
		if v, err := r.observer.Observe(ctx, r.scopeOfHost(name)); err != nil || !isLeftStopped(v, name, c) {
			continue
		}
		c.Failure = &statedir.ChangeFailure{Safeguard: safeguard.MemberReturns, Found: failed.Error(), Cause: statedir.StepFailed}
		undone, err := r.undoOnMember(ctx, name, c)
		if err != nil {
			outcomes = append(outcomes, fmt.Sprintf("etcd on %s could not be started again: %v", name, err))
			continue
		}
		r.forget(name)
		_ = r.observer.StateDir().RecordChange(name, nil) // the next run finds the member running
		outcomes = append(outcomes, undone.text)
	}
	return strings.Join(outcomes, "\n")
}

func (r *Runner) setJournal(j journal.Journal) {
	r.journalLock.Acquire()
	defer r.journalLock.Release()
	r.Journal = j
}

// isLeftStopped reports whether a run has stopped a member for a change, and has not started it again.
func isLeftStopped(v view.View, name string, c statedir.Change) bool {
	h := v.HostOrZero(name)
	unit := h.Facts.Units[v.UnitName(name)]
	isStopped := !unit.Runs() || unit.Active == "deactivating"
	return c.Restarts && h.Reachable() && isStopped
}

// isDownForChange reports whether a member has not answered since a run stopped or restarted it.
func isDownForChange(v view.View, name string, c statedir.Change) bool {
	return c.Restarts && !view.ReportOn(v, name).Answers()
}

// failBeforeSteps ends a run that takes no step. If the cluster does not serve, it first starts the members
// that an interrupted run of the same procedure has left stopped.
func (r *run) failBeforeSteps(ctx context.Context, failed error) error {
	if errors.Is(failed, plan.ErrRefused) && !r.view.Linear {
		var undone error
		if r.view, undone = r.changes().undoOwnStops(ctx, r.view, failed); undone != nil {
			r.result.View = r.view
			return r.recordFailure(undone)
		}
	}
	failed = asWorkOfOtherRun(ctx, r.observer, failed)
	return r.recordFailure(withSigningRequests(ctx, r.observer, r.plan, r.view, failed))
}

// staysWithoutQuorum reports whether it is no use to wait for a member that was just started.
func (r rollback) staysWithoutQuorum(ctx context.Context, v view.View, started string) bool {
	if v.Linear {
		return false
	}
	v, err := r.observer.Observe(ctx, r.scope(fact.EveryHost))
	running := v.MemberStatesWhere(func(s view.MemberState) bool {
		return s.Host == started || s.Alive || s.Unit.Runs()
	})
	return err == nil && len(running) < view.Quorum(v.ClusterSize())
}
