package sop

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

func (r *Runner) steps(ctx context.Context, p Procedure, plan Plan, v View) (View, error) {
	announcePlan(r.Journal, plan)
	ctx, stop := r.Site.prefetchSnapshot(ctx, plan, v)
	defer stop()
	n, of := 0, len(plan.Steps())
	for _, stage := range plan.Stages {
		var all []numbered
		for _, s := range stage.Steps {
			n++
			all = append(all, numbered{s, Record{Procedure: p.String(), Step: n, Of: of, Stage: stage.Title, StepID: s.ID, Title: s.Title, Host: s.Host, Etcd: s.Etcd}})
		}
		for len(all) > 0 {
			next, take := 1, r.inTurn
			if all[0].Abreast {
				take = r.byHost
			} else if all[0].postgres != "" {
				take = r.byCluster
			}
			for next < len(all) && all[next].Abreast == all[0].Abreast && (all[next].postgres == "") == (all[0].postgres == "") {
				next++
			}
			err := r.Site.catchUp(ctx, v, func(why string) { _ = r.record(Record{Procedure: p.String(), State: Waiting, Detail: why}) })
			if err != nil {
				return v, lockRefusal(err)
			}
			if v, err = take(ctx, p, plan, all[:next], v); err != nil {
				return v, err
			}
			all = all[next:]
		}
	}
	return v, nil
}

// postponements is how often a change that etcd postponed is retried. The first pause is
// postponement, and each later one is twice as long, 16 s in total. The retries wait for the
// rest of etcd's HealthInterval, which is short if the run has already waited for most of it.
// Only etcd knows when its members connected.
const (
	postponements = 6
	postponement  = 250 * time.Millisecond
)

// repeats is how often an idempotent change is retried if its outcome is unknown.
const repeats = 4

func (r *Runner) step(ctx context.Context, p Procedure, plan Plan, s Step, rec Record, v View) (View, error) {
	traits := traitsOf(s.Act)
	still := traits.filesOnly || s.postgres != "" && s.Act == nil // many clusters may wait at once
	scope := ScopeOf(p, Scope{Host: s.Host, Also: s.Also, Subjects: plan.Subjects, Still: still, Ports: traits.installs})
	wide := scope
	wide.Shake, wide.Try, wide.Hash = s.Shake, s.Try, wide.Hash || s.Hash
	if traits.membership {
		wide.AllHosts, wide.Reach, wide.NoClients = true, traits.joins, true // its safeguards check the hosts of all members
		for _, n := range s.Needs {
			wide.Also = append(slices.Clip(wide.Also), n.Also...)
		}
	}
	wide.Ports = wide.Ports || asksPorts(s.Needs)
	scope.Glimpse = s.glimpse(v)
	partly := len(s.Needs) == 0 && len(s.Also) == 0 && scope.Glimpse != nil
	if partly && !wide.Ports && !wide.Shake && !wide.Try {
		wide.Glimpse = scope.Glimpse
	}
	if traits.membership && len(wide.Also) == 0 {
		wide.ofOthers = s.Sees
	}
	if traits.local {
		scope.Host, wide.Host = "", ""
	}
	began := r.Site.Now()
	for try := 0; ; try++ {
		if err := ctx.Err(); err != nil {
			return v, err
		}
		var err error
		if try > 0 || !r.fresh(v, wide, partly) {
			if v, err = r.observeBefore(ctx, s, scope, wide, v); err != nil {
				return v, err
			}
		}
		if s.Until(v) == nil {
			state := Skipped
			if try > 0 {
				state = Done
			}
			return v, r.record(rec.with(state, "", r.Site.Now().Sub(began)))
		}
		if s.Act == nil {
			until := s.Until
			if s.Nudge {
				until = r.nudging(ctx, until)
			}
			if s.Rest > 0 {
				until = either(until, r.rested(s.Rest))
			}
			v, err = r.wait(ctx, rec, until, r.untilThen(r.Site.Deadlines[s.Patience]+s.Longer), scope, v)
			if err != nil {
				if late := r.timely(); late != nil && ctx.Err() == nil {
					return v, late
				}
				return v, err
			}
			return v, r.record(rec.with(Done, "", r.Site.Now().Sub(began)))
		}
		if v, err = r.guardAct(ctx, p, plan, s.Needs, v, s.Host); err != nil {
			return v, err
		}
		if name, costs := v.costsVote(s.Act); costs {
			// A voter whose disk has stalled since the run began still responds, but cannot
			// help the remaining voters to commit.
			waiting := func(why string) { _ = r.record(rec.with(Waiting, why, 0)) }
			if err := r.probe(ctx, v, append(slices.Clone(plan.Parting), name), waiting); err != nil {
				return v, err
			}
		}
		if traits.membership {
			// The wide observation waited for hosts, so query the members again for current
			// answers.
			if v, err = r.Site.Observe(ctx, Scope{Subjects: plan.Subjects}); err != nil {
				return v, err
			}
			if v, err = r.guard(ctx, p, plan, s.Needs, v, s.Host); err != nil {
				return v, err
			}
		}
		if err := r.guardData(ctx, p, plan, v, s.Act); err != nil {
			return v, err
		}
		if !plan.NoCluster && !plan.ReadOnly { // after all possible waits
			if err := r.lockHeld(ctx, v); err != nil {
				return v, err
			}
		}
		if err := r.timely(); err != nil {
			return v, err
		}
		if err := r.noteOn(ctx, p, s.Act, v); err != nil {
			return v, err
		}
		outcome, err := r.act(ctx, s, rec, v)
		switch {
		case (outcome == Rejected || outcome == Postponed) && ctx.Err() != nil: // an interrupted snapshot, or a postponed change
			return v, fmt.Errorf("%s: %w: %w", s.Title, ctx.Err(), err)
		case outcome == Rejected:
			return v, fmt.Errorf("%s: %w", s.Title, explained{err})
		case outcome == Postponed && try < postponements:
			pause := postponement << try
			why := fmt.Sprintf("etcd answered %q: retrying in %v", err, pause)
			if err := r.record(rec.with(Waiting, why, 0)); err != nil {
				return v, err
			}
			if err := sleep(ctx, pause); err != nil {
				return v, err
			}
			continue
		case outcome == Postponed:
			return v, fmt.Errorf("%s: %w", s.Title, explained{err})
		case outcome == Unknown && traits.idempotent && try < repeats && ctx.Err() == nil:
			if err := r.record(rec.with(Waiting, "the outcome is unknown; retrying, because the action is idempotent", 0)); err != nil {
				return v, err
			}
			continue
		}
		scope.Still = scope.Still || traits.readOnly
		v, werr := r.wait(ctx, rec, s.Until, r.Site.Deadlines[s.Patience]+s.Longer, scope, v)
		if werr != nil {
			if err != nil {
				return v, fmt.Errorf("%s: %w (%w), and %w", s.Title, explained{err}, ErrUndecided, werr)
			}
			return v, werr
		}
		return v, r.record(rec.with(Done, "", r.Site.Now().Sub(began)))
	}
}

// observeBefore observes what a step needs in order to begin. A change of members that seems
// to be made already is first checked in the narrow scope of its Until, because its
// safeguards, which need every host, are not evaluated if it is skipped.
func (r *Runner) observeBefore(ctx context.Context, s Step, narrow, wide Scope, v View) (View, error) {
	scopes := []Scope{wide}
	if traitsOf(s.Act).membership && s.Until(v) == nil {
		scopes = []Scope{narrow, wide}
	}
	for _, scope := range scopes {
		fresh, err := r.Site.Observe(ctx, scope)
		if err != nil {
			return v, err
		}
		if v = fresh; s.Until(v) == nil {
			break
		}
	}
	return v, nil
}

// fresh reports whether a View that was taken after the last change, or after the lock, already has what the
// next step needs. If partly is set, a partial observation of the host is enough: the step
// has no safeguards, and the host was observed in full earlier in this run.
func (r *Runner) fresh(v View, scope Scope, partly bool) bool {
	since := cmp.Or(r.acted, r.locked)
	if scope.AllHosts || scope.Ports || scope.Shake || scope.Try || scope.Compacted || scope.Hash || scope.Serving || scope.Auth || !v.Taken.After(since) || since.IsZero() {
		return false
	}
	for _, name := range append([]string{scope.Host}, scope.Also...) {
		h, ok := v.Host(name)
		seen := h.Taken
		if partly {
			seen = h.lastSeen()
		}
		if name != "" && (!ok || !seen.After(since)) {
			return false
		}
	}
	return true
}

// explained wraps an error, and adds the meaning of etcd's message to its text.
type explained struct{ err error }

func (e explained) Error() string { return Explain(e.err) }
func (e explained) Unwrap() error { return e.err }

// act journals a change, applies it, and journals the result. Canceling ctx does not interrupt
// a change in flight, which has its own deadline.
func (r *Runner) act(ctx context.Context, s Step, rec Record, v View) (Outcome, error) {
	traits := traitsOf(s.Act)
	rec = rec.withAct(s.Act)
	if e, ok := s.Act.(Expel); ok {
		m, _ := v.ByID(e.ID)
		rec.Member, rec.MemberName = ID(e.ID), m.Name
	}
	r.point(rec, Began)
	if err := r.record(rec.with(Recorded, "", 0)); err != nil {
		return Rejected, err
	}
	if !traits.readOnly {
		r.change()
	}
	r.point(rec, Recorded)
	began := r.Site.Now()
	timeout := r.Site.Deadlines[traits.timeout]
	own, done := r.inFlight(ctx, timeout)
	if traits.readOnly {
		done()
		own, done = context.WithTimeout(r.withByteProgress(ctx, rec), timeout) // it changes nothing, so it may be interrupted
	}
	answer, err := r.Site.do(own, s.Act, v)
	done()
	r.acted = r.Site.Now()
	r.point(rec, Sent)
	outcome := traits.judge(err)
	if err != nil {
		answer = strings.TrimSpace(answer + " " + Explain(err))
	}
	if jerr := r.record(rec.with(Answered, answer, r.Site.Now().Sub(began))); jerr != nil {
		return Rejected, jerr
	}
	r.point(rec, Answered)
	return outcome, err
}

// inFlight returns a separate context for a change. The failure of a step on another host does
// not shorten its deadline.
func (r *Runner) inFlight(ctx context.Context, patience time.Duration) (context.Context, func()) {
	if run, ok := ctx.Value(wholeRun{}).(context.Context); ok {
		ctx = run
	}
	own, stop := context.WithTimeout(context.WithoutCancel(ctx), patience)
	hurry := context.AfterFunc(ctx, func() {
		if sleep(own, r.Site.Deadlines[Acting]) == nil {
			stop() // once the run is canceled, even a slow action gets only the Acting timeout
		}
	})
	return own, func() {
		hurry()
		stop()
	}
}
