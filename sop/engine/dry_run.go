package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Explain is a dry run: it returns the plan and the View that it is based on, and takes no
// step.
func (r *Runner) Explain(ctx context.Context, p plan.Procedure) (plan.Plan, view.View, error) {
	run, err := r.openRun(ctx, p)
	if err != nil {
		return run.plan, run.view, err
	}
	if err = run.observe(ctx, false); err == nil {
		err = run.makePlan()
	}
	return run.plan, run.view, err
}

// Guard checks the safeguards that a run would check before the first change of a plan from Explain.
func (r *Runner) Guard(ctx context.Context, p plan.Procedure, pl plan.Plan, v view.View) (view.View, error) {
	run := r.withoutJournal().newRun(p)
	run.plan, run.view = pl, v
	err := run.guard(ctx)
	return run.view, err
}

// Preflight makes the checks that Do makes before its first change, and changes nothing. Unlike
// Explain, it observes as much as a real run does, and waits for safeguards that only need time.
// It returns the error that Do would end with, and nil if Do would begin or has nothing to do.
// It does not ask for consent, and ignores Expect and NotAfter. It needs no Journal.
func (r *Runner) Preflight(ctx context.Context, p plan.Procedure) (Result, error) {
	run, err := r.withoutJournal().openRun(ctx, p)
	if err == nil {
		err = run.observeAndPlan(ctx)
	}
	res := Result{Plan: run.plan, View: run.view}
	if err != nil {
		return res, err
	}
	if run.plan.Empty() {
		return res, run.guardEmptyPlan(ctx)
	}
	if err := run.guard(ctx); err != nil {
		return res, err
	}
	if _, err := run.plan.Patch(run.view); err != nil || !run.locksCluster() {
		return res, err
	}
	return res, run.locker().waitUntilFree(ctx)
}

// ExplainFully is Explain with all that a real run reads before its first change, such as the
// members' hashes and the lock. Unlike Preflight, it does not wait for safeguards: the plan's
// Objections are what would refuse the run. It changes nothing, and needs no Journal.
func (r *Runner) ExplainFully(ctx context.Context, p plan.Procedure) (plan.Plan, view.View, error) {
	run, err := r.withoutJournal().openRun(ctx, p)
	if err == nil {
		err = run.observeAndPlan(ctx)
	}
	if err == nil {
		err = run.addFindingsToPlan(ctx)
	}
	return run.plan, run.view, err
}

func (r *run) observeAndPlan(ctx context.Context) error {
	if err := r.observe(ctx, true); err != nil {
		return err
	}
	return r.makePlan()
}

// addFindingsToPlan adds the warnings and the refusals that a real run finds outside of its plan.
func (r *run) addFindingsToPlan(ctx context.Context) error {
	if r.plan.Empty() {
		return newMembersAnswer(r.procedure, r.plan, r.view)
	}
	plan.Warn(&r.plan, r.view, runnotes.SlowDiskWarnings(r.view)...)
	if !r.locksCluster() {
		return nil
	}
	r.plan.Needs = slices.Concat(r.plan.Needs, r.clients().safeguards(ctx, r.plan, r.view))
	err := r.locker().waitUntilFree(ctx)
	if held, ok := errors.AsType[*plan.Refusal](err); ok {
		refuses := plan.Safeguard{Name: held.Safeguard, Holds: func(view.View) error { return held }}
		r.plan.Needs = append(r.plan.Needs, refuses)
		return nil
	}
	return err
}

// locksCluster reports whether a real run would look for the lock in the cluster.
func (r *run) locksCluster() bool { return !r.plan.ReadOnly && r.view.Linear }

// withoutJournal returns a Runner for the same checks that records nothing.
func (r *Runner) withoutJournal() *Runner {
	return &Runner{
		Site:     r.Site,
		Waive:    r.Waive,
		Poll:     r.Poll,
		Journal:  journal.JournalFunc(func(journal.Record) error { return nil }),
		runState: newRunState(),
	}
}
