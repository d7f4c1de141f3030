package sop

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// patiently tries something until it is well, its error is final, or as much time
// has passed as an election may take. Before the second try it tells why.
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

// looksAgain tells why a look at everything is taken once more.
func (r *Runner) looksAgain(p Procedure) func(why error) error {
	return func(why error) error {
		return r.record(Record{Procedure: p.String(), State: Waiting, Took: r.Site.Deadlines[Electing], Detail: why.Error() + ": checking again"})
	}
}

// wait looks until a condition holds. The last answer is the timeout's message.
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
			return v, fmt.Errorf("%s: timed out after %v: %w", strings.TrimSpace(rec.Title+" "+rec.Host), patience, why)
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

// pause is how long to wait for the next look, after one that was taken so late and
// took so long. A host that is looked at without rest has less time for what is
// waited for; and to who has waited long, a twentieth more is nothing.
func (r *Runner) pause(scope Scope, late, took time.Duration) time.Duration {
	rest := max(r.Poll, min(max(took, late/20), longestRest))
	if len(scope.Also) > 0 {
		rest = max(rest, manyHosts)
	}
	return rest
}

// longestRest is short enough to see a process that ends as soon as it is started.
const longestRest = 200 * time.Millisecond

// blip is how much longer a step waits for its host where that does not answer any
// more, once something was changed: a network that is away for some seconds, or a
// host that has too much to do, is no reason to leave a procedure half done.
const blip = 20 * time.Second

// manyHosts is the pause between two looks that ask several hosts.
const manyHosts = 500 * time.Millisecond

// nudging writes something small every now and then until a condition holds.
func (r *Runner) nudging(ctx context.Context, until Condition) Condition {
	const every = 500 * time.Millisecond
	last := r.Site.Now()
	return func(v View) error {
		why := until(v)
		if why != nil && r.Site.Now().Sub(last) >= every {
			last = r.Site.Now()
			_ = r.Site.nudge(ctx) // a cluster that takes no write is found out by others
		}
		return why
	}
}

// rested holds when the last change of this run is so long ago. A rerun that has
// made none yet need not rest.
func (r *Runner) rested(d time.Duration) Condition {
	return func(View) error {
		if past := r.Site.Now().Sub(r.acted); !r.acted.IsZero() && past < d {
			return fmt.Errorf("soak time: %v of %v", past.Round(time.Second), d)
		}
		return nil
	}
}
