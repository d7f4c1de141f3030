package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// runBatch runs consecutive steps of one host that are marked Together as a batch. Most
// actions on a host change one file, and the round trip costs more than the change. A batch
// has one observation before it and one after it, and sends its changes at once.
//
// Each step is journaled before the batch is sent, and has its own kill points and its own
// result. Steps that are already done are skipped, so a run that was interrupted in a batch
// continues from there. After the first failure, the remaining steps are not attempted.
// With fullAfter, the observation after the batch is one that the next step's safeguards can use.
func (r *Runner) runBatch(ctx context.Context, p plan.Procedure, pl plan.Plan, all []numberedStep, v view.View, fullAfter bool) (view.View, error) {
	scope := plan.ScopeOf(p, view.Scope{Host: all[0].Host, Subjects: pl.Subjects, Still: !slices.ContainsFunc(all, func(s numberedStep) bool { return !plan.TraitsOfAction(s.Act).FilesOnly })})
	before, needs := scope, batchSafeguards(all)
	before.Ports = plan.NeedsPorts(needs)
	if len(needs) == 0 {
		before.Glimpse = batchGlimpse(all, v)
	} else if !view.MembersQueriedAt(v).After(r.actedAt) {
		before.Still = false // the safeguards need the members' answers too
	}
	began := r.Site.Now()
	if err := ctx.Err(); err != nil {
		return v, err
	}
	if !r.isFresh(v, before, before.Glimpse != nil) {
		fresh, err := r.Site.Observe(ctx, before)
		if err != nil {
			return v, err
		}
		v = fresh
	}
	var open []numberedStep
	for _, s := range all {
		if s.Until(v) != nil {
			open = append(open, s)
		} else if err := r.Record(observe.RecordWithState(s.rec, observe.Skipped, "", r.Site.Now().Sub(began))); err != nil {
			return v, err
		}
	}
	if len(open) == 0 {
		return v, nil
	}
	var err error
	for _, s := range open {
		if v, err = r.tryStartBefore(ctx, p, pl, v, s.Act); err != nil {
			return v, err
		}
		if v, err = r.probeClientsBefore(ctx, p, pl, before, v, s.Act); err != nil {
			return v, err
		}
	}
	if v, err = r.checkBeforeAction(ctx, p, pl, batchSafeguards(open), v, scope.Host); err != nil {
		return v, err
	}
	for _, s := range open {
		if err := r.checkDataRules(ctx, p, pl, v, s.Act); err != nil {
			return v, err
		}
	}
	if !pl.NoCluster && !pl.ReadOnly {
		if err := r.checkLockHeld(ctx, v); err != nil {
			return v, err
		}
	}
	if err := r.checkNotAfter(); err != nil {
		return v, err
	}
	if err := r.writeAuditLine(ctx, p, open[0].Act, v); err != nil {
		return v, err
	}
	for _, s := range open {
		if err := r.recordChange(ctx, p, pl, v, s.Act); err != nil {
			return v, err
		}
	}
	made, outcome, err := r.applyBatch(ctx, open, v)
	if made < len(open) && outcome == plan.Applied {
		return v, ctx.Err() // interrupted before the remaining actions were sent
	}
	if outcome == plan.Rejected {
		at := min(made, len(open)-1) // all may have been applied, with only the journal write failing
		return v, fmt.Errorf("%s: %w", open[at].Title, ExplainedError{err})
	}
	after := scope
	if after.Glimpse = batchGlimpse(open, v); fullAfter && after.Still {
		after.Glimpse, after.Still = nil, false
	}
	if outcome == plan.Unknown {
		// The actions may still be in flight. Each is checked separately below.
		if v, _ = r.waitUntil(ctx, open[made].rec, batchCondition(open), r.Site.Deadlines[plan.Brief], after, v); ctx.Err() != nil {
			return v, fmt.Errorf("%s: %w (%w), and %w", open[made].Title, ExplainedError{err}, ErrUndecided, ctx.Err())
		}
	}
	for i, s := range open {
		switch why := s.Until(v); {
		case why == nil && (i > 0 || outcome == plan.Unknown):
		case outcome != plan.Unknown:
			if v, err = r.waitUntil(ctx, s.rec, s.Until, r.Site.Deadlines[s.Patience], after, v); err != nil {
				return v, err
			}
		case i > made:
			return r.runBatch(ctx, p, pl, open[i:], v, fullAfter)
		default:
			return v, fmt.Errorf("%s: %w (%w), and %w", s.Title, ExplainedError{err}, ErrUndecided, why)
		}
		if err := r.Record(observe.RecordWithState(s.rec, observe.Done, "", r.Site.Now().Sub(began))); err != nil {
			return v, err
		}
	}
	return v, nil
}

// batchSize returns how many of the next steps form one batch.
func batchSize(all []numberedStep) int {
	n := 1
	for n < len(all) && all[0].Together && all[n].Together && all[n].Host == all[0].Host {
		n++
	}
	return n
}

func batchSafeguards(all []numberedStep) (needs []plan.Safeguard) {
	for _, s := range all {
		needs = append(needs, s.Needs...)
	}
	return needs
}

func batchCondition(all []numberedStep) plan.Condition {
	var untils []plan.Condition
	for _, s := range all {
		untils = append(untils, s.Until)
	}
	return plan.All(untils...)
}

// batchGlimpse returns what to observe after several actions; nil means the whole host.
func batchGlimpse(all []numberedStep, v view.View) *view.Glimpse {
	var sum view.Glimpse
	for _, s := range all {
		g := observe.StepGlimpse(s.Step, v)
		if g == nil {
			return nil
		}
		sum.Files, sum.Sums, sum.Dirs = append(sum.Files, g.Files...), append(sum.Sums, g.Sums...), append(sum.Dirs, g.Dirs...)
		sum.Globs, sum.Unit = append(sum.Globs, g.Globs...), sum.Unit || g.Unit
	}
	return &sum
}

// applyBatch journals the actions, applies them, and journals each result. It returns how many were
// certainly applied, and the outcome of the next one. Actions that are not yet journaled when
// ctx is canceled are not applied.
func (r *Runner) applyBatch(ctx context.Context, all []numberedStep, v view.View) (int, plan.Outcome, error) {
	var acts []plan.Act
	for i, s := range all {
		if i > 0 && ctx.Err() != nil {
			break
		}
		s.rec = observe.RecordWithAction(s.rec, s.Act)
		all[i].rec = s.rec
		r.killPoint(s.rec, observe.Began)
		if err := r.Record(observe.RecordWithState(s.rec, observe.Recorded, "", 0)); err != nil {
			return 0, plan.Rejected, err
		}
		r.markChanged()
		r.killPoint(s.rec, observe.Recorded)
		acts = append(acts, s.Act)
	}
	began := r.Site.Now()
	own, done := r.actionContext(ctx, time.Duration(len(acts))*r.Site.Deadlines[plan.Acting])
	made, err := executeAll(own, r.Site, acts, v)
	done()
	r.actedAt = r.Site.Now()
	outcome := plan.Applied
	if err != nil {
		outcome = plan.TraitsOfAction(acts[made]).ClassifyError(err)
	}
	for i := range acts {
		rec := all[i].rec
		r.killPoint(rec, observe.Sent)
		var answer string
		switch {
		case i < made:
		case i == made || outcome == plan.Unknown:
			answer = observe.Explain(err)
		default:
			answer = "not attempted, because " + all[made].Title + " failed"
		}
		if jerr := r.Record(observe.RecordWithState(rec, observe.Answered, answer, r.Site.Now().Sub(began))); jerr != nil {
			return made, plan.Rejected, jerr
		}
		r.killPoint(rec, observe.Answered)
	}
	return made, outcome, err
}
