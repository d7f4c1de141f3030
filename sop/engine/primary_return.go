package engine

import (
	"context"
	"slices"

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
	for _, state := range []*observe.RunState{w.observer.Run(), w.Site.Observer().AsLastRun().Run()} {
		state.ReadsPostgresData = true
		state.OnlyRepairs = true
	}
	return true
}

// stepsNeedNoWAL reports whether the run is a repair that compares no instances after its plan. It compares them to
// resume a scope, and before it lets a Patroni start that it has stopped.
func (r *run) stepsNeedNoWAL() bool {
	unblocks := func(s plan.Step) bool { return s.ID == plan.StepRecordPatroniStart && len(s.Needs) > 0 }
	comparesInstances := len(resumedPrefixes(r.plan)) > 0 || slices.ContainsFunc(r.plan.Steps(), unblocks)
	return r.observer.Run().OnlyRepairs && !comparesInstances
}
