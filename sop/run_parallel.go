package sop

import (
	"context"
	"errors"
	"sync"
)

// Steps that write files on different hosts are independent, so they run in parallel. Each
// host has its own lane, in which its steps keep their order. A lane is an ordinary Runner. It
// shares only the run's account, and keeps its own observations of its host.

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

// abreast runs the steps of several hosts in parallel. After the first failure no other step
// starts, and changes in flight are completed. If the outcome of a change is unknown, that
// error is returned together with the first failure.
func (r *Runner) abreast(ctx context.Context, p Procedure, plan Plan, all []numbered, v View) (View, error) {
	var hosts []string
	lanes := map[string][]numbered{}
	for _, s := range all {
		if lanes[s.Host] == nil {
			hosts = append(hosts, s.Host)
		}
		lanes[s.Host] = append(lanes[s.Host], s)
	}
	ctx, stop := context.WithCancel(context.WithValue(ctx, wholeRun{}, ctx))
	defer stop()
	var wg sync.WaitGroup
	var first, unsure, worst sync.Once
	var failed, undecided error
	var panicked any // takes precedence over any error
	runners := make([]*Runner, len(hosts))
	places := make(baton, hostsAtOnce)
	for i, h := range hosts {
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
			if _, err := own.inTurn(ctx, p, plan, lanes[h], v); err != nil {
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
