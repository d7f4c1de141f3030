package search

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// A Search runs trials.
type Search struct {
	Pace Pace
	// Prepare creates a cluster for any trial. It returns early if ctx ends.
	Prepare func(ctx context.Context) Cluster
	// Plan returns the trials. The first clusters are prepared while it runs.
	Plan func(ctx context.Context) []Trial
	// Tried is called after each trial of the plan, Found for each finding, and Unconfirmed for each
	// violation that did not occur again. The calls do not overlap.
	Tried, Found, Unconfirmed func(Outcome)
}

// confirmations is how often a trial runs alone before its violation counts as Unconfirmed.
const confirmations = 2

type searching struct {
	Search
	pool    pool
	running atomic.Int32
	ended   chan struct{} // signals that running has fallen

	mu       sync.Mutex
	result   Result
	waiting  []int         // the outcomes whose trials have not started
	fastest  time.Duration // of the finished trials
	suspects []int         // the outcomes that wait for their confirmation
}

// Do starts the trials in order, as long as the fastest so far would end before the deadline of ctx.
// When ctx ends, it stops the trials that still run.
//
// A violation with a new cause may be the doing of the labs beside it. So the other trials are
// stopped, and start again after the trial of the violation has run alone.
func (s Search) Do(ctx context.Context) Result {
	x := &searching{Search: s, ended: make(chan struct{}, 1)}
	preparing, stopPreparing := context.WithCancel(ctx)
	x.pool.prepare = func() Cluster { return s.Prepare(preparing) }
	x.pool.ready = make(chan Cluster, s.Pace.Ahead+1)
	defer x.pool.discard()
	defer stopPreparing()
	x.pool.fill(s.Pace.Ahead)
	for i, t := range s.Plan(ctx) {
		x.result.Outcomes = append(x.result.Outcomes, Outcome{Trial: t, Status: NotTried})
		x.waiting = append(x.waiting, i)
	}
	for {
		x.runUntilSuspect(ctx)
		if len(x.suspects) == 0 {
			return x.result
		}
		for _, i := range x.suspects {
			x.confirm(ctx, &x.result.Outcomes[i])
		}
		x.suspects = nil
	}
}

// runUntilSuspect runs trials in parallel. When it returns, none is running.
func (x *searching) runUntilSuspect(budget context.Context) {
	ctx, stop := context.WithCancel(budget)
	defer stop()
	var trials sync.WaitGroup
	defer trials.Wait()
	for x.startable(ctx) > 0 {
		cluster := x.pool.take(ctx)
		if cluster == nil {
			return
		}
		x.awaitRoom(ctx)
		i, ok := x.take(ctx)
		if !ok {
			x.pool.putBack(cluster)
			return
		}
		x.pool.fill(min(x.Pace.Ahead, x.startable(ctx)))
		x.running.Add(1)
		trials.Go(func() {
			defer x.release()
			began := time.Now()
			o := cluster.Run(ctx, x.result.Outcomes[i].Trial)
			if o.Status == NotTried {
				x.requeue(budget, i)
			} else if isSuspect := x.record(i, o, time.Since(began)); isSuspect {
				stop()
			}
		})
	}
}

// awaitRoom waits until another trial may start, or ctx ends.
func (x *searching) awaitRoom(ctx context.Context) {
	for ctx.Err() == nil {
		switch running := int(x.running.Load()); {
		case running < x.Pace.Always:
			return
		case running >= x.Pace.Most:
			<-x.ended
		case x.Pace.HasRoom(ctx):
			return
		}
	}
}

func (x *searching) release() {
	x.running.Add(-1)
	select {
	case x.ended <- struct{}{}:
	default:
	}
}

// startable returns the number of waiting trials, or 0 if none can end in time. It drops
// those with a fault that is harmful by itself.
func (x *searching) startable(ctx context.Context) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	end, limited := ctx.Deadline()
	if tooLate := limited && time.Until(end) < x.fastest; tooLate || ctx.Err() != nil {
		return 0
	}
	for _, o := range x.result.Outcomes {
		if o.Status == Violation && len(o.Trial) == 1 {
			hasFault := func(i int) bool { return slices.Contains(x.result.Outcomes[i].Trial, o.Trial[0]) }
			x.waiting = slices.DeleteFunc(x.waiting, hasFault)
		}
	}
	return len(x.waiting)
}

// take returns the index of the next trial, if one may start.
func (x *searching) take(ctx context.Context) (i int, ok bool) {
	if x.startable(ctx) == 0 {
		return 0, false
	}
	x.mu.Lock()
	defer x.mu.Unlock()
	i, x.waiting = x.waiting[0], x.waiting[1:]
	return i, true
}

// requeue gives a trial that was cut short its place in the order again.
func (x *searching) requeue(budget context.Context, i int) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if budget.Err() != nil {
		x.result.CutShort++
	}
	x.waiting = append(x.waiting, i)
	slices.Sort(x.waiting)
}

// record keeps the outcome of a trial. It reports whether that has to be confirmed.
func (x *searching) record(i int, o Outcome, took time.Duration) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.result.Outcomes[i] = o
	x.fastest = min(cmp.Or(x.fastest, took), took)
	x.Tried(o)
	if o.Status != Violation || x.isFound(o.Cause) {
		return false
	}
	x.suspects = append(x.suspects, i)
	return true
}

func (x *searching) isFound(cause string) bool {
	return slices.ContainsFunc(x.result.Findings, func(f Outcome) bool { return f.Cause == cause })
}

// confirm runs the trial of a violation again, alone.
func (x *searching) confirm(ctx context.Context, o *Outcome) {
	if x.isFound(o.Cause) {
		return
	}
	why := "it failed once, but not when it ran alone: "
	for try := range confirmations {
		again := x.runAlone(ctx, o.Trial)
		if again.Status == Violation {
			*o = again
			x.addFinding(ctx, again)
			return
		}
		if again.Status == NotTried && try == 0 {
			why = "it failed once, and there was no time to run it again: "
		}
	}
	o.Status, o.Reason = Unconfirmed, why+o.Reason
	x.Unconfirmed(*o)
}

func (x *searching) addFinding(ctx context.Context, confirmed Outcome) {
	if x.isFound(confirmed.Cause) {
		return
	}
	smallest := x.shrink(ctx, confirmed)
	x.result.Findings = append(x.result.Findings, smallest)
	x.Found(smallest)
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

// runAlone runs a trial with only idle clusters beside it: it does not refill the pool.
func (x *searching) runAlone(ctx context.Context, t Trial) Outcome {
	cluster := x.pool.take(ctx)
	if cluster == nil {
		return Outcome{Trial: t, Status: NotTried}
	}
	return cluster.Run(ctx, t)
}
