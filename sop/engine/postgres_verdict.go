package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A PostgresError ends a run whose work on etcd is done, while a PostgreSQL cluster that it acted on
// has no primary, is locked out, or was left paused.
type PostgresError struct{ Cause error }

func (e PostgresError) Error() string { return e.Cause.Error() }
func (e PostgresError) Unwrap() error { return e.Cause }

// A postgresVerdict decides how a plan has left PostgreSQL.
type postgresVerdict struct {
	waiter
	plan     plan.Plan
	lostRows []string // see Result.LostRows
}

// check gives the verdict on the PostgreSQL clusters that a run has acted on. After a change,
// Patroni first gets the time that it needs to return by itself.
func (pv *postgresVerdict) check(ctx context.Context, v view.View) (view.View, error) {
	isSafe := pv.hasNoProblem(func(step.PostgresProblem) bool { return true })
	reportsPause := func(h string) bool {
		status, _ := v.PatroniStatusOn(h)
		return status.Paused
	}
	if slices.ContainsFunc(plan.PostgresHosts(v), reportsPause) { // an earlier recovery may have left that
		v = observe.AddPausedScopes(ctx, pv.observer, v)
	}
	if isSafe(v) == nil {
		return v, nil
	}
	left := recovery.ReturnTimeOn(v, plan.PostgresHosts(v)...) - pv.observer.Now().Sub(cmp.Or(pv.actedAt, pv.lockedAt))
	hasWaitedForPrimary := slices.ContainsFunc(pv.plan.Steps(), func(s plan.Step) bool { return s.ID == plan.StepWaitPrimary })
	if (pv.changed.Load() || hasWaitedForPrimary) && left > 0 {
		var err error
		if v, err = pv.await(ctx, v, left); ctx.Err() != nil {
			return v, err
		}
	}
	if err := isSafe(v); err != nil {
		return v, PostgresError{err}
	}
	return v, nil
}

// await waits while a cluster has a problem that may pass. It polls only the hosts of those clusters,
// and then observes all.
func (pv *postgresVerdict) await(ctx context.Context, v view.View, timeout time.Duration) (_ view.View, err error) {
	mayPass := func(p step.PostgresProblem) bool { return p.MayPass }
	hasSettled := pv.hasNoProblem(mayPass)
	scopeOf := func(hosts []string) view.Scope { return pv.scope(fact.OtherHosts(hosts...), fact.VIPManagerProbes) }
	deadline := pv.observer.Now().Add(timeout)
	for {
		var hosts []string
		for _, p := range step.PostgresProblemsOf(plan.TraitsOf(pv.procedure), pv.plan, v) {
			if mayPass(p) {
				hosts = append(hosts, health.PostgresState(v, p.Cluster).Hosts...)
			}
		}
		rec := journal.Record{Title: "check PostgreSQL"}
		v, err = pv.waitUntil(ctx, rec, hasSettled, deadline.Sub(pv.observer.Now()), scopeOf(hosts), v)
		all := plan.PostgresHosts(v)
		if len(hosts) >= len(all) || ctx.Err() != nil {
			return v, err
		}
		whole, failed := pv.observer.Observe(ctx, scopeOf(all))
		if failed != nil {
			return v, failed
		}
		v = whole
		if err != nil || hasSettled(v) == nil {
			return v, err
		}
	}
}

// hasNoProblem holds while PostgreSQL has none of the problems that count.
func (pv *postgresVerdict) hasNoProblem(counts func(step.PostgresProblem) bool) plan.Condition {
	return func(v view.View) error {
		problems := step.PostgresProblemsOf(plan.TraitsOf(pv.procedure), pv.plan, v)
		if i := slices.IndexFunc(problems, counts); i >= 0 {
			return errors.New(problems[i].WithRemedy(v))
		}
		return nil
	}
}
