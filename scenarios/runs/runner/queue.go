package runner

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// runAll runs scenarios in parallel, including their repetitions and the kill points of
// sweeps. The results are in scenario order, followed by those of the kill points.
func (spec SuiteSpec) runAll(ctx context.Context, all []*job, began time.Time) []execute.Result {
	q := &queue{waiting: inRunOrder(all), total: len(all)}
	q.changed.L = &q.mu
	var playing sync.WaitGroup
	for range Workers(spec) {
		playing.Go(func() {
			for a := q.next(); a != nil; a = q.next() {
				a.result = spec.applyStrict(ctx, RunOne(ctx, spec, a.sc, a.seed))
				if a.sweeps && a.result.Verdict == result.Pass {
					spec.expandSweep(a)
				}
				q.done(a, func(ended, total int) {
					line := fmt.Sprintf("%6.1f s  %d of %d  %s", time.Since(began).Seconds(), ended, total, resultLine(a.result))
					if len(a.points) > 0 {
						line += fmt.Sprintf(": %d kill points to run", len(a.points))
					}
					fmt.Fprintln(spec.Report, line)
				})
			}
		})
	}
	playing.Wait()
	return resultsOf(all)
}

// resultsOf lists the results of runs, and then those of their kill points. A borrowed
// run is listed only if it did not pass, because its points were then not run.
func resultsOf(all []*job) []execute.Result {
	var results, points []execute.Result
	for _, a := range all {
		if !a.borrowed || a.result.Verdict != result.Pass {
			results = append(results, a.result)
		}
		for _, p := range a.points {
			points = append(points, p.result)
		}
	}
	return append(results, points...)
}

// An job is one run of a scenario.
type job struct {
	sc     scenario.Scenario
	seed   int64
	sweeps bool // also run its kill points
	// borrowed marks a kill sweep that another shard reports. This shard runs it to find its points.
	borrowed bool
	result   execute.Result
	points   []*job
}

// repetitionSeed returns the seed of repetition i, counted from 0.
func (spec SuiteSpec) repetitionSeed(i int) int64 {
	if spec.Same {
		return spec.Seed
	}
	return spec.Seed + int64(i)
}

// jobsOf returns all runs of the scenarios. A scenario of a random walk is generated again for
// each seed, because a rerun has only its name and the seed.
func (spec SuiteSpec) jobsOf(picked []scenario.Scenario) []*job {
	var all []*job
	for _, sc := range picked {
		for i := range max(spec.Count, 1) {
			a := &job{sc: sc, seed: spec.repetitionSeed(i), sweeps: sc.Sweep != nil && i == 0}
			if drawn, ok := suite.WalkScenarioNamed(sc.Name, a.seed); ok && a.seed != spec.Seed && sc.SkipReason == "" {
				drawn.Mutant = sc.Mutant
				a.sc = drawn
			}
			all = append(all, a)
		}
	}
	return all
}

// inRunOrder orders the runs. Sweeps come first, because their kill points wait for them. Refusals
// come last, because they are short and let the workers finish at about the same time.
func inRunOrder(all []*job) []*job {
	rank := func(a *job) int {
		switch {
		case a.sweeps:
			return 0
		case a.sc.Ending.Untouched && len(a.sc.Ending.Then) == 0:
			return 2
		}
		return 1
	}
	sorted := slices.Clone(all)
	slices.SortStableFunc(sorted, func(a, b *job) int { return cmp.Compare(rank(a), rank(b)) })
	return sorted
}

// A queue holds the pending runs. It grows as sweeps find their kill points.
type queue struct {
	mu      sync.Mutex
	changed sync.Cond
	waiting []*job
	running int
	ended   int
	total   int
}

// next returns the next run. It returns nil when the queue is empty and no run that could add
// more is in progress.
func (q *queue) next() *job {
	q.mu.Lock()
	defer q.mu.Unlock()
	for len(q.waiting) == 0 && q.running > 0 {
		q.changed.Wait()
	}
	if len(q.waiting) == 0 {
		return nil
	}
	a := q.waiting[0]
	q.waiting = q.waiting[1:]
	q.running++
	return a
}

// done records that a run has finished, queues its kill points, and calls tell with the
// progress.
func (q *queue) done(a *job, tell func(ended, total int)) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.waiting = inRunOrder(append(q.waiting, a.points...))
	q.running--
	q.ended++
	q.total += len(a.points)
	tell(q.ended, q.total)
	q.changed.Broadcast()
}
