package engine

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Steps that write files on different hosts are independent, and so are the steps of different
// PostgreSQL clusters. They run in parallel. Each host or cluster has its own lane, in which its
// steps keep their order. A lane is a copy of the run, and shares only the runState. The lane of a
// PostgreSQL cluster observes only that cluster; see view.Focus.

// A runState is the state that the lanes of a run share.
type runState struct {
	journalLock parallel.Semaphore // guards journal writes and seq
	seq         int
	invocation  journal.Invocation // as in the first record

	changed atomic.Bool
	audited sync.Map // has the hosts whose journals know of the run

	killPointLock parallel.Semaphore // serializes kill points
	killPoints    int

	memberChanges
	failedDonors    map[string]string // see observe.RunState
	formerPasswords map[string]string // likewise
	failedAttempts  sync.Map          // has the view.Attempts of this call of Do
	latest          *observe.RunState // of the latest run
}

func newRunState() *runState {
	return &runState{
		journalLock:   make(parallel.Semaphore, 1),
		killPointLock: make(parallel.Semaphore, 1),
		memberChanges: newMemberChanges(),
		failedDonors:  map[string]string{},
	}
}

// markAudited marks a host as noted, and reports whether it was not marked before.
func (s *runState) markAudited(name string) bool {
	_, wasMarked := s.audited.LoadOrStore(name, true)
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
func inClusterLane(s plan.Step) bool { return s.PostgresCluster != "" }

// waitsInLane reports whether a step is one of many that may wait at once.
func waitsInLane(s plan.Step) bool {
	return inClusterLane(s) && s.Act == nil && !s.Independent
}

func clusterOf(s numberedStep) string { return s.Step.PostgresCluster }

func prefixOf(s numberedStep) string { return s.Step.Prefix }

// isForPostgres reports whether a step concerns only one PostgreSQL cluster or one scope.
func isForPostgres(s numberedStep) bool { return inClusterLane(s.Step) || prefixOf(s) != "" }

// groupSize returns how many of the next steps are scheduled in the same way.
func groupSize(all []numberedStep) int {
	differs := func(s numberedStep) bool {
		if isPrecaution(s) || isPrecaution(all[0]) {
			return isPrecaution(s) != isPrecaution(all[0])
		}
		return s.InParallel != all[0].InParallel ||
			inClusterLane(s.Step) != inClusterLane(all[0].Step) ||
			(!s.InParallel && isForPostgres(s) != isForPostgres(all[0]))
	}
	if n := slices.IndexFunc(all, differs); n >= 0 {
		return n
	}
	return len(all)
}

// runGroup runs steps that are scheduled in the same way. Lanes check no changes, so those are checked first.
func (r *run) runGroup(ctx context.Context, group []numberedStep) error {
	first := group[0].Step
	if first.InParallel || isForPostgres(group[0]) {
		if err := r.finishChanges(ctx); err != nil {
			return err
		}
	}
	switch {
	case isPrecaution(group[0]):
		return r.runPrecautions(ctx, group)
	case first.InParallel:
		if err := r.compareBetweenMembers(ctx, group); err != nil {
			return err
		}
		defer r.alignStops(ctx, group)()
		return r.runUntilFailure(ctx, lanesBy(group, func(s numberedStep) string { return s.Host }))
	case first.Independent:
		return r.runIndependently(ctx, group)
	case inClusterLane(first):
		return r.runByCluster(ctx, group)
	case isForPostgres(group[0]):
		return r.runUntilFailure(ctx, lanesBy(group, prefixOf))
	}
	return r.runInOrder(ctx, group)
}

// runUntilFailure runs some lanes in parallel. After the first failure no other step starts, and changes in
// flight are completed.
func (r *run) runUntilFailure(ctx context.Context, lanes [][]numberedStep) error {
	ctx, stop := context.WithCancel(context.WithValue(ctx, runContextKey{}, ctx))
	defer stop()
	return r.runLanes(lanes, observe.ParallelHosts(), func(l lane) error { return l.runInOrder(ctx, l.steps) }, stop)
}

// parallelClusters is how many PostgreSQL clusters are changed in parallel. With three hosts each, their SSH
// connections stay open.
func parallelClusters() int { return min(50, observe.ParallelHosts()) }

// runByCluster runs the steps of several PostgreSQL clusters. First come those that an earlier run has
// begun, and then the one with the most changes, each alone, so that a harmful change hits one
// database. The others follow in parallel. Among many of those, one may fail for a reason of its own.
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
	if err := r.runClusters(ctx, append(alone, lanes[:first]...), 1, 0); err != nil {
		return err
	}
	tolerated := 0
	if len(lanes) > view.ManyClusters {
		tolerated = 1
	}
	return r.runClusters(ctx, lanes[first:], parallelClusters(), tolerated)
}

// runClusters starts no further cluster once more than the tolerated number have failed. One that has started
// is completed, because its last steps may roll back a change.
func (r *run) runClusters(ctx context.Context, lanes [][]numberedStep, atOnce, tolerated int) error {
	var failures atomic.Int64
	return r.runLanes(lanes, atOnce, func(l lane) error {
		if failures.Load() > int64(tolerated) {
			return nil
		}
		return l.runInOrder(ctx, l.steps)
	}, func() { failures.Add(1) })
}

// runIndependently runs the steps of several PostgreSQL clusters in parallel. A failure ends only the
// steps of its own cluster. A cluster that has its primary lets those go first that have not begun.
func (r *run) runIndependently(ctx context.Context, all []numberedStep) error {
	err := r.runLanes(lanesBy(all, clusterOf), parallelClusters(), func(l lane) error {
		urgent := slices.IndexFunc(l.steps, func(s numberedStep) bool { return prefixOf(s) == "" })
		if urgent < 0 {
			return l.runEachScope(ctx, l.steps)
		}
		if urgent == 0 {
			return l.runInOrder(ctx, l.steps)
		}
		if err := l.runEachScope(ctx, l.steps[:urgent]); err != nil {
			return err
		}
		l.yield()
		return l.runInOrder(ctx, l.steps[urgent:])
	}, func() {})
	if err == nil || ctx.Err() != nil {
		return err
	}
	r.view = observe.AddPausedScopes(ctx, r.observer, r.view)
	return PostgresError{err}
}

// runEachScope runs the steps of some scopes that share a lane. A failure ends only the steps of its own scope.
func (r *run) runEachScope(ctx context.Context, all []numberedStep) (failed error) {
	for _, steps := range lanesBy(all, prefixOf) {
		err := r.runInOrder(ctx, steps)
		if failed == nil || isSetback(err) {
			failed = err
		} else if errors.Is(err, ErrUndecided) {
			failed = errors.Join(failed, err)
		}
	}
	return failed
}
