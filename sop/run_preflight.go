package sop

import (
	"context"
	"errors"
	"slices"
)

// Preflight makes the checks that Do makes before its first change, and changes nothing. Unlike
// Explain, it observes as much as a real run does, and waits for safeguards that only need time.
// It returns the error that Do would end with, and nil if Do would begin or has nothing to do.
// It does not ask for consent, and ignores Expect and NotAfter. It needs no Journal.
func (r *Runner) Preflight(ctx context.Context, p Procedure) (res Result, err error) {
	r = r.withoutJournal()
	if res.View, err = r.look(ctx, p, true); err != nil {
		return res, err
	}
	if res.Plan, err = planFirst(p, res.View); err != nil {
		return res, err
	}
	plan, v := res.Plan, res.View
	if plan.Empty() {
		if v, err = r.guard(ctx, p, plan, plan.Reached, v, ""); err != nil {
			return res, err
		}
		return res, newMembersAnswer(p, plan, v)
	}
	if v, err = r.guard(ctx, p, plan, plan.Needs, v, ""); err != nil {
		return res, err
	}
	if err := r.firstNeeds(ctx, p, plan, &v); err != nil {
		return res, err
	}
	if _, err := plan.Patch(v); err != nil || plan.ReadOnly || !v.Linear {
		return res, err
	}
	return res, r.lockFree(ctx)
}

// ExplainFully is Explain with all that a real run reads before its first change, such as the
// members' hashes and the lock. Unlike Preflight, it does not wait for safeguards: the plan's
// Objections are what would refuse the run. It changes nothing, and needs no Journal.
func (r *Runner) ExplainFully(ctx context.Context, p Procedure) (Plan, View, error) {
	r = r.withoutJournal()
	v, err := r.look(ctx, p, true)
	if err != nil {
		return Plan{}, v, err
	}
	plan, err := planFirst(p, v)
	if err != nil {
		return plan, v, err
	}
	if plan.Empty() {
		return plan, v, newMembersAnswer(p, plan, v)
	}
	plan.Warnings = slices.Concat(plan.Warnings, v.slowDisks())
	if plan.ReadOnly || !v.Linear {
		return plan, v, nil
	}
	err = r.lockFree(ctx)
	if held, ok := errors.AsType[*Refusal](err); ok {
		plan.Needs = append(slices.Clip(plan.Needs), Safeguard{Name: held.Safeguard, Holds: func(View) error { return held }})
		return plan, v, nil
	}
	return plan, v, err
}

// withoutJournal returns a Runner for the same checks that records nothing.
func (r *Runner) withoutJournal() *Runner {
	return &Runner{Site: r.Site, Waive: r.Waive, Poll: r.Poll, Journal: JournalFunc(func(Record) error { return nil }), account: newAccount()}
}

// lockFree reads the lock in the cluster without taking it. Like a real run, it waits for the
// lock of a holder that has exited to expire.
func (r *Runner) lockFree(ctx context.Context) error {
	for late := r.Site.Now().Add(r.Site.Deadlines[Expiring]); ; {
		err := r.Site.unheld(ctx)
		if _, held := errors.AsType[*Locked](err); !held || r.Site.Now().After(late) {
			return lockRefusal(err)
		}
		if err := sleep(ctx, manyHosts); err != nil {
			return err
		}
	}
}
