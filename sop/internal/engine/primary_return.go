package engine

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// beginReadingPostgres adds Patroni's keys and the data directories to all later observations, if the plan
// depends on them: see procedure.FullPlan. It reports whether v has to be observed again for that.
func (r *run) beginReadingPostgres(ctx context.Context, v view.View) bool {
	if r.observer.Run().ReadsPostgresData || len(plan.PostgresHosts(v)) == 0 {
		return false
	}
	if v.Linear && recovery.MayNeedPrecaution(v) {
		v = observe.AddLiveScopes(ctx, r.observer, v, nil)
	}
	if !needsPostgresData(r.procedure, observe.AddPausedScopes(ctx, r.observer, v)) {
		return false
	}
	for _, state := range []*observe.RunState{r.observer.Run(), r.Site.AsLastRun().Run()} {
		state.ReadsPostgresData = true
		state.OnlyRepairs = true
	}
	return true
}
