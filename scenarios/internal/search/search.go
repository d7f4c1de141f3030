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

// A Finding is a cause of violations.
type Finding struct {
	Outcome        // of the smallest trial that has this cause
	Confirmed bool // a second run had the same cause
}

// A Search runs trials.
type Search struct {
	Workers int
	Run     func(context.Context, Trial) Outcome
	// Tried is called after each trial of the plan, and Found for each confirmed finding.
	// The calls do not overlap.
	Tried func(Outcome)
	Found func(Finding)
}

// A Result has one outcome for each trial, in the order of the plan.
type Result struct {
	Outcomes []Outcome
	Findings []Finding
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

// confirmations is how often a trial is repeated before its violation counts as not reproduced.
const confirmations = 2

type searching struct {
	Search
	mu         sync.Mutex
	result     Result
	next       int
	finished   int
	took       time.Duration        // by the finished trials, in all
	confirming map[string]bool      // by cause; stays set once it is confirmed
	waiting    map[string][]Outcome // by cause: violations that came while another was being confirmed
}

// Do starts the trials in order, as long as an average one would end within budget. A trial that
// has started is finished unless ctx ends, because the harmful ones take longest. So is the
// shrinking and confirming of a violation.
func (s Search) Do(ctx, budget context.Context, trials []Trial) Result {
	x := &searching{Search: s, confirming: map[string]bool{}, waiting: map[string][]Outcome{}}
	for _, t := range trials {
		x.result.Outcomes = append(x.result.Outcomes, Outcome{Trial: t, Status: NotTried})
	}
	var workers sync.WaitGroup
	for range s.Workers {
		workers.Go(func() {
			for i, ok := x.take(); ok && x.fits(budget); i, ok = x.take() {
				began := time.Now()
				o := s.Run(ctx, trials[i])
				if ctx.Err() != nil && o.Status == Inconclusive {
					return // it was cut short
				}
				for due := x.record(i, o, time.Since(began)); due; due = due && budget.Err() == nil {
					o, due = x.conclude(x.confirm(ctx, o))
				}
			}
		})
	}
	workers.Wait()
	return x.result
}

// fits reports whether another trial is likely to end within the budget.
func (x *searching) fits(budget context.Context) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	end, limited := budget.Deadline()
	return budget.Err() == nil && (!limited || time.Until(end) >= x.took/time.Duration(max(x.finished, 1)))
}

// take returns the next trial. It passes over one with a fault that is harmful by itself.
func (x *searching) take() (int, bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	all := x.result.Outcomes
	for x.next < len(all) {
		i := x.next
		x.next++
		if !slices.ContainsFunc(all, func(o Outcome) bool {
			return o.Status == Violation && len(o.Trial) == 1 && slices.Contains(all[i].Trial, o.Trial[0])
		}) {
			return i, true
		}
	}
	return 0, false
}

// record stores an outcome, and reports whether the caller has to confirm it.
func (x *searching) record(i int, o Outcome, took time.Duration) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.result.Outcomes[i] = o
	x.finished, x.took = x.finished+1, x.took+took
	x.Tried(o)
	if o.Status != Violation {
		return false
	}
	if x.confirming[o.Cause] {
		x.waiting[o.Cause] = append(x.waiting[o.Cause], o)
		return false
	}
	x.confirming[o.Cause] = true
	return true
}

func (x *searching) confirm(ctx context.Context, first Outcome) Finding {
	f := Finding{Outcome: first}
	fails := func(t Trial) bool {
		if len(t) == 0 || ctx.Err() != nil { // the run without faults has passed
			return false
		}
		o := x.Run(ctx, t)
		if o.Status != Violation || o.Cause != first.Cause {
			return false
		}
		f.Outcome = o
		return true
	}
	smallest := Shrink(first.Trial, WithoutOne, fails)
	for range confirmations {
		if f.Confirmed = fails(smallest); f.Confirmed {
			break
		}
	}
	return f
}

// conclude keeps one finding for each cause. If it is not confirmed, another violation with that
// cause may replace it. If one is waiting, the caller has to confirm that next.
func (x *searching) conclude(f Finding) (next Outcome, due bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.result.Findings = append(slices.DeleteFunc(x.result.Findings, func(g Finding) bool { return g.Cause == f.Cause }), f)
	if f.Confirmed {
		x.Found(f)
	} else if waiting := x.waiting[f.Cause]; len(waiting) > 0 {
		next, due, x.waiting[f.Cause] = waiting[0], true, waiting[1:]
	}
	x.confirming[f.Cause] = f.Confirmed || due
	return next, due
}
