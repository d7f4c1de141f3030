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
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// retry calls try until it succeeds, its error is final, or the Electing timeout has
// passed. Before the second attempt it calls tell with the error.
func (r *run) retry(ctx context.Context, try func() (final bool, err error), tell func(why error) error) error {
	late := r.observer.Now().Add(r.observer.Deadlines[plan.Electing])
	for told := false; ; told = true {
		final, why := try()
		if why == nil || final || !r.observer.Now().Before(late) {
			return why
		}
		if !told {
			if err := tell(why); err != nil {
				return err
			}
		}
		if stopped := wait.Sleep(ctx, r.Poll); stopped != nil {
			return errors.Join(stopped, why)
		}
	}
}

// waitUntil polls until a condition holds. On a timeout, the error contains the condition's last
// error.
func (r *run) waitUntil(ctx context.Context, rec journal.Record, until plan.Condition, patience time.Duration, scope view.Scope, v view.View) (view.View, error) {
	began := r.observer.Now()
	deadline := began.Add(patience)
	var told string
	var toldAt time.Time
	var fallen guard.ExitCounter
	for {
		looked := r.observer.Now()
		fresh, err := r.observer.Observe(ctx, r.pollScope(scope, v))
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
			return v, fmt.Errorf("%s: %w", strings.TrimSpace(rec.Title+" "+rec.Host), r.withMemberLog(ctx, v, rec.Host, why))
		}
		last := deadline
		if h, ok := v.Host(rec.Host); ok && !h.Reachable() && r.changed.Load() {
			last = last.Add(unreachableGrace)
		}
		if !r.observer.Now().Before(last) {
			why = r.withMemberLog(ctx, v, rec.Host, why)
			why = r.withFirewallAdvice(ctx, v, rec.Host, why)
			return v, fmt.Errorf("%s: timed out after %v (%s): %w",
				strings.TrimSpace(rec.Title+" "+rec.Host), patience.Round(100*time.Millisecond), varname.ForSlowHosts, why)
		}
		if text := plan.DescribeFound(why); text != told || r.observer.Now().Sub(toldAt) >= waitRecordInterval {
			told, toldAt = text, r.observer.Now()
			if err := r.record(journal.RecordWithState(rec, journal.Waiting, text, 0)); err != nil {
				return v, err
			}
		}
		if err := wait.Sleep(ctx, r.pollDelay(scope, looked.Sub(began), r.observer.Now().Sub(looked))); err != nil {
			return v, err
		}
	}
}

// waitRecordInterval is how often a wait is journaled while its reason stays the same. That lets the
// output show only the waits that take longer than usual.
const waitRecordInterval = 5 * time.Second

// pollScope leaves out the host of a wait for etcd if it was just observed. Asking a member costs
// far less than asking systemd, which takes processor time from an etcd that is starting.
func (r *run) pollScope(scope view.Scope, v view.View) view.Scope {
	h := v.HostOrZero(scope.Host)
	observed := h.LastObserved()
	isRecent := observed.After(r.actedAt) && r.observer.Now().Sub(observed) < maxPollDelay
	if scope.PollsMembers && h.Reachable() && isRecent {
		return fact.Add(scope, fact.NoHost)
	}
	return scope
}

// pollDelay returns the delay before the next observation. The previous one started at offset late
// in the wait, and lasted took. Continuous polling slows down the host that is being waited
// for, and after a long wait another twentieth is negligible.
func (r *run) pollDelay(scope view.Scope, late, took time.Duration) time.Duration {
	if scope.PollsMembers {
		took = 0 // pollScope spares the host
	}
	rest := max(r.Poll, min(max(took, late/20), maxPollDelay))
	if len(scope.Also) > 0 {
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
func (r *run) idleFor(d time.Duration) plan.Condition {
	return func(view.View) error {
		if past := r.observer.Now().Sub(r.actedAt); past < d {
			return fmt.Errorf("soak time: %v of %v", past.Round(time.Second), d)
		}
		return nil
	}
}

// limitTimeout limits a timeout to the time left until NotAfter, because no change could start
// after it. It is for waits that do not follow from one of this run's changes.
func (r *run) limitTimeout(patience time.Duration) time.Duration {
	if r.NotAfter.IsZero() {
		return patience
	}
	return max(0, min(patience, r.NotAfter.Sub(r.observer.Now())))
}

// reportRetry journals why a full observation is repeated.
func (r *run) reportRetry(why error) error {
	return r.record(journal.Record{
		State:  journal.Waiting,
		Took:   r.observer.Deadlines[plan.Electing],
		Detail: why.Error() + ": checking again",
	})
}

// await is waitUntil for the run's view.
func (r *run) await(ctx context.Context, rec journal.Record, until plan.Condition, patience time.Duration, scope view.Scope) (err error) {
	r.view, err = r.waitUntil(ctx, rec, until, patience, scope, r.view)
	return err
}
