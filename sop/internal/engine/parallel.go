package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
)

// Steps that write files on different hosts are independent, and so are the steps of different
// PostgreSQL clusters. They run in parallel. Each host or cluster has its own lane, in which its
// steps keep their order. A lane is a copy of the run. It shares only the runState, and
// keeps its own observations of its hosts.

// A runState is the state that the lanes of a run share.
type runState struct {
	journalLock parallel.Semaphore // guards journal writes and seq
	seq         int

	changed atomic.Bool
	audited sync.Map // has the hosts whose journals know of the run

	killPointLock parallel.Semaphore // serializes kill points
	killPoints    int

	changes       *changeTracker
	failedDonors  map[string]string // see observe.RunState
	pausedForRule pausedError       // the last one of this call of Do
	latest        *observe.RunState // of the latest run
}

func newRunState() *runState {
	return &runState{
		journalLock:   make(parallel.Semaphore, 1),
		killPointLock: make(parallel.Semaphore, 1),
		changes:       newChangeTracker(),
		failedDonors:  map[string]string{},
	}
}

// markAudited marks a host as noted, and reports whether it was not marked before.
func (a *runState) markAudited(name string) bool {
	_, wasMarked := a.audited.LoadOrStore(name, true)
	return !wasMarked
}

// runContextKey is the key under which a lane's context stores the run's context.
type runContextKey struct{}

// lanesBy divides steps into lanes, and keeps their order.
func lanesBy(all []numberedStep, key func(numberedStep) string) (lanes [][]numberedStep) {
	index := map[string]int{}
	for _, s := range all {
		i, known := index[key(s)]
		if !known {
			i = len(lanes)
			index[key(s)] = i
			lanes = append(lanes, nil)
		}
		lanes[i] = append(lanes[i], s)
	}
	return lanes
}

// inClusterLane reports whether a step belongs to one PostgreSQL cluster.
func inClusterLane(s plan.Step) bool { return plan.StepExtrasOf(&s).PostgresCluster != "" }

// waitsInLane reports whether a step is one of many that may wait at once.
func waitsInLane(s plan.Step) bool {
	return inClusterLane(s) && s.Act == nil && !plan.StepExtrasOf(&s).Independent
}

func clusterOf(s numberedStep) string { return plan.StepExtrasOf(&s.Step).PostgresCluster }

// groupSize returns how many of the next steps are scheduled in the same way.
func groupSize(all []numberedStep) int {
	differs := func(s numberedStep) bool {
		return s.Abreast != all[0].Abreast || inClusterLane(s.Step) != inClusterLane(all[0].Step)
	}
	if n := slices.IndexFunc(all, differs); n >= 0 {
		return n
	}
	return len(all)
}

// runGroup runs steps that are scheduled in the same way. Lanes check no changes, so those are checked first.
func (r *run) runGroup(ctx context.Context, group []numberedStep) error {
	first := group[0].Step
	if first.Abreast || inClusterLane(first) {
		if err := r.finishChanges(ctx); err != nil {
			return err
		}
	}
	switch {
	case first.Abreast:
		if err := r.compareBetweenMembers(ctx, group); err != nil {
			return err
		}
		defer r.alignStops(ctx, group)()
		return r.runByHost(ctx, group)
	case plan.StepExtrasOf(&first).Independent:
		return r.runIndependently(ctx, group)
	case inClusterLane(first):
		return r.runByCluster(ctx, group)
	}
	return r.runInOrder(ctx, group)
}

// runByHost runs the steps of several hosts in parallel. After the first failure no other step
// starts, and changes in flight are completed.
func (r *run) runByHost(ctx context.Context, all []numberedStep) error {
	ctx, stop := context.WithCancel(context.WithValue(ctx, runContextKey{}, ctx))
	defer stop()
	lanes := lanesBy(all, func(s numberedStep) string { return s.Host })
	return r.runLanes(lanes, observe.MaxParallelHosts, func(lane *run, steps []numberedStep) error {
		return lane.runInOrder(ctx, steps)
	}, stop)
}

// maxParallelClusters is how many PostgreSQL clusters are updated in parallel. With three hosts each,
// their SSH connections stay open.
const maxParallelClusters = 50

// runByCluster runs the steps of several PostgreSQL clusters. First come those that an earlier run has
// begun, and then the one with the most changes, each alone, so that a harmful change hits one
// database. The others follow in parallel. After a failure no other cluster starts. One that has
// started is completed, because its last steps may roll back a change.
func (r *run) runByCluster(ctx context.Context, all []numberedStep) error {
	var alone, lanes [][]numberedStep
	for _, steps := range lanesBy(all, clusterOf) {
		if steps[0].Until(r.view) == nil { // its first file is up to date
			alone = append(alone, steps)
		} else {
			lanes = append(lanes, steps)
		}
	}
	slices.SortStableFunc(lanes, func(a, b []numberedStep) int { return len(b) - len(a) })
	first := min(1, len(lanes))
	for _, steps := range append(alone, lanes[:first]...) {
		if err := r.runInOrder(ctx, steps); err != nil {
			return err
		}
	}
	if len(lanes) == first {
		return nil
	}
	var failed atomic.Bool
	return r.runLanes(lanes[first:], maxParallelClusters, func(lane *run, steps []numberedStep) error {
		if failed.Load() {
			return nil
		}
		return lane.runInOrder(ctx, steps)
	}, func() { failed.Store(true) })
}

// runIndependently runs the steps of several PostgreSQL clusters in parallel. A failure ends only the
// steps of its own cluster.
func (r *run) runIndependently(ctx context.Context, all []numberedStep) error {
	err := r.runLanes(lanesBy(all, clusterOf), maxParallelClusters, func(lane *run, steps []numberedStep) error {
		return lane.runInOrder(ctx, steps)
	}, func() {})
	if err == nil || ctx.Err() != nil {
		return err
	}
	r.view = observe.AddPausedScopes(ctx, r.observer, r.view)
	return PostgresError{err}
}

// newLane returns a copy of the run that keeps its own view and its own time of the last change.
func (r *run) newLane() *run {
	runner, lane := *r.Runner, *r
	lane.Runner, lane.inLane = &runner, true
	return &lane
}

// runLanes runs at most atOnce lanes in parallel, and calls stop when one fails. If the outcome of
// a change is unknown, that error is returned together with the first failure.
func (r *run) runLanes(lanes [][]numberedStep, atOnce int, work func(*run, []numberedStep) error, stop func()) error {
	var wg sync.WaitGroup
	var first, unsure, worst sync.Once
	var failed, undecided error
	var panicked any // takes precedence over any error
	runners := make([]*run, len(lanes))
	places := make(parallel.Semaphore, atOnce)
	for i, steps := range lanes {
		own := r.newLane()
		runners[i] = own
		places.Acquire()
		wg.Go(func() {
			defer places.Release()
			defer func() {
				if why := recover(); why != nil {
					worst.Do(func() { panicked = why })
					stop()
				}
			}()
			if err := work(own, steps); err != nil {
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
	if last := r.observer.LastObservation(); last.Taken.After(r.view.Taken) {
		r.view = last // the last observation includes those of all lanes
	}
	return failed
}
