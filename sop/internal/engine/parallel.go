package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Steps that write files on different hosts are independent, and so are the steps of different
// PostgreSQL clusters. They run in parallel. Each host or cluster has its own lane, in which its
// steps keep their order. A lane is an ordinary Runner. It shares only the run's account, and
// keeps its own observations of its hosts.

// A runState is the state that the lanes of a run share.
type runState struct {
	journalLock observe.Semaphore // guards journal writes and the fields below
	seq         int
	changed     bool
	audited     map[string]bool

	killPointLock observe.Semaphore // serializes kill points
	killPoints    int

	changes *changeTracker
}

func newRunState() *runState {
	return &runState{journalLock: make(observe.Semaphore, 1), killPointLock: make(observe.Semaphore, 1), audited: map[string]bool{}, changes: newChangeTracker()}
}

// markAudited marks a host as noted, and reports whether it was not marked before.
func (a *runState) markAudited(name string) bool {
	a.journalLock.Acquire()
	defer a.journalLock.Release()
	if a.audited[name] {
		return false
	}
	a.audited[name] = true
	return true
}

func (a *runState) markChanged() {
	a.journalLock.Acquire()
	defer a.journalLock.Release()
	a.changed = true
}

func (a *runState) hasChanged() bool {
	a.journalLock.Acquire()
	defer a.journalLock.Release()
	return a.changed
}

// runContextKey is the key under which a lane's context stores the run's context.
type runContextKey struct{}

// lanesBy divides steps into lanes, and keeps their order.
func lanesBy(all []numberedStep, key func(numberedStep) string) (lanes [][]numberedStep) {
	index := map[string]int{}
	for _, s := range all {
		i, known := index[key(s)]
		if !known {
			i, index[key(s)], lanes = len(lanes), len(lanes), append(lanes, nil)
		}
		lanes[i] = append(lanes[i], s)
	}
	return lanes
}

// runByHost runs the steps of several hosts in parallel. After the first failure no other step
// starts, and changes in flight are completed.
func (r *Runner) runByHost(ctx context.Context, p plan.Procedure, plan plan.Plan, all []numberedStep, v view.View) (view.View, error) {
	ctx, stop := context.WithCancel(context.WithValue(ctx, runContextKey{}, ctx))
	defer stop()
	return r.runLanes(lanesBy(all, func(s numberedStep) string { return s.Host }), observe.MaxParallelHosts, v, func(own *Runner, steps []numberedStep) error {
		_, err := own.runInOrder(ctx, p, plan, steps, v)
		return err
	}, stop)
}

// maxParallelClusters is how many PostgreSQL clusters are updated in parallel. With three hosts each,
// their SSH connections stay open.
const maxParallelClusters = 50

// runByCluster runs the steps of several PostgreSQL clusters. First come those that an earlier run has
// begun, and then the one with the most changes, each alone, so that a harmful change hits one
// database. The others follow in parallel. After a failure no other cluster starts. One that has
// started is completed, because its last steps may roll back a change.
func (r *Runner) runByCluster(ctx context.Context, p plan.Procedure, pl plan.Plan, all []numberedStep, v view.View) (_ view.View, err error) {
	var alone, lanes [][]numberedStep
	for _, steps := range lanesBy(all, func(s numberedStep) string { return plan.PostgresCluster(s.Step) }) {
		if steps[0].Until(v) == nil { // its first file is up to date
			alone = append(alone, steps)
		} else {
			lanes = append(lanes, steps)
		}
	}
	slices.SortStableFunc(lanes, func(a, b []numberedStep) int { return len(b) - len(a) })
	first := min(1, len(lanes))
	for _, steps := range append(alone, lanes[:first]...) {
		if v, err = r.runInOrder(ctx, p, pl, steps, v); err != nil {
			return v, err
		}
	}
	if len(lanes) == first {
		return v, nil
	}
	var failed atomic.Bool
	return r.runLanes(lanes[first:], maxParallelClusters, v, func(own *Runner, steps []numberedStep) error {
		if failed.Load() {
			return nil
		}
		_, err := own.runInOrder(ctx, p, pl, steps, v)
		return err
	}, func() { failed.Store(true) })
}

// runIndependently runs the steps of several PostgreSQL clusters in parallel. A failure ends only the
// steps of its own cluster.
func (r *Runner) runIndependently(ctx context.Context, p plan.Procedure, pl plan.Plan, all []numberedStep, v view.View) (view.View, error) {
	lanes := lanesBy(all, func(s numberedStep) string { return plan.PostgresCluster(s.Step) })
	run := func(own *Runner, steps []numberedStep) error {
		_, err := own.runInOrder(ctx, p, pl, steps, v)
		return err
	}
	last, err := r.runLanes(lanes, maxParallelClusters, v, run, func() {})
	if err == nil || ctx.Err() != nil {
		return last, err
	}
	return observe.AddPausedScopes(ctx, r.Site, last), PostgresError{err}
}

// runLanes runs at most atOnce lanes in parallel, and calls stop when one fails. If the outcome of
// a change is unknown, that error is returned together with the first failure.
func (r *Runner) runLanes(lanes [][]numberedStep, atOnce int, v view.View, run func(*Runner, []numberedStep) error, stop func()) (view.View, error) {
	var wg sync.WaitGroup
	var first, unsure, worst sync.Once
	var failed, undecided error
	var panicked any // takes precedence over any error
	runners := make([]*Runner, len(lanes))
	places := make(observe.Semaphore, atOnce)
	for i, steps := range lanes {
		own := *r
		own.inLane = true
		runners[i] = &own
		places.Acquire()
		wg.Go(func() {
			defer places.Release()
			defer func() {
				if why := recover(); why != nil {
					worst.Do(func() { panicked = why })
					stop()
				}
			}()
			if err := run(&own, steps); err != nil {
				first.Do(func() { failed = err })
				if errors.Is(err, ErrUndecided) {
					unsure.Do(func() { undecided = err })
				}
				stop()
			}
		})
	}
	wg.Wait()
	if panicked != nil {
		panic(panicked)
	}
	if undecided != nil && !errors.Is(failed, ErrUndecided) {
		failed = errors.Join(failed, undecided)
	}
	for _, own := range runners {
		if own.actedAt.After(r.actedAt) {
			r.actedAt = own.actedAt
		}
	}
	if last := r.Site.LastObservation(); last.Taken.After(v.Taken) {
		v = last // the last observation includes those of all lanes
	}
	return v, failed
}
