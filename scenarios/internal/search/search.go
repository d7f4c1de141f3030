package search

import (
	"context"
	"slices"
	"sync"
	"time"
)

// A Status is how a trial ended.
type Status string

// The statuses.
const (
	NotTried     Status = "not tried"
	Passed       Status = "pass"
	Stopped      Status = "stopped" // the command stopped without harm, and a second run finished
	Warning      Status = "warning"
	Violation    Status = "violation"
	Inconclusive Status = "inconclusive"
)

// An Outcome is the result of one run of a trial.
type Outcome struct {
	Trial  Trial
	Status Status
	Cause  string // of a violation or a warning; the same for all runs that fail in the same way
	Reason string
	Report string // path of the run's report, if there is one
}

// A Search runs trials.
type Search struct {
	Pace Pace
	// Run runs a trial. It calls prepared when the cluster is ready, and goes on when that returns.
	Run func(ctx context.Context, t Trial, prepared func()) Outcome
	// Tried is called after each trial of the plan, Found for each finding, and Unconfirmed for each
	// violation that did not occur again. The calls do not overlap.
	Tried, Found, Unconfirmed func(Outcome)
}

// A Result has one outcome for each trial, in the order of the plan.
type Result struct {
	Outcomes []Outcome
	// Findings has one violation for each cause: that of the smallest trial that failed when it
	// ran alone.
	Findings []Outcome
	// Undecided has the violations that could be neither confirmed nor dismissed, because their
	// trials were inconclusive when they ran alone.
	Undecided []Outcome
}

// Count returns the number of outcomes with one of the statuses.
func (r Result) Count(statuses ...Status) (n int) {
	for _, o := range r.Outcomes {
		if slices.Contains(statuses, o.Status) {
			n++
		}
	}
	return n
}

// Causes groups the outcomes that have a status by their cause.
func (r Result) Causes(status Status) map[string][]Outcome {
	groups := map[string][]Outcome{}
	for _, o := range r.Outcomes {
		if o.Status == status {
			groups[o.Cause] = append(groups[o.Cause], o)
		}
	}
	return groups
}

// confirmations is how often a trial must do no harm alone before its violation is dismissed.
const confirmations = 2

type searching struct {
	Search
	mu       sync.Mutex
	result   Result
	next     int
	finished int
	took     time.Duration // by the finished trials, in all
	suspects []int         // the outcomes that wait for their confirmation
}

// Do starts the trials in order, as long as an average one would end within budget. A trial that
// has started is finished unless ctx ends, because the harmful ones take longest.
//
// After a violation with a new cause, no trial starts until the others have ended and the violation
// was run again alone. That too is finished after the budget.
func (s Search) Do(ctx, budget context.Context, trials []Trial) Result {
	x := &searching{Search: s}
	for _, t := range trials {
		x.result.Outcomes = append(x.result.Outcomes, Outcome{Trial: t, Status: NotTried})
	}
	for {
		x.runUntilSuspect(ctx, budget)
		if len(x.suspects) == 0 {
			return x.result
		}
		for _, i := range x.suspects {
			x.confirm(ctx, &x.result.Outcomes[i])
		}
		x.suspects = nil
	}
}

// runUntilSuspect runs trials in parallel. When it returns, none is running or being prepared.
func (x *searching) runUntilSuspect(ctx, budget context.Context) {
	pacer := newPacer(x.Pace)
	var workers sync.WaitGroup
	for range x.Pace.Labs {
		workers.Go(func() {
			for more := true; more; {
				pacer.pace(ctx, func(prepared func()) { more = x.runNext(ctx, budget, prepared) })
			}
		})
	}
	workers.Wait()
}

// runNext runs the next trial. It reports false if none may start.
func (x *searching) runNext(ctx, budget context.Context, prepared func()) bool {
	i, t := x.take(budget)
	if t == nil {
		return false
	}
	began := time.Now()
	o := x.Run(ctx, t, prepared)
	if ctx.Err() != nil && o.Status == Inconclusive {
		return false // it was cut short
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	x.result.Outcomes[i] = o
	x.finished, x.took = x.finished+1, x.took+time.Since(began)
	x.Tried(o)
	if o.Status == Violation && !x.isFound(o.Cause) {
		x.suspects = append(x.suspects, i)
	}
	return true
}

// take returns the next trial, or nil. It skips one with a fault that is harmful by itself.
func (x *searching) take(budget context.Context) (int, Trial) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := x.result.Outcomes
	for len(x.suspects) == 0 && x.fits(budget) && x.next < len(all) {
		i := x.next
		x.next++
		if !slices.ContainsFunc(all, func(o Outcome) bool {
			return o.Status == Violation && len(o.Trial) == 1 && slices.Contains(all[i].Trial, o.Trial[0])
		}) {
			return i, all[i].Trial
		}
	}
	return 0, nil
}

// fits reports whether another trial is likely to end within the budget.
func (x *searching) fits(budget context.Context) bool {
	end, limited := budget.Deadline()
	return budget.Err() == nil && (!limited || time.Until(end) >= x.took/time.Duration(max(x.finished, 1)))
}

func (x *searching) isFound(cause string) bool {
	return slices.ContainsFunc(x.result.Findings, func(f Outcome) bool { return f.Cause == cause })
}

// confirm runs the trial of a violation again, alone. A violation that does not occur again
// becomes inconclusive: the other labs may have caused it.
func (x *searching) confirm(ctx context.Context, o *Outcome) {
	if x.isFound(o.Cause) {
		return
	}
	harmless := 0
	for range confirmations {
		switch again := x.runAlone(ctx, o.Trial); again.Status {
		case Violation:
			if *o = again; !x.isFound(again.Cause) {
				smallest := x.shrink(ctx, again)
				x.result.Findings = append(x.result.Findings, smallest)
				x.Found(smallest)
			}
			return
		case Passed, Stopped, Warning:
			harmless++
		}
	}
	if harmless < confirmations {
		x.result.Undecided = append(x.result.Undecided, *o)
	}
	o.Status, o.Reason = Inconclusive, "it failed once, but not when it ran alone: "+o.Reason
	x.Unconfirmed(*o)
}

// shrink returns the outcome of the smallest part of a trial that fails with the same cause.
func (x *searching) shrink(ctx context.Context, failed Outcome) Outcome {
	Shrink(failed.Trial, WithoutOne, func(t Trial) bool {
		if len(t) == 0 { // the run without faults has passed
			return false
		}
		o := x.runAlone(ctx, t)
		if o.Status != Violation || o.Cause != failed.Cause {
			return false
		}
		failed = o
		return true
	})
	return failed
}

func (x *searching) runAlone(ctx context.Context, t Trial) Outcome {
	if ctx.Err() != nil {
		return Outcome{Trial: t, Status: Inconclusive}
	}
	return x.Run(ctx, t, func() {})
}
