package sop

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// patiently calls try until it succeeds, its error is final, or the Electing timeout has
// passed. Before the second attempt it calls tell with the error.
func (r *Runner) patiently(ctx context.Context, try func() (final bool, err error), tell func(why error) error) error {
	late := r.Site.Now().Add(r.Site.Deadlines[Electing])
	for told := false; ; told = true {
		final, why := try()
		if why == nil || final || !r.Site.Now().Before(late) {
			return why
		}
		if !told {
			if err := tell(why); err != nil {
				return err
			}
		}
		if stopped := sleep(ctx, r.Poll); stopped != nil {
			return errors.Join(stopped, why)
		}
	}
}

// looksAgain returns a function that journals why a full observation is repeated.
func (r *Runner) looksAgain(p Procedure) func(why error) error {
	return func(why error) error {
		return r.record(Record{Procedure: p.String(), State: Waiting, Took: r.Site.Deadlines[Electing], Detail: why.Error() + ": checking again"})
	}
}

// wait polls until a condition holds. On a timeout, the error contains the condition's last
// error.
func (r *Runner) wait(ctx context.Context, rec Record, until Condition, patience time.Duration, scope Scope, v View) (View, error) {
	began := r.Site.Now()
	deadline := began.Add(patience)
	var told string
	var fallen falls
	for {
		looked := r.Site.Now()
		fresh, err := r.Site.Observe(ctx, scope)
		if err != nil {
			return v, err
		}
		v = fresh
		why := until(v)
		if why == nil {
			return v, nil
		}
		if fallen.hopeless(why) {
			return v, fmt.Errorf("%s: %w", strings.TrimSpace(rec.Title+" "+rec.Host), why)
		}
		last := deadline
		if h, ok := v.Host(rec.Host); ok && !h.Reachable() && r.hasChanged() {
			last = last.Add(blip)
		}
		if !r.Site.Now().Before(last) {
			return v, fmt.Errorf("%s: timed out after %v: %w", strings.TrimSpace(rec.Title+" "+rec.Host), patience.Round(100*time.Millisecond), why)
		}
		if text := found(why); text != told {
			told = text
			if err := r.record(rec.with(Waiting, text, 0)); err != nil {
				return v, err
			}
		}
		if err := sleep(ctx, r.pause(scope, looked.Sub(began), r.Site.Now().Sub(looked))); err != nil {
			return v, err
		}
	}
}

// pause returns the delay before the next observation. The previous one started at offset late
// in the wait, and lasted took. Continuous polling slows down the host that is being waited
// for, and after a long wait another twentieth is negligible.
func (r *Runner) pause(scope Scope, late, took time.Duration) time.Duration {
	rest := max(r.Poll, min(max(took, late/20), longestRest))
	if len(scope.Also) > 0 {
		rest = max(rest, manyHosts)
	}
	return rest
}

// longestRest is short enough to detect a process that exits right after it starts.
const longestRest = 200 * time.Millisecond

// blip is the extra time that a step waits for an unreachable host once the run has made a
// change. A network outage of a few seconds, or an overloaded host, should not leave a
// procedure half done.
const blip = 20 * time.Second

// manyHosts is the pause between two observations of several hosts.
const manyHosts = 500 * time.Millisecond

// nudging wraps a condition so that it makes a small write periodically until the condition
// holds.
func (r *Runner) nudging(ctx context.Context, until Condition) Condition {
	const every = 500 * time.Millisecond
	last := r.Site.Now()
	return func(v View) error {
		why := until(v)
		if why != nil && r.Site.Now().Sub(last) >= every {
			last = r.Site.Now()
			_ = r.Site.nudge(ctx) // other checks detect a cluster that rejects writes
		}
		return why
	}
}

// rested holds when this run's last change was at least d ago. A rerun that has made no change
// yet does not wait.
func (r *Runner) rested(d time.Duration) Condition {
	return func(View) error {
		if past := r.Site.Now().Sub(r.acted); !r.acted.IsZero() && past < d {
			return fmt.Errorf("soak time: %v of %v", past.Round(time.Second), d)
		}
		return nil
	}
}
