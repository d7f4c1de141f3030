package sop

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
)

// together runs consecutive steps of one host that are marked Together as a batch. Most
// actions on a host change one file, and the round trip costs more than the change. A batch
// has one observation before it and one after it, and sends its changes at once.
//
// Each step is journaled before the batch is sent, and has its own kill points and its own
// result. Steps that are already done are skipped, so a run that was interrupted in a batch
// continues from there. After the first failure, the remaining steps are not attempted.
func (r *Runner) together(ctx context.Context, p Procedure, plan Plan, all []numbered, v View) (View, error) {
	scope := ScopeOf(p, Scope{Host: all[0].Host, Subjects: plan.Subjects, Still: !slices.ContainsFunc(all, func(s numbered) bool { return !traitsOf(s.Act).filesOnly })})
	before, needs := scope, needsOf(all)
	before.Ports = asksPorts(needs)
	if len(needs) == 0 {
		before.Glimpse = glimpseOfAll(all, v)
	} else if !v.asked.After(r.acted) {
		before.Still = false // the safeguards need the members' answers too
	}
	began := r.Site.Now()
	if err := ctx.Err(); err != nil {
		return v, err
	}
	if !r.fresh(v, before, before.Glimpse != nil) {
		fresh, err := r.Site.Observe(ctx, before)
		if err != nil {
			return v, err
		}
		v = fresh
	}
	var open []numbered
	for _, s := range all {
		if s.Until(v) != nil {
			open = append(open, s)
		} else if err := r.record(s.rec.with(Skipped, "", r.Site.Now().Sub(began))); err != nil {
			return v, err
		}
	}
	if len(open) == 0 {
		return v, nil
	}
	v, err := r.guardAct(ctx, p, plan, needsOf(open), v, scope.Host)
	if err != nil {
		return v, err
	}
	for _, s := range open {
		if err := r.guardData(ctx, p, plan, v, s.Act); err != nil {
			return v, err
		}
	}
	if !plan.NoCluster && !plan.ReadOnly {
		if err := r.lockHeld(ctx, v); err != nil {
			return v, err
		}
	}
	if err := r.timely(); err != nil {
		return v, err
	}
	if err := r.noteOn(ctx, p, open[0].Act, v); err != nil {
		return v, err
	}
	made, outcome, err := r.acts(ctx, open, v)
	if made < len(open) && outcome == Applied {
		return v, ctx.Err() // interrupted before the remaining actions were sent
	}
	if outcome == Rejected {
		at := min(made, len(open)-1) // all may have been applied, with only the journal write failing
		return v, fmt.Errorf("%s: %w", open[at].Title, explained{err})
	}
	after := scope
	after.Glimpse = glimpseOfAll(open, v)
	if outcome == Unknown {
		// The actions may still be in flight. Each is checked separately below.
		if v, _ = r.wait(ctx, open[made].rec, untilsOf(open), r.Site.Deadlines[Brief], after, v); ctx.Err() != nil {
			return v, fmt.Errorf("%s: %w (%w), and %w", open[made].Title, explained{err}, ErrUndecided, ctx.Err())
		}
	}
	for i, s := range open {
		switch why := s.Until(v); {
		case why == nil && (i > 0 || outcome == Unknown):
		case outcome != Unknown:
			if v, err = r.wait(ctx, s.rec, s.Until, r.Site.Deadlines[s.Patience], after, v); err != nil {
				return v, err
			}
		case i > made:
			return r.together(ctx, p, plan, open[i:], v)
		default:
			return v, fmt.Errorf("%s: %w (%w), and %w", s.Title, explained{err}, ErrUndecided, why)
		}
		if err := r.record(s.rec.with(Done, "", r.Site.Now().Sub(began))); err != nil {
			return v, err
		}
	}
	return v, nil
}

// alike returns how many of the next steps form one batch.
func alike(all []numbered) int {
	n := 1
	for n < len(all) && all[0].Together && all[n].Together && all[n].Host == all[0].Host {
		n++
	}
	return n
}

func needsOf(all []numbered) (needs []Safeguard) {
	for _, s := range all {
		needs = append(needs, s.Needs...)
	}
	return needs
}

func untilsOf(all []numbered) Condition {
	var untils []Condition
	for _, s := range all {
		untils = append(untils, s.Until)
	}
	return All(untils...)
}

// glimpseOfAll returns what to observe after several actions; nil means the whole host.
func glimpseOfAll(all []numbered, v View) *Glimpse {
	var sum Glimpse
	for _, s := range all {
		g := s.glimpse(v)
		if g == nil {
			return nil
		}
		sum.Files, sum.Sums, sum.Dirs = append(sum.Files, g.Files...), append(sum.Sums, g.Sums...), append(sum.Dirs, g.Dirs...)
		sum.Globs, sum.Unit = append(sum.Globs, g.Globs...), sum.Unit || g.Unit
	}
	return &sum
}

// acts journals the actions, applies them, and journals each result. It returns how many were
// certainly applied, and the outcome of the next one. Actions that are not yet journaled when
// ctx is canceled are not applied.
func (r *Runner) acts(ctx context.Context, all []numbered, v View) (int, Outcome, error) {
	var acts []Act
	for i, s := range all {
		if i > 0 && ctx.Err() != nil {
			break
		}
		s.rec = s.rec.withAct(s.Act)
		all[i].rec = s.rec
		r.point(s.rec, Began)
		if err := r.record(s.rec.with(Recorded, "", 0)); err != nil {
			return 0, Rejected, err
		}
		r.change()
		r.point(s.rec, Recorded)
		acts = append(acts, s.Act)
	}
	began := r.Site.Now()
	own, done := r.inFlight(ctx, time.Duration(len(acts))*r.Site.Deadlines[Acting])
	made, err := r.Site.doAll(own, acts, v)
	done()
	r.acted = r.Site.Now()
	outcome := Applied
	if err != nil {
		outcome = traitsOf(acts[made]).judge(err)
	}
	for i := range acts {
		rec := all[i].rec
		r.point(rec, Sent)
		var answer string
		switch {
		case i < made:
		case i == made || outcome == Unknown:
			answer = Explain(err)
		default:
			answer = "not attempted, because " + all[made].Title + " failed"
		}
		if jerr := r.record(rec.with(Answered, answer, r.Site.Now().Sub(began))); jerr != nil {
			return made, Rejected, jerr
		}
		r.point(rec, Answered)
	}
	return made, outcome, err
}

// doAll applies actions on one host in order, and returns how many were applied.
func (s *Site) doAll(ctx context.Context, all []Act, v View) (int, error) {
	defer s.changed()
	var acts []host.Act
	var bad error
	for _, a := range all {
		w, err := s.hostAct(ctx, a, v)
		if err != nil {
			bad = err // the earlier actions are still applied
			break
		}
		acts = append(acts, w)
	}
	h, err := s.host(v.Spec(HostOfAct(all[0])))
	if err != nil {
		return 0, err
	}
	made, err := host.DoAll(ctx, h, acts)
	if err == nil {
		err = bad
	}
	return made, err
}
