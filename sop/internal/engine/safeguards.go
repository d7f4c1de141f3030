package engine

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Preflight makes the checks that Do makes before its first change, and changes nothing. Unlike
// Explain, it observes as much as a real run does, and waits for safeguards that only need time.
// It returns the error that Do would end with, and nil if Do would begin or has nothing to do.
// It does not ask for consent, and ignores Expect and NotAfter. It needs no Journal.
func (r *Runner) Preflight(ctx context.Context, p plan.Procedure) (res Result, err error) {
	r = r.withoutJournal()
	if res.View, err = r.observeFirst(ctx, p, true); err != nil {
		return res, err
	}
	if res.Plan, err = r.initialPlan(p, res.View); err != nil {
		return res, err
	}
	plan, v := res.Plan, res.View
	if plan.Empty() {
		if v, err = r.CheckSafeguards(ctx, p, plan, plan.Reached, v, ""); err != nil {
			return res, err
		}
		return res, newMembersAnswer(p, plan, v)
	}
	if v, err = r.CheckSafeguards(ctx, p, plan, plan.Needs, v, ""); err != nil {
		return res, err
	}
	if err := r.CheckFirstSafeguards(ctx, p, plan, &v); err != nil {
		return res, err
	}
	if _, err := plan.Patch(v); err != nil || plan.ReadOnly || !v.Linear {
		return res, err
	}
	return res, r.waitForFreeLock(ctx)
}

// ExplainFully is Explain with all that a real run reads before its first change, such as the
// members' hashes and the lock. Unlike Preflight, it does not wait for safeguards: the plan's
// Objections are what would refuse the run. It changes nothing, and needs no Journal.
func (r *Runner) ExplainFully(ctx context.Context, p plan.Procedure) (plan.Plan, view.View, error) {
	r = r.withoutJournal()
	v, err := r.observeFirst(ctx, p, true)
	if err != nil {
		return plan.Plan{}, v, err
	}
	pl, err := r.initialPlan(p, v)
	if err != nil {
		return pl, v, err
	}
	if pl.Empty() {
		return pl, v, newMembersAnswer(p, pl, v)
	}
	pl.Warnings = slices.Concat(pl.Warnings, SlowDiskWarnings(v))
	if pl.ReadOnly || !v.Linear {
		return pl, v, nil
	}
	err = r.waitForFreeLock(ctx)
	if held, ok := errors.AsType[*plan.Refusal](err); ok {
		pl.Needs = append(slices.Clip(pl.Needs), plan.Safeguard{Name: held.Safeguard, Holds: func(view.View) error { return held }})
		return pl, v, nil
	}
	return pl, v, err
}

// withoutJournal returns a Runner for the same checks that records nothing.
func (r *Runner) withoutJournal() *Runner {
	return &Runner{Site: r.Site, Waive: r.Waive, Poll: r.Poll, Journal: observe.JournalFunc(func(observe.Record) error { return nil }), runState: newRunState()}
}

// waitForFreeLock reads the lock in the cluster without taking it. Like a real run, it waits for the
// lock of a holder that has exited to expire.
func (r *Runner) waitForFreeLock(ctx context.Context) error {
	for late := r.Site.Now().Add(r.Site.Deadlines[plan.Expiring]); ; {
		err := checkUnlocked(ctx, r.Site)
		if _, held := errors.AsType[*Locked](err); !held || r.Site.Now().After(late) {
			return lockRefusal(err)
		}
		if err := observe.Sleep(ctx, manyHostsPollDelay); err != nil {
			return err
		}
	}
}

// CheckFirstSafeguards checks the safeguards of the first change before anything is changed, so that a
// refusal leaves everything as it was.
func (r *Runner) CheckFirstSafeguards(ctx context.Context, p plan.Procedure, pl plan.Plan, v *view.View) error {
	s, ok := plan.FirstChange(pl, *v)
	if !ok {
		return nil
	}
	fresh, err := r.CheckSafeguards(ctx, p, pl, s.Needs, *v, s.Host)
	if err != nil && ctx.Err() == nil && plan.TraitsOfAction(s.Act).ChangesMembership && fresh.Taken.After(v.Taken) {
		// A safeguard waited, and reachability between the hosts was probed before that
		// wait. A new member may have started since.
		if fresh, err = r.Site.Observe(ctx, view.Scope{Host: s.Host, Also: s.Also, AllHosts: true, Reach: true, NoClients: true, Subjects: pl.Subjects}); err == nil {
			fresh, err = r.CheckSafeguards(ctx, p, pl, s.Needs, fresh, s.Host)
		}
	}
	*v = fresh
	return err
}

// checkBeforeAction is guard for use immediately before a change. Observations between file changes do
// not query the members, so it queries them if needed: no safeguard may use their answers from
// before the last change.
func (r *Runner) checkBeforeAction(ctx context.Context, p plan.Procedure, pl plan.Plan, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	if len(needs) > 0 && !view.MembersQueriedAt(v).After(r.actedAt) {
		fresh, err := r.Site.Observe(ctx, plan.ScopeOf(p, view.Scope{Subjects: pl.Subjects}))
		if err != nil {
			return v, err
		}
		v = view.WithCostlyFields(fresh, v)
	}
	return r.CheckSafeguards(ctx, p, pl, needs, v, name)
}

// CheckSafeguards checks safeguards, and waits for those that can pass with time.
func (r *Runner) CheckSafeguards(ctx context.Context, p plan.Procedure, pl plan.Plan, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	const rounds = 5 // in case two safeguards fail alternately
	for i, round := 0, 0; i < len(needs); i++ {
		s := needs[i]
		why := s.Holds(v)
		if why == nil {
			continue
		}
		left := plan.UnwaivedError(s, why, r.Waive)
		if left == nil {
			if err := r.Record(observe.Record{Procedure: p.String(), State: observe.Warned, Host: name, Safeguard: s.Name, Detail: "waived " + s.Name + ": " + plan.DescribeFound(why) + r.reasonSuffix()}); err != nil {
				return v, err
			}
			continue
		}
		why = left
		if began := r.Site.Now(); plan.IsWorthWaiting(s, why) {
			fresh, err := r.waitUntil(ctx, observe.Record{Procedure: p.String(), Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}, s.Holds, r.limitTimeout(r.Site.Deadlines[s.Passing]), plan.ScopeOf(p, view.Scope{Host: name, Also: s.Also, Ports: s.Ports, Subjects: pl.Subjects}), v)
			v = view.WithCostlyFields(fresh, v)
			if err == nil && r.Site.Now().Sub(began) >= observe.ProgressGap {
				if v, err = r.observeAfterWait(ctx, p, pl, needs, v, name); err != nil {
					return v, err
				}
			}
			if round++; err == nil && round <= rounds {
				i = -1 // check the others again in the new View
				continue
			}
			if ctx.Err() != nil {
				return v, err
			}
			if late := r.checkNotAfter(); late != nil {
				return v, late
			}
			if again := s.Holds(v); again != nil {
				why = again
			}
		}
		return v, plan.AsRefusal(s, why)
	}
	return v, nil
}

// observeAfterWait observes the hosts of all members, and the named one. A safeguard's wait polls
// only what that safeguard needs, and the others must not pass on facts from before it.
func (r *Runner) observeAfterWait(ctx context.Context, p plan.Procedure, pl plan.Plan, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	scope := view.Scope{AllHosts: true, NoClients: true, Host: name, Subjects: pl.Subjects, Ports: plan.NeedsPorts(needs)}
	for _, s := range needs {
		scope.Also, scope.Reach = append(scope.Also, s.Also...), scope.Reach || s.Name == guard.PeersReachName
	}
	fresh, err := r.Site.Observe(ctx, plan.ScopeOf(p, scope))
	if err != nil {
		return v, err
	}
	return view.WithCostlyFields(fresh, v), nil
}

// checkNotAfter returns a refusal once NotAfter has passed.
func (r *Runner) checkNotAfter() error {
	now := r.Site.Now()
	if r.NotAfter.IsZero() || now.Before(r.NotAfter) {
		return nil
	}
	const format = "15:04:05 MST"
	return plan.Refuse("not-after", "", "run the same command again with a later -notAfter, or without it",
		"it is %s, and -notAfter allows no change to start after %s", now.Format(format), r.NotAfter.In(now.Location()).Format(format))
}
