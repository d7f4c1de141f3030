package engine

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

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

// runStep observes, guards, acts and waits for one step. A retry begins with the observation.
func (r *run) runStep(ctx context.Context, s numberedStep) error {
	scopes := r.scopesOf(s.Step)
	began := r.observer.Now()
	for try := 0; ; try++ {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.observeBefore(ctx, s.Step, scopes, try > 0); err != nil {
			return err
		}
		if err := r.awaitKeys(ctx, s, scopes.before); err != nil {
			return err
		}
		if answer := r.slowHostsAnswer(s); answer(r.view) != nil {
			if err := r.await(ctx, s.rec, answer, r.observer.Deadlines[plan.Starting], scopes.before); err != nil {
				return err
			}
		}
		switch isDone := s.Until(r.view) == nil; {
		case isDone && try == 0:
			return r.recordEnd(s, journal.Skipped, began)
		case isDone:
			return r.recordEnd(s, journal.Done, began)
		case s.Act == nil:
			return r.runWait(ctx, s, scopes.until, began)
		}
		if err := r.passGate(ctx, scopes.before, s); err != nil {
			return err
		}
		if err := r.checkReviewedFiles(ctx, s.Act); err != nil {
			return err
		}
		outcome, failure := r.applyAction(ctx, s.Step, s.rec, r.view)
		again, err := r.decideRetry(ctx, s, try, outcome, failure)
		if err != nil {
			return err
		}
		if !again {
			return r.awaitEffect(ctx, s, scopes.until, failure, began)
		}
	}
}

// awaitKeys keeps a scope that could not be read from passing for one that is not paused. Neither the
// condition of an action nor its safeguards could then decide whether it is needed.
func (r *run) awaitKeys(ctx context.Context, s numberedStep, scope view.Scope) error {
	areRead := func(v view.View) error {
		if !v.HasReadPauseOf(s.Step.Prefix) {
			return recovery.ErrKeysUnread
		}
		return nil
	}
	followsRepair := s.Step.Independent && s.Step.Prefix != ""
	if s.Act == nil || !followsRepair || areRead(r.view) == nil {
		return nil
	}
	return r.await(ctx, s.rec, areRead, r.observer.Deadlines[plan.Settling], fact.Add(scope, fact.MembersAgain))
}

// slowHostsAnswer fails for a while if a paused scope cannot go on, and a host of it has fallen silent during the
// run. Its steps would otherwise be skipped or refused, although that host may only be overloaded.
func (r *run) slowHostsAnswer(s numberedStep) plan.Condition {
	return func(v view.View) error {
		at := slices.IndexFunc(s.Step.OtherHosts(), func(name string) bool {
			return r.result.View.HostOrZero(name).Reachable() && !v.HostOrZero(name).Reachable()
		})
		if at < 0 || !s.Step.Independent {
			r.silentSince = time.Time{}
			return nil
		}
		if p, isPaused := recovery.PausedScope(v, prefixOf(s)); !isPaused || p.Obstacle(v) == nil {
			return nil
		}
		r.silentSince = cmp.Or(r.silentSince, r.observer.Now())
		if r.observer.Now().Sub(r.silentSince) >= r.observer.Deadlines[plan.Starting]/2 {
			return nil // the safeguards report it
		}
		return fmt.Errorf("%s does not answer", s.Step.OtherHosts()[at])
	}
}

// runWait runs a step that has no action.
func (r *run) runWait(ctx context.Context, s numberedStep, scope view.Scope, began time.Time) error {
	until := s.Until
	if s.NeedsWrites {
		until = r.withPeriodicWrites(ctx, until)
	}
	if s.Soak > 0 {
		until = plan.AnyOf(until, r.idleFor(s.Soak))
	}
	until = plan.All(r.slowHostsAnswer(s), until)
	scope = fact.Add(scope, fact.If(s.WaitsForEtcd && scope.HostPart != nil, fact.MostlyMembers))
	err := r.await(ctx, s.rec, until, r.limitTimeout(r.timeoutOf(s)), scope)
	switch {
	case err == nil:
		return r.recordEnd(s, journal.Done, began)
	case ctx.Err() != nil:
		return err
	}
	return cmp.Or(r.checkNotAfter(), err)
}

func (r *run) timeoutOf(s numberedStep) time.Duration {
	return r.observer.Deadlines[s.Patience] + s.Longer
}

// decideRetry says whether to send an action again, and pauses if etcd needs that. It returns an
// error if the action has failed for good.
func (r *run) decideRetry(ctx context.Context, s numberedStep, try int, outcome plan.Outcome, failure error) (again bool, err error) {
	hadNoEffect := outcome == plan.Rejected || outcome == plan.Postponed
	mayRepeat := plan.TraitsOfAction(s.Act).Idempotent && try < maxUndecidedRetries && ctx.Err() == nil
	switch {
	case hadNoEffect && ctx.Err() != nil:
		return false, fmt.Errorf("%s: %w: %w", s.Title, ctx.Err(), failure)
	case outcome == plan.Postponed && try < MaxPostponedRetries:
		pause := FirstRetryDelay << try
		if err := r.recordWait(s, fmt.Sprintf("the answer was %q: retrying in %v", failure, pause)); err != nil {
			return false, err
		}
		return true, wait.Sleep(ctx, pause)
	case hadNoEffect:
		return false, fmt.Errorf("%s: %w", s.Title, ExplainedError{failure})
	case outcome == plan.Unknown && mayRepeat:
		return true, r.recordWait(s, "the outcome is unknown; retrying, because the action is idempotent")
	}
	return false, nil
}

// awaitEffect waits until an observation shows the effect of an action. If that action has returned
// a failure, its outcome is unknown until then.
func (r *run) awaitEffect(ctx context.Context, s numberedStep, scope view.Scope, failure error, began time.Time) error {
	scope = fact.Add(scope, fact.If(plan.TraitsOfAction(s.Act).ReadOnly, fact.MembersAsBefore))
	err := r.await(ctx, s.rec, s.Until, r.timeoutOf(s), scope)
	switch {
	case err == nil:
		return r.recordEnd(s, journal.Done, began)
	case failure != nil:
		return undecidedError(s, failure, err)
	}
	return err
}

// undecidedError says that the action of a step has returned a failure, and why its effect was not seen.
func undecidedError(s numberedStep, failure, unseen error) error {
	return fmt.Errorf("%s: %w (%w), and %w", s.Title, ExplainedError{failure}, ErrUndecided, unseen)
}

// applyUndo takes the actions of a rollback through the gate, and applies them. They are not steps of
// the plan, and have no number.
func (r *run) applyUndo(ctx context.Context, v view.View, name string, acts ...plan.Act) error {
	undoing := *r
	undoing.undo = acts
	undoing.undoneHost = name
	undoing.view = v
	for _, a := range acts {
		if err := ctx.Err(); err != nil {
			return err
		}
		s := plan.Step{Host: name, Act: a}
		if plan.StopsOrRestartsEtcd(v, a) && view.ReportOn(v, name).Answers() {
			s.Needs = []plan.Safeguard{guard.CanRestart(name)}
		}
		rec := journal.Record{Stage: "roll back the change", Title: a.String(), Host: name}
		if err := undoing.passGate(ctx, r.scopeOfHost(name), numberedStep{s, rec}); err != nil {
			return err
		}
		if _, err := undoing.applyAction(ctx, s, rec, undoing.view); err != nil {
			return ExplainedError{err}
		}
		if err := r.record(journal.RecordWithState(rec, journal.Done, "", 0)); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) isRollback() bool { return r.undo != nil }
