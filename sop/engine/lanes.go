package engine

import (
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/parallel"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/observe"
)

// A lane is a copy of the run with some of its steps.
type lane struct {
	*run
	steps []numberedStep
	// yield gives up its place until all other lanes have begun.
	yield func()
}

// newLane returns a copy of the run that keeps its own view and its own time of the last change.
func (r *run) newLane() *run {
	runner, lane := *r.Runner, *r
	lane.Runner, lane.inLane = &runner, true
	return &lane
}

// isOnlyForPostgres reports whether some steps can do with a focus.
func isOnlyForPostgres(steps []numberedStep) bool {
	return !slices.ContainsFunc(steps, func(s numberedStep) bool { return !isForPostgres(s) })
}

// focusOn limits the observations of a lane to the hosts and the scopes of some steps.
func (r *run) focusOn(site observe.Divider, steps []numberedStep) {
	var hosts, prefixes []string
	for _, s := range steps {
		hosts = textfmt.AppendNew(hosts, append(s.Step.OtherHosts(), s.Host)...)
		prefixes = textfmt.AppendNew(prefixes, prefixOf(s))
	}
	r.observer = site.Focus(hosts, prefixes)
	r.view = r.observer.LastObservation()
}

// noteWait makes a lane observe again, if it has waited for its turn since some time.
func (r *run) noteWait(since time.Time) {
	if now := r.observer.Now(); now.Sub(since) >= observe.ProgressGap {
		r.waitedUntil = now
	}
}

// laneFailures collects what ends the lanes of one group.
type laneFailures struct {
	first, unsure, worst, avoidable sync.Once
	failed, undecided, setback      error
	panicked                        any // takes precedence over any error
}

// watch runs the work of a lane, and calls stop if it fails.
func (f *laneFailures) watch(work func() error, stop func()) {
	defer func() {
		if why := recover(); why != nil {
			f.worst.Do(func() { f.panicked = why })
			stop()
		}
	}()
	if err := work(); err != nil {
		f.first.Do(func() { f.failed = err })
		if isSetback(err) {
			f.avoidable.Do(func() { f.setback = err })
		}
		if errors.Is(err, ErrUndecided) {
			f.unsure.Do(func() { f.undecided = err })
		}
		stop()
	}
}

// result is the first failure, together with a change whose outcome is unknown. A setback comes before
// those, because the next plan has the steps of all lanes that are left.
func (f *laneFailures) result() error {
	if f.panicked != nil {
		panic(f.panicked)
	}
	if f.setback != nil {
		return f.setback
	}
	if f.undecided != nil && !errors.Is(f.failed, ErrUndecided) {
		return errors.Join(f.failed, f.undecided)
	}
	return f.failed
}

// runLanes runs at most atOnce lanes in parallel, and calls stop when one fails.
func (r *run) runLanes(all [][]numberedStep, atOnce int, work func(lane) error, stop func()) error {
	var site observe.Divider
	if slices.ContainsFunc(all, isOnlyForPostgres) {
		r.takeLastObservation()
		site = r.observer.Divide(r.view)
	}
	var running sync.WaitGroup
	var failures laneFailures
	var runs []*run
	var focused []*observe.Observer
	places, allHaveBegun := make(parallel.Semaphore, atOnce), make(chan struct{})
	began := r.observer.Now()
	for _, steps := range all {
		places.Acquire()
		l := lane{run: r.newLane(), steps: steps}
		l.noteWait(began)
		l.yield = func() {
			defer l.noteWait(l.observer.Now())
			places.Release()
			<-allHaveBegun
			places.Acquire()
		}
		runs = append(runs, l.run)
		if isOnlyForPostgres(steps) {
			l.focusOn(site, steps)
			focused = append(focused, l.observer)
		}
		running.Go(func() {
			defer places.Release()
			failures.watch(func() error { return work(l) }, stop)
		})
	}
	close(allHaveBegun)
	running.Wait()
	err := failures.result()
	for _, own := range runs {
		if own.actedAt.After(r.actedAt) {
			r.actedAt = own.actedAt
		}
	}
	if len(focused) > 0 {
		site.Join(focused)
	}
	r.takeLastObservation()
	return err
}

// takeLastObservation makes it the run's view if it is newer. It includes those of all lanes.
func (r *run) takeLastObservation() {
	if last := r.observer.LastObservation(); last.Taken.After(r.view.Taken) {
		r.view = last
	}
}
