package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// runSteps runs a plan, and rolls back a change after which a member does not serve.
func (r *Runner) runSteps(ctx context.Context, p plan.Procedure, pl plan.Plan, v view.View) (_ view.View, err error) {
	if !pl.ReadOnly {
		if err := r.forgetOutdatedChanges(v); err != nil {
			return v, err
		}
	}
	if v, err = r.runStages(ctx, p, pl, v); err == nil {
		v, err = r.finishChanges(ctx, p, v)
	}
	if err != nil {
		return r.rollBackFailedMembers(ctx, p, v, err)
	}
	return r.tryPendingChanges(ctx, p, v)
}

func (r *Runner) runStages(ctx context.Context, p plan.Procedure, pl plan.Plan, v view.View) (view.View, error) {
	observe.AnnouncePlan(r.Journal, pl)
	ctx, stop := prefetchSnapshot(ctx, r.Site, pl, v)
	defer stop()
	n, of := 0, len(pl.Steps())
	for _, stage := range pl.Stages {
		var all []numberedStep
		for _, s := range stage.Steps {
			n++
			all = append(all, numberedStep{s, observe.Record{Procedure: p.String(), Step: n, Of: of, Stage: stage.Title, StepID: s.ID, Title: s.Title, Host: s.Host, Etcd: s.Etcd}})
		}
		for len(all) > 0 {
			next, take := 1, r.runInOrder
			if all[0].Abreast {
				take = r.runByHost
			} else if plan.IsIndependent(all[0].Step) {
				take = r.runIndependently
			} else if plan.PostgresCluster(all[0].Step) != "" {
				take = r.runByCluster
			}
			for next < len(all) && all[next].Abreast == all[0].Abreast && (plan.PostgresCluster(all[next].Step) == "") == (plan.PostgresCluster(all[0].Step) == "") {
				next++
			}
			err := acquirePendingLock(ctx, r.Site, v, func(why string) {
				_ = r.Record(observe.Record{Procedure: p.String(), State: observe.Waiting, Detail: why})
			})
			if err != nil {
				return v, lockRefusal(err)
			}
			if all[0].Abreast || plan.PostgresCluster(all[0].Step) != "" {
				if v, err = r.finishChanges(ctx, p, v); err != nil {
					return v, err
				}
			}
			if v, err = take(ctx, p, pl, all[:next], v); err != nil {
				return v, err
			}
			all = all[next:]
		}
	}
	return v, nil
}

// MaxPostponedRetries is how often a change that etcd postponed is retried. The first pause is
// postponement, and each later one is twice as long, 16 s in total. The retries wait for the
// rest of etcd's HealthInterval, which is short if the run has already waited for most of it.
// Only etcd knows when its members connected.
const (
	MaxPostponedRetries = 6
	FirstRetryDelay     = 250 * time.Millisecond
)

// maxUndecidedRetries is how often an idempotent change is retried if its outcome is unknown.
const maxUndecidedRetries = 4

func (r *Runner) runStep(ctx context.Context, p plan.Procedure, pl plan.Plan, s plan.Step, rec observe.Record, v view.View) (view.View, error) {
	traits := plan.TraitsOfAction(s.Act)
	still := traits.FilesOnly || plan.PostgresCluster(s) != "" && s.Act == nil && !plan.IsIndependent(s) // many clusters may wait at once
	scope := plan.ScopeOf(p, view.Scope{Host: s.Host, Also: s.Also, Subjects: pl.Subjects, Still: still, Ports: traits.InstallsPrograms})
	wide := scope
	wide.Shake, wide.Try, wide.Hash = s.Shake, s.Try, wide.Hash || s.Hash
	if traits.ChangesMembership {
		wide.AllHosts, wide.Reach, wide.NoClients = true, traits.AddsMember, true // its safeguards check the hosts of all members
		for _, n := range s.Needs {
			wide.Also = append(slices.Clip(wide.Also), n.Also...)
		}
	}
	wide.Ports = wide.Ports || plan.NeedsPorts(s.Needs)
	scope.Glimpse = observe.StepGlimpse(s, v)
	partly := len(s.Needs) == 0 && len(s.Also) == 0 && scope.Glimpse != nil
	if partly && !wide.Ports && !wide.Shake && !wide.Try {
		wide.Glimpse = scope.Glimpse
	}
	if traits.ChangesMembership && len(wide.Also) == 0 {
		view.SetGlimpseOfOthers(&wide, s.Sees)
	}
	if plan.ProbesVIPManager(s) {
		wide = view.ProbeVIPManagers(wide)
	}
	if traits.OnAdminHost {
		scope.Host, wide.Host = "", ""
	}
	began := r.Site.Now()
	for try := 0; ; try++ {
		if err := ctx.Err(); err != nil {
			return v, err
		}
		var err error
		if try > 0 || !r.isFresh(v, wide, partly) {
			if v, err = r.observeBefore(ctx, s, scope, wide, v, try > 0); err != nil {
				return v, err
			}
		}
		if s.Until(v) == nil {
			state := observe.Skipped
			if try > 0 {
				state = observe.Done
			}
			return v, r.Record(observe.RecordWithState(rec, state, "", r.Site.Now().Sub(began)))
		}
		if s.Act == nil {
			until := s.Until
			if s.Nudge {
				until = r.withPeriodicWrites(ctx, until)
			}
			if s.Rest > 0 {
				until = plan.AnyOf(until, r.idleFor(s.Rest))
			}
			view.SetPollsMembers(&scope, s.Etcd && scope.Glimpse != nil)
			v, err = r.waitUntil(ctx, rec, until, r.limitTimeout(r.Site.Deadlines[s.Patience]+s.Longer), scope, v)
			if err != nil {
				if late := r.checkNotAfter(); late != nil && ctx.Err() == nil {
					return v, late
				}
				return v, err
			}
			return v, r.Record(observe.RecordWithState(rec, observe.Done, "", r.Site.Now().Sub(began)))
		}
		if v, err = r.tryStartBefore(ctx, p, pl, v, s.Act); err != nil {
			return v, err
		}
		if v, err = r.probeClientsBefore(ctx, p, pl, wide, v, s.Act); err != nil {
			return v, err
		}
		if v, err = r.checkBeforeAction(ctx, p, pl, s.Needs, v, s.Host); err != nil {
			return v, err
		}
		if name, costs := removesVoter(v, s.Act); costs {
			// A voter whose disk has stalled since the run began still responds, but cannot
			// help the remaining voters to commit.
			waiting := func(why string) { _ = r.Record(observe.RecordWithState(rec, observe.Waiting, why, 0)) }
			if err := r.probeVoters(ctx, v, append(slices.Clone(pl.Parting), name), waiting); err != nil {
				return v, err
			}
		}
		if traits.ChangesMembership {
			// The wide observation waited for hosts, so query the members again for current
			// answers.
			if v, err = r.Site.Observe(ctx, view.Scope{Subjects: pl.Subjects}); err != nil {
				return v, err
			}
			if v, err = r.CheckSafeguards(ctx, p, pl, s.Needs, v, s.Host); err != nil {
				return v, err
			}
		}
		if err := r.checkDataRules(ctx, p, pl, v, s.Act); err != nil {
			return v, err
		}
		if !pl.NoCluster && !pl.ReadOnly { // after all possible waits
			if err := r.checkLockHeld(ctx, v); err != nil {
				return v, err
			}
		}
		if err := r.checkNotAfter(); err != nil {
			return v, err
		}
		if err := r.writeAuditLine(ctx, p, s.Act, v); err != nil {
			return v, err
		}
		if err := r.recordChange(ctx, p, pl, v, s.Act); err != nil {
			return v, err
		}
		outcome, err := r.applyAction(ctx, s, rec, v)
		switch {
		case (outcome == plan.Rejected || outcome == plan.Postponed) && ctx.Err() != nil: // an interrupted snapshot, or a postponed change
			return v, fmt.Errorf("%s: %w: %w", s.Title, ctx.Err(), err)
		case outcome == plan.Rejected:
			return v, fmt.Errorf("%s: %w", s.Title, ExplainedError{err})
		case outcome == plan.Postponed && try < MaxPostponedRetries:
			pause := FirstRetryDelay << try
			why := fmt.Sprintf("etcd answered %q: retrying in %v", err, pause)
			if err := r.Record(observe.RecordWithState(rec, observe.Waiting, why, 0)); err != nil {
				return v, err
			}
			if err := observe.Sleep(ctx, pause); err != nil {
				return v, err
			}
			continue
		case outcome == plan.Postponed:
			return v, fmt.Errorf("%s: %w", s.Title, ExplainedError{err})
		case outcome == plan.Unknown && traits.Idempotent && try < maxUndecidedRetries && ctx.Err() == nil:
			if err := r.Record(observe.RecordWithState(rec, observe.Waiting, "the outcome is unknown; retrying, because the action is idempotent", 0)); err != nil {
				return v, err
			}
			continue
		}
		scope.Still = scope.Still || traits.ReadOnly
		v, werr := r.waitUntil(ctx, rec, s.Until, r.Site.Deadlines[s.Patience]+s.Longer, scope, v)
		if werr != nil {
			if err != nil {
				return v, fmt.Errorf("%s: %w (%w), and %w", s.Title, ExplainedError{err}, ErrUndecided, werr)
			}
			return v, werr
		}
		return v, r.Record(observe.RecordWithState(rec, observe.Done, "", r.Site.Now().Sub(began)))
	}
}

// observeBefore observes what a step needs in order to begin. A change of members that seems
// to be made already is first checked in the narrow scope of its Until, because its
// safeguards, which need every host, are not evaluated if it is skipped.
func (r *Runner) observeBefore(ctx context.Context, s plan.Step, narrow, wide view.Scope, v view.View, isRetry bool) (view.View, error) {
	scopes := []view.Scope{wide}
	if plan.TraitsOfAction(s.Act).ChangesMembership && s.Until(v) == nil {
		if !isRetry && r.isFresh(v, narrow, narrow.Glimpse != nil) && view.MembersQueriedAt(v).After(cmp.Or(r.actedAt, r.lockedAt)) {
			return v, nil
		}
		scopes = []view.Scope{narrow, wide}
	}
	for _, scope := range scopes {
		fresh, err := r.Site.Observe(ctx, scope)
		if err != nil {
			return v, err
		}
		if v = fresh; s.Until(v) == nil {
			break
		}
	}
	return v, nil
}

// isFresh reports whether a View that was taken after the last change, or after the lock, already has what the
// next step needs. If partly is set, a partial observation of the host is enough: the step
// has no safeguards, and the host was observed in full earlier in this run.
func (r *Runner) isFresh(v view.View, scope view.Scope, partly bool) bool {
	since := cmp.Or(r.actedAt, r.lockedAt)
	if scope.AllHosts || view.ProbesClients(scope) || scope.Ports || scope.Shake || scope.Try || scope.Compacted || scope.Hash || scope.Serving || scope.Auth || !v.Taken.After(since) || since.IsZero() {
		return false
	}
	for _, name := range append([]string{scope.Host}, scope.Also...) {
		h, ok := v.Host(name)
		seen := h.Taken
		if partly {
			seen = view.LastObserved(h)
		}
		if name != "" && (!ok || !seen.After(since)) {
			return false
		}
	}
	return true
}

// A numberedStep is a step with its journal record.
type numberedStep struct {
	plan.Step
	rec observe.Record
}

// runInOrder runs steps in order, singly or in batches.
func (r *Runner) runInOrder(ctx context.Context, p plan.Procedure, plan plan.Plan, all []numberedStep, v view.View) (view.View, error) {
	if slices.ContainsFunc(all, func(s numberedStep) bool { return affectedVoter(v, s.Act) != "" }) {
		defer r.Site.PrepareHealth(ctx)()
	}
	for len(all) > 0 {
		if s := all[0]; r.actedAt.IsZero() && needsOnlyBasicView(s.Step) && s.Until(v) == nil {
			// Nothing has been changed since v was observed.
			if err := r.Record(observe.RecordWithState(s.rec, observe.Skipped, "", 0)); err != nil {
				return v, err
			}
			all = all[1:]
			continue
		}
		var err error
		if v, err = r.checkChangesBefore(ctx, p, all[0].Step, v); err != nil {
			return v, err
		}
		if v, err = r.observeAhead(ctx, p, plan, all, v); err != nil {
			return v, err
		}
		n := batchSize(all)
		if n > 1 {
			v, err = r.runBatch(ctx, p, plan, all[:n], v, nextHasSafeguards(all[n:], all[0].Host, v))
		} else {
			v, err = r.runStep(ctx, p, plan, all[0].Step, all[0].rec, v)
		}
		if err != nil {
			return v, err
		}
		all = all[n:]
	}
	return v, nil
}

// nextHasSafeguards reports whether the run comes to a step that observes all of a host for its
// safeguards, before it goes on to another host.
func nextHasSafeguards(all []numberedStep, name string, v view.View) bool {
	i := slices.IndexFunc(all, func(s numberedStep) bool { return s.Host != name || len(s.Needs) > 0 && s.Until(v) != nil })
	return name != "" && i >= 0 && all[i].Host == name && needsOnlyBasicView(all[i].Step) && !plan.NeedsPorts(all[i].Needs)
}

// observeAhead observes a host once for some steps that seem to be done and the step after them,
// which would otherwise each observe it.
func (r *Runner) observeAhead(ctx context.Context, p plan.Procedure, pl plan.Plan, all []numberedStep, v view.View) (view.View, error) {
	scope := plan.ScopeOf(p, view.Scope{Host: all[0].Host, Subjects: pl.Subjects})
	if all[0].Until(v) != nil || !nextHasSafeguards(all, scope.Host, v) || r.isFresh(v, scope, true) {
		return v, nil
	}
	fresh, err := r.Site.Observe(ctx, scope)
	if err != nil {
		return v, err
	}
	return fresh, nil
}

// needsOnlyBasicView reports whether a step needs only what every observation contains.
func needsOnlyBasicView(s plan.Step) bool {
	return len(s.Also) == 0 && !s.Shake && !s.Hash && !s.Try && s.Rest == 0 && !plan.TraitsOfAction(s.Act).ChangesMembership
}
