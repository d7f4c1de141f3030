package engine

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// runBatch runs consecutive steps of one host that are marked Batched as a batch. Most
// actions on a host change one file, and the round trip costs more than the change. A batch
// has one observation before it and one after it, and sends its changes at once.
//
// Each step is journaled before the batch is sent, and has its own kill points and its own
// result. Steps that are already done are skipped, so a run that was interrupted in a batch
// continues from there. After the first failure, the remaining steps are not attempted.
// With fullAfter, the observation after the batch is one that the next step's safeguards can use.
func (r *run) runBatch(ctx context.Context, all []numberedStep, fullAfter bool) error {
	before := r.scopeBeforeBatch(all)
	began := r.observer.Now()
	if err := ctx.Err(); err != nil {
		return err
	}
	if !r.isFresh(before, before.HostPart != nil) {
		if err := r.look(ctx, before); err != nil {
			return err
		}
	}
	open, err := r.skipDone(all, began)
	if err != nil || len(open) == 0 {
		return err
	}
	if err := r.passGate(ctx, before, open...); err != nil {
		return err
	}
	made, outcome, failure := r.applyBatch(ctx, open, r.view)
	after := r.scopeAfterBatch(all, open, fullAfter)
	switch {
	case outcome == plan.Applied && made < len(open):
		return ctx.Err() // interrupted before the remaining actions were sent
	case outcome == plan.Rejected:
		at := min(made, len(open)-1) // all may have been applied, with only the journal write failing
		return fmt.Errorf("%s: %w", open[at].Title, ExplainedError{failure})
	case outcome == plan.Unknown:
		rest, err := r.settleBatch(ctx, open, made, failure, after, began)
		if err != nil || len(rest) == 0 {
			return err
		}
		return r.runBatch(ctx, rest, fullAfter)
	}
	return r.awaitBatch(ctx, open, after, began)
}

// skipDone journals the steps that are done as skipped, and returns the others.
func (r *run) skipDone(all []numberedStep, began time.Time) (open []numberedStep, err error) {
	for _, s := range all {
		if s.Until(r.view) != nil {
			open = append(open, s)
		} else if err := r.recordEnd(s, journal.Skipped, began); err != nil {
			return nil, err
		}
	}
	return open, nil
}

// awaitBatch waits for the effect of each action. One observation usually shows them all.
func (r *run) awaitBatch(ctx context.Context, open []numberedStep, scope view.Scope, began time.Time) error {
	for i, s := range open {
		if i == 0 || s.Until(r.view) != nil {
			if err := r.await(ctx, s.rec, s.Until, r.timeoutOf(s), scope); err != nil {
				return err
			}
		}
		if err := r.recordEnd(s, journal.Done, began); err != nil {
			return err
		}
	}
	return nil
}

// settleBatch finds out what became of a batch in which the outcome of open[made] is unknown. It
// returns the steps after that one which have to be sent again.
func (r *run) settleBatch(ctx context.Context, open []numberedStep, made int, failure error, scope view.Scope, began time.Time) (rest []numberedStep, err error) {
	// The actions may still be in flight. Each is checked separately below.
	timeout := r.observer.Deadlines[plan.Brief]
	for _, s := range open {
		timeout = max(timeout, r.timeoutOf(s))
	}
	_ = r.await(ctx, open[made].rec, batchCondition(open), timeout, scope)
	if ctx.Err() != nil {
		return nil, undecidedError(open[made], failure, ctx.Err())
	}
	for i, s := range open {
		switch why := s.Until(r.view); {
		case why != nil && i > made:
			return open[i:], nil
		case why != nil:
			return nil, undecidedError(s, failure, why)
		}
		if err := r.recordEnd(s, journal.Done, began); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// batchScope is the whole host of a batch.
func (r *run) batchScope(all []numberedStep) view.Scope {
	affectsMembers := func(s numberedStep) bool { return !plan.TraitsOfAction(s.Act).FilesOnly }
	return r.scope(about(r.plan, all[0].Host), fact.If(!slices.ContainsFunc(all, affectsMembers), fact.MembersAsBefore))
}

func (r *run) scopeBeforeBatch(all []numberedStep) view.Scope {
	needs := batchSafeguards(all)
	if len(needs) == 0 {
		return fact.Add(r.batchScope(all), fact.Only(partOfBatch(all, r.view)))
	}
	return fact.Add(r.batchScope(all),
		plan.SafeguardsRead(needs...),
		fact.If(!r.membersQueriedSinceChange(), fact.MembersAgain),
	)
}

func (r *run) scopeAfterBatch(all, open []numberedStep, full bool) view.Scope {
	scope := r.batchScope(all)
	if full && scope.KeepsMembers {
		return fact.Add(scope, fact.MembersAgain)
	}
	return fact.Add(scope, fact.Only(partOfBatch(open, r.view)))
}

// batchSize returns how many of the next steps form one batch.
func batchSize(all []numberedStep) int {
	joins := func(s numberedStep) bool {
		return s.Batched && s.Host == all[0].Host && plan.TraitsOfAction(s.Act).ChangesHost
	}
	n := 1
	for joins(all[0]) && n < len(all) && joins(all[n]) {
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

// partOfBatch returns what to observe after several actions; nil means the whole host.
func partOfBatch(all []numberedStep, v view.View) *view.HostPart {
	var sum view.HostPart
	for _, s := range all {
		g := observe.PartOfStep(s.Step, v)
		if g == nil {
			return nil
		}
		sum.Files = append(sum.Files, g.Files...)
		sum.Sums = append(sum.Sums, g.Sums...)
		sum.Dirs = append(sum.Dirs, g.Dirs...)
		sum.Globs = append(sum.Globs, g.Globs...)
		sum.Unit = sum.Unit || g.Unit
	}
	return &sum
}

// applyBatch journals the actions, applies them, and journals each result. It returns how many were
// certainly applied, and the outcome of the next one. Actions that are not yet journaled when
// ctx is canceled are not applied.
func (r *run) applyBatch(ctx context.Context, all []numberedStep, v view.View) (int, plan.Outcome, error) {
	var acts []plan.Act
	for i, s := range all {
		if i > 0 && ctx.Err() != nil {
			break
		}
		s.rec = journal.RecordWithAction(s.rec, s.Act)
		all[i].rec = s.rec
		r.killPoint(s.rec, journal.Began)
		if err := r.record(journal.RecordWithState(s.rec, journal.Recorded, "", 0)); err != nil {
			return 0, plan.Rejected, err
		}
		r.changed.Store(true)
		r.killPoint(s.rec, journal.Recorded)
		acts = append(acts, s.Act)
	}
	began := r.observer.Now()
	made, err := r.sendBatch(ctx, acts, v)
	r.actedAt = r.observer.Now()
	outcome := plan.Applied
	if err != nil {
		outcome = outcomeOf(acts[made], err)
	}
	for i := range acts {
		rec := all[i].rec
		r.killPoint(rec, journal.Sent)
		var answer string
		switch {
		case i < made:
		case i == made || outcome == plan.Unknown:
			answer = observe.Explain(err)
		default:
			answer = "not attempted, because " + all[made].Title + " failed"
		}
		if jerr := r.record(journal.RecordWithState(rec, journal.Answered, answer, r.observer.Now().Sub(began))); jerr != nil {
			return made, plan.Rejected, jerr
		}
		r.killPoint(rec, journal.Answered)
	}
	return made, outcome, err
}

// sendBatch returns how many actions were applied.
func (r *run) sendBatch(ctx context.Context, acts []plan.Act, v view.View) (made int, err error) {
	if err := r.checkLockAgain(ctx, acts[0]); err != nil {
		return 0, unsentError{err}
	}
	own, done := r.actionContext(ctx, time.Duration(len(acts))*r.observer.Deadlines[plan.Acting])
	defer done()
	err = r.sendWithToken(own, acts[0], func(ctx context.Context) (err error) {
		made, err = executeAll(ctx, r.observer, r.certRule(), acts, v)
		return err
	})
	return made, err
}
