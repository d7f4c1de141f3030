package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// checkSafeguards checks safeguards, and waits for those that can pass with time.
func (r *run) checkSafeguards(ctx context.Context, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	const rounds = 5 // in case two safeguards fail alternately
	for i, round := 0, 0; i < len(needs); i++ {
		s := needs[i]
		why := s.Holds(v)
		if why == nil {
			continue
		}
		left := plan.UnwaivedError(s, why, r.Waive)
		if left == nil {
			if err := r.record(observe.Record{State: observe.Warned, Host: name, Safeguard: s.Name, Detail: "waived " + s.Name + ": " + plan.DescribeFound(why) + r.reasonSuffix()}); err != nil {
				return v, err
			}
			continue
		}
		why = left
		holdsOrIsWaived := func(v view.View) error { return plan.UnwaivedError(s, s.Holds(v), r.Waive) }
		if began := r.Site.Now(); plan.IsWorthWaiting(s, why) {
			fresh, err := r.waitUntil(ctx, observe.Record{Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}, holdsOrIsWaived, r.limitTimeout(r.Site.Deadlines[s.Passing]), r.scope(view.Scope{Host: name, Also: s.Also, Ports: s.Ports, Subjects: r.plan.Subjects}), v)
			v = view.WithCostlyFields(fresh, v)
			if err == nil && r.Site.Now().Sub(began) >= observe.ProgressGap {
				if v, err = r.observeAfterWait(ctx, needs, v, name); err != nil {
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
			check = slices.Concat(needs, plan.FirstCheck(r.plan, v))
		}
		return v, plan.RefusalOfCheck(s, why, check, v, r.Waive)
	}
	return v, nil
}

// observeAfterWait observes the hosts of all members, and the named one. A safeguard's wait polls
// only what that safeguard needs, and the others must not pass on facts from before it.
func (r *run) observeAfterWait(ctx context.Context, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	scope := view.Scope{AllHosts: true, NoClients: true, Host: name, Subjects: r.plan.Subjects, Ports: plan.NeedsPorts(needs)}
	for _, s := range needs {
		scope.Also, scope.Reach = append(scope.Also, s.Also...), scope.Reach || s.Name == guard.PeersReachName
	}
	fresh, err := r.Site.Observe(ctx, r.scope(scope))
	if err != nil {
		return v, err
	}
	return view.WithCostlyFields(fresh, v), nil
}

// checkNotAfter returns a refusal once NotAfter has passed.
func (r *run) checkNotAfter() error {
	now := r.Site.Now()
	if r.NotAfter.IsZero() || now.Before(r.NotAfter) {
		return nil
	}
	const format = "15:04:05 MST"
	return plan.Refuse("not-after", "", "run the same command again with a later -notAfter, or without it",
		"it is %s, and -notAfter allows no change to start after %s", now.Format(format), r.NotAfter.In(now.Location()).Format(format))
}

// require checks safeguards in the run's view, and keeps what it observes while it waits for them.
func (r *run) require(ctx context.Context, needs []plan.Safeguard, host string) (err error) {
	r.view, err = r.checkSafeguards(ctx, needs, r.view, host)
	return err
}

// requireNow is require for use immediately before a change. Observations between file changes do
// not query the members, so it queries them if needed: no safeguard may use their answers from
// before the last change.
func (r *run) requireNow(ctx context.Context, needs []plan.Safeguard, host string) error {
	if len(needs) > 0 && !r.membersQueriedSinceChange() {
		if err := r.refresh(ctx, r.scope(view.Scope{Subjects: r.plan.Subjects})); err != nil {
			return err
		}
	}
	return r.require(ctx, needs, host)
}

func (r *run) membersQueriedSinceChange() bool { return view.MembersQueriedAt(r.view).After(r.actedAt) }

// guardFirstChange checks the safeguards of the first change before anything is changed.
func (r *run) guardFirstChange(ctx context.Context) error {
	s, ok := plan.FirstChange(r.plan, r.view)
	if !ok || plan.IsIndependent(s) { // the refusal of one lane must not hold up the others
		return nil
	}
	needs := slices.Concat(s.Needs, r.clientSafeguards(ctx))
	observed := r.view.Taken
	err := r.require(ctx, needs, s.Host)
	hasWaited := r.view.Taken.After(observed)
	if err == nil || ctx.Err() != nil || !hasWaited || !plan.TraitsOfAction(s.Act).ChangesMembership {
		return err
	}
	// Reachability between the hosts was probed before the wait. A new member may have started since.
	scope := view.Scope{Host: s.Host, Also: s.Also, AllHosts: true, Reach: true, NoClients: true, Subjects: r.plan.Subjects}
	if err := r.look(ctx, scope); err != nil {
		return err
	}
	return r.require(ctx, needs, s.Host)
}
