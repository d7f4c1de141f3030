package engine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/internal/wait"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/varname"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A waiter observes for one procedure until a condition holds, and journals what it waits for.
type waiter struct {
	recorder
	observer *observe.Observer // the Runner's Site, with the state of this run
}

// retry calls try until it succeeds, its error is final, or the Electing timeout has
// passed. Before the second attempt it calls report with the error.
func (w waiter) retry(ctx context.Context, try func() (final bool, err error), report func(why error) error) error {
	late := w.observer.Now().Add(w.observer.Deadlines[plan.Electing])
	for hasReported := false; ; hasReported = true {
		final, why := try()
		if why == nil || final || !w.observer.Now().Before(late) {
			return why
		}
		if !hasReported {
			if err := report(why); err != nil {
				return err
			}
		}
		if stopped := wait.Sleep(ctx, w.Poll); stopped != nil {
			return errors.Join(stopped, why)
		}
	}
}

// waitUntil polls until a condition holds. On a timeout, the error contains the condition's last
// error.
func (w waiter) waitUntil(ctx context.Context, rec journal.Record, until plan.Condition, patience time.Duration, scope view.Scope, v view.View) (view.View, error) {
	began := w.observer.Now()
	deadline := began.Add(patience)
	var reported string
	var reportedAt time.Time
	var fallen guard.ExitCounter
	for {
		looked := w.observer.Now()
		fresh, err := w.observer.Observe(ctx, w.pollScope(scope, v))
		if err != nil {
			return v, err
		}
		v = fresh
		why := until(v)
		if why == nil {
			return v, nil
		}
		if errors.As(why, new(plan.FinalError)) {
			return v, why
		}
		if fallen.ShouldGiveUp(why, looked) {
			return v, fmt.Errorf("%s: %w", strings.TrimSpace(rec.Title+" "+rec.Host), w.withMemberLog(ctx, v, rec.Host, why))
		}
		last := deadline
		if h, ok := v.Host(rec.Host); ok && !h.Reachable() && w.changed.Load() {
			last = last.Add(unreachableGrace)
		}
		if !w.observer.Now().Before(last) {
			why = w.withMemberLog(ctx, v, rec.Host, why)
			why = w.withFirewallAdvice(ctx, v, rec.Host, why)
			return v, fmt.Errorf("%s: timed out after %v (%s): %w",
				strings.TrimSpace(rec.Title+" "+rec.Host), patience.Round(100*time.Millisecond), varname.ForSlowHosts, why)
		}
		if text := plan.DescribeFound(why); text != reported || w.observer.Now().Sub(reportedAt) >= waitRecordInterval {
			reported, reportedAt = text, w.observer.Now()
			if err := w.record(journal.RecordWithState(rec, journal.Waiting, text, 0)); err != nil {
				return v, err
			}
		}
		if err := wait.Sleep(ctx, w.pollDelay(scope, looked.Sub(began), w.observer.Now().Sub(looked))); err != nil {
			return v, err
		}
	}
}

// waitRecordInterval is how often a wait is journaled while its reason stays the same. That lets the
// output show only the waits that take longer than usual.
const waitRecordInterval = 5 * time.Second

// pollScope leaves out the host of a wait for etcd if it was just observed. Asking a member costs
// far less than asking systemd, which takes processor time from an etcd that is starting.
func (w waiter) pollScope(scope view.Scope, v view.View) view.Scope {
	h := v.HostOrZero(scope.Host)
	observed := h.LastObserved()
	isRecent := observed.After(w.actedAt) && w.observer.Now().Sub(observed) < maxPollDelay
	if scope.PollsMembers && h.Reachable() && isRecent {
		return fact.Add(scope, fact.NoHost)
	}
	return scope
}

// pollDelay returns the delay before the next observation. The previous one started at offset late
// in the wait, and lasted took. Continuous polling slows down the host that is being waited
// for, and after a long wait another twentieth is negligible.
func (w waiter) pollDelay(scope view.Scope, late, took time.Duration) time.Duration {
	if scope.PollsMembers {
		took = 0 // pollScope spares the host
	}
	rest := max(w.Poll, min(max(took, late/20), maxPollDelay))
	if len(scope.OtherHosts) > 0 {
		rest = max(rest, manyHostsPollDelay)
	}
	return rest
}

// maxPollDelay is short enough to detect a process that exits right after it starts.
const maxPollDelay = 200 * time.Millisecond

// unreachableGrace is the extra time that a step waits for an unreachable host once the run has made a
// change. A network outage of a few seconds, or an overloaded host, should not leave a
// procedure half done.
const unreachableGrace = 20 * time.Second

// manyHostsPollDelay is the pause between two observations of several hosts.
const manyHostsPollDelay = 500 * time.Millisecond

// withPeriodicWrites wraps a condition so that it makes a small write periodically until the condition
// holds.
func (r *run) withPeriodicWrites(ctx context.Context, until plan.Condition) plan.Condition {
	const every = 500 * time.Millisecond
	last := r.observer.Now()
	return func(v view.View) error {
		why := until(v)
		if why != nil && r.observer.Now().Sub(last) >= every {
			last = r.observer.Now()
			_ = advanceRaftLog(ctx, r.observer) // other checks detect a cluster that rejects writes
		}
		return why
	}
}

// idleFor holds when this run's last change was at least d ago. A rerun that has made no change
// yet does not wait.
func (w waiter) idleFor(d time.Duration) plan.Condition {
	return func(view.View) error {
		if past := w.observer.Now().Sub(w.actedAt); past < d {
			return fmt.Errorf("soak time: %v of %v", past.Round(time.Second), d)
		}
		return nil
	}
}

// limitTimeout limits a timeout to the time left until NotAfter, because no change could start
// after it. It is for waits that do not follow from one of this run's changes.
func (w waiter) limitTimeout(patience time.Duration) time.Duration {
	if w.NotAfter.IsZero() {
		return patience
	}
	return max(0, min(patience, w.NotAfter.Sub(w.observer.Now())))
}

// reportRetry journals why a full observation is repeated.
func (w waiter) reportRetry(why error) error {
	return w.record(journal.Record{
		State:  journal.Waiting,
		Took:   w.observer.Deadlines[plan.Electing],
		Detail: why.Error() + ": checking again",
	})
}

// await is waitUntil for the run's view.
func (r *run) await(ctx context.Context, rec journal.Record, until plan.Condition, patience time.Duration, scope view.Scope) (err error) {
	r.view, err = r.waitUntil(ctx, rec, until, patience, scope, r.view)
	return err
}

func (w waiter) awaitMember(ctx context.Context, name string, until plan.Condition, timeout plan.Patience, v view.View) (view.View, error) {
	rec := journal.Record{Title: "wait for the changed member", Host: name, Etcd: true}
	return w.waitUntil(ctx, rec, until, w.observer.Deadlines[timeout], w.scopeOfHost(name), v)
}

// scope returns the union of some facts, and of what the procedure asks of every observation.
func (w waiter) scope(facts ...fact.Fact) view.Scope {
	return plan.ScopeOf(w.procedure, fact.Scope(facts...))
}

// subjects are those of the procedure.
func (w waiter) subjects() fact.Fact { return fact.Subjects(plan.TraitsOf(w.procedure).Subjects) }

func (w waiter) scopeOfHost(name string) view.Scope {
	return w.scope(fact.Host(name), w.subjects())
}

// about is the host of a step or a check, and the subjects of the plan.
func about(pl plan.Plan, host string) fact.Fact {
	return fact.All(fact.Host(host), fact.Subjects(pl.Subjects))
}
