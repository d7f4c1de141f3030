package engine

import (
	"context"
	"errors"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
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
	return v, errors.Join(results...)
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
