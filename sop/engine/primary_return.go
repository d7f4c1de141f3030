package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// beginReadingPostgres adds Patroni's keys and the data directories to all later observations, if the plan
// depends on them: see procedure.FullPlan. It reports whether v has to be observed again for that.
func (w waiter) beginReadingPostgres(ctx context.Context, v view.View) bool {
	if w.observer.Run().ReadsPostgresData || len(plan.PostgresHosts(v)) == 0 {
		return false
	}
	if v.Linear && recovery.MayNeedPrecaution(v) {
		v = observe.AddLiveScopes(ctx, w.observer, v, nil)
	}
	if !procedure.NeedsPostgresData(w.procedure, observe.AddPausedScopes(ctx, w.observer, v)) {
		return false
	}
	for _, state := range w.runStates() {
		state.ReadsPostgresData = true
		state.OnlyRepairs = true
	}
	return true
}

// runStates returns the state of the run, and the copy with which its last lines observe.
func (w waiter) runStates() []*observe.RunState {
	return []*observe.RunState{w.observer.Run(), w.Site.Observer().AsLastRun().Run()}
}

// addRepairEvidence adds what only the plan of a repair needs.
func (w waiter) addRepairEvidence(ctx context.Context, v view.View) view.View {
	if procedure.NeedsRoster(w.procedure, v) {
		v = w.observer.ReadRoster(ctx, v)
	}
	if rivals := procedure.SilentRivals(w.procedure, v); len(rivals) > 0 {
		v = w.observer.SurveySilence(ctx, v, rivals)
	}
	for _, state := range w.runStates() {
		state.Roster.Store(v.Roster)
		state.SilenceSurvey.Store(v.SilenceSurvey)
	}
	return v
}

// stepsNeedNoWAL reports whether the run is a repair that compares no instances after its plan. It compares them to
// resume a scope, and before it lets a Patroni start that it has stopped.
func (r *run) stepsNeedNoWAL() bool {
	unblocks := func(s plan.Step) bool { return s.ID == plan.StepRecordPatroniStart && len(s.Needs) > 0 }
	needsWAL := func(s plan.Step) bool { return unblocks(s) || s.ID == plan.StepSearchWAL }
	comparesInstances := len(runnotes.ResumedPrefixes(r.plan, r.view)) > 0 || slices.ContainsFunc(r.plan.Steps(), needsWAL)
	return r.observer.Run().OnlyRepairs && !comparesInstances
}
