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
	pl.Needs = slices.Concat(pl.Needs, r.patronisCanReconnect(ctx, pl, v))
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
	if !ok || plan.IsIndependent(s) { // the refusal of one PostgreSQL cluster must not hold up the others
		return nil
	}
	s.Needs = slices.Concat(s.Needs, r.patronisCanReconnect(ctx, pl, *v))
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

// patronisCanReconnect returns a failing safeguard if the plan ends connections to a member, and a Patroni
// works only through those that it has open, because its user can no longer read its TLS files.
func (r *Runner) patronisCanReconnect(ctx context.Context, pl plan.Plan, v view.View) []plan.Safeguard {
	leader, hasLeader := v.Leader()
	if !hasLeader || !endsConnections(pl, v) {
		return nil
	}
	atRisk := map[[2]string]bool{} // by host and file
	for _, h := range v.Hosts {
		for _, i := range view.PatroniInstances(h) {
			m, err := view.InstanceStatus(v, h, i)
			if err == nil && observe.SeesLeaderKey(h, m) && i.Access(h.Facts).Request.Opener.User != "" {
				atRisk[[2]string{h.Name, i.Path}] = true
			}
		}
	}
	if len(atRisk) == 0 {
		return nil
	}
	var refusals plan.RefusalList
	for _, p := range r.probeClients(ctx, v, v.HostOf(leader)) {
		if p.KeyDenied && atRisk[[2]string{p.Host, p.File}] {
			refusals = append(refusals, &plan.Refusal{
				Host:   p.Host,
				Found:  p.Client() + " could not connect again after this change: " + p.Reason,
				Needed: "a Patroni that can open a new connection to etcd",
				Hint:   "let Patroni's user read that file, then run the same command again",
			})
		}
	}
	if len(refusals) == 0 {
		return nil
	}
	s := clientsAccepted()
	s.Holds = func(view.View) error { return refusals }
	return []plan.Safeguard{s}
}

// endsConnections reports whether a plan has yet to restart or remove a member that serves.
func endsConnections(pl plan.Plan, v view.View) bool {
	started := effectsOf(pl).started
	return slices.ContainsFunc(pl.Steps(), func(s plan.Step) bool {
		kind := plan.KindOf(s.Act)
		restarts := kind == plan.ActRestartEtcd || (kind == plan.ActStopEtcd && slices.Contains(started, s.Host))
		return (restarts || kind == plan.ActRemoveMember) && isServingVoter(v, s.Host) && s.Until(v) != nil
	})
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
		holdsOrIsWaived := func(v view.View) error { return plan.UnwaivedError(s, s.Holds(v), r.Waive) }
		if began := r.Site.Now(); plan.IsWorthWaiting(s, why) {
			fresh, err := r.waitUntil(ctx, observe.Record{Procedure: p.String(), Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}, holdsOrIsWaived, r.limitTimeout(r.Site.Deadlines[s.Passing]), plan.ScopeOf(p, view.Scope{Host: name, Also: s.Also, Ports: s.Ports, Subjects: pl.Subjects}), v)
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
			if again := holdsOrIsWaived(v); again != nil {
				why = again
			}
		}
		check := needs
		if r.actedAt.IsZero() { // the plan's safeguards and those of its first change are one check to the user
			check = slices.Concat(needs, plan.FirstCheck(pl, v))
		}
		return v, plan.RefusalOfCheck(s, why, check, v, r.Waive)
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
