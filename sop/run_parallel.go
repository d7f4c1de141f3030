package sop

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
)

// Steps that write files on different hosts are independent, and so are the steps of different
// PostgreSQL clusters. They run in parallel. Each host or cluster has its own lane, in which its
// steps keep their order. A lane is an ordinary Runner. It shares only the run's account, and
// keeps its own observations of its hosts.

// An account is the state that the lanes of a run share.
type account struct {
	writing baton // guards journal writes and the fields below
	seq     int
	changed bool
	noted   map[string]bool

	pointed baton // serializes kill points
	points  int
}

func newAccount() *account {
	return &account{writing: make(baton, 1), pointed: make(baton, 1), noted: map[string]bool{}}
}

// A baton is a lock that one lane holds at a time. It is not a mutex, because its holder may
// block for a long time.
type baton chan struct{}

func (b baton) take() { b <- struct{}{} }
func (b baton) give() { <-b }

// note marks a host as noted, and reports whether it was not marked before.
func (a *account) note(name string) bool {
	a.writing.take()
	defer a.writing.give()
	if a.noted[name] {
		return false
	}
	a.noted[name] = true
	return true
}

func (a *account) change() {
	a.writing.take()
	defer a.writing.give()
	a.changed = true
}

func (a *account) hasChanged() bool {
	a.writing.take()
	defer a.writing.give()
	return a.changed
}

// A numbered is a step with its journal record.
type numbered struct {
	Step
	rec Record
}

// inTurn runs steps in order, singly or in batches.
func (r *Runner) inTurn(ctx context.Context, p Procedure, plan Plan, all []numbered, v View) (View, error) {
	for len(all) > 0 {
		if s := all[0]; r.acted.IsZero() && s.plain() && s.Until(v) == nil {
			// Nothing has been changed since v was observed.
			if err := r.record(s.rec.with(Skipped, "", 0)); err != nil {
				return v, err
			}
			all = all[1:]
			continue
		}
		var err error
		n := alike(all)
		if n > 1 {
			v, err = r.together(ctx, p, plan, all[:n], v)
		} else {
			v, err = r.step(ctx, p, plan, all[0].Step, all[0].rec, v)
		}
		if err != nil {
			return v, err
		}
		all = all[n:]
	}
	return v, nil
}

// plain reports whether a step needs only what every observation contains.
func (s Step) plain() bool {
	return len(s.Also) == 0 && !s.Shake && !s.Hash && !s.Try && s.Rest == 0 && !traitsOf(s.Act).membership
}

// wholeRun is the key under which a lane's context stores the run's context.
type wholeRun struct{}

// lanesBy divides steps into lanes, and keeps their order.
func lanesBy(all []numbered, key func(numbered) string) (lanes [][]numbered) {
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

// byHost runs the steps of several hosts in parallel. After the first failure no other step
// starts, and changes in flight are completed.
func (r *Runner) byHost(ctx context.Context, p Procedure, plan Plan, all []numbered, v View) (View, error) {
	ctx, stop := context.WithCancel(context.WithValue(ctx, wholeRun{}, ctx))
	defer stop()
	return r.inLanes(lanesBy(all, func(s numbered) string { return s.Host }), hostsAtOnce, v, func(own *Runner, steps []numbered) error {
		_, err := own.inTurn(ctx, p, plan, steps, v)
		return err
	}, stop)
}

// clustersAtOnce is how many PostgreSQL clusters are updated in parallel. With three hosts each,
// their SSH connections stay open.
const clustersAtOnce = 50

// byCluster runs the steps of several PostgreSQL clusters. First come those that an earlier run has
// begun, and then the one with the most changes, each alone, so that a harmful change hits one
// database. The others follow in parallel. After a failure no other cluster starts. One that has
// started is completed, because its last steps may roll back a change.
func (r *Runner) byCluster(ctx context.Context, p Procedure, plan Plan, all []numbered, v View) (_ View, err error) {
	var alone, lanes [][]numbered
	for _, steps := range lanesBy(all, func(s numbered) string { return s.postgres }) {
		if steps[0].Until(v) == nil { // its first file is up to date
			alone = append(alone, steps)
		} else {
			lanes = append(lanes, steps)
		}
	}
	slices.SortStableFunc(lanes, func(a, b []numbered) int { return len(b) - len(a) })
	first := min(1, len(lanes))
	for _, steps := range append(alone, lanes[:first]...) {
		if v, err = r.inTurn(ctx, p, plan, steps, v); err != nil {
			return v, err
		}
	}
	if len(lanes) == first {
		return v, nil
	}
	var failed atomic.Bool
	return r.inLanes(lanes[first:], clustersAtOnce, v, func(own *Runner, steps []numbered) error {
		if failed.Load() {
			return nil
		}
		_, err := own.inTurn(ctx, p, plan, steps, v)
		return err
	}, func() { failed.Store(true) })
}

// inLanes runs at most atOnce lanes in parallel, and calls stop when one fails. If the outcome of
// a change is unknown, that error is returned together with the first failure.
func (r *Runner) inLanes(lanes [][]numbered, atOnce int, v View, run func(*Runner, []numbered) error, stop func()) (View, error) {
	var wg sync.WaitGroup
	var first, unsure, worst sync.Once
	var failed, undecided error
	var panicked any // takes precedence over any error
	runners := make([]*Runner, len(lanes))
	places := make(baton, atOnce)
	for i, steps := range lanes {
		own := *r
		runners[i] = &own
		places.take()
		wg.Go(func() {
			defer places.give()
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
		if own.acted.After(r.acted) {
			r.acted = own.acted
		}
	}
	if last := r.Site.last(); last.Taken.After(v.Taken) {
		v = last // the last observation includes those of all lanes
	}
	return v, failed
}
