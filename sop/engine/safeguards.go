package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// maxSafeguardWaits ends a check in which two safeguards fail alternately.
const maxSafeguardWaits = 5

// checkSafeguards checks safeguards, and waits for those that can pass with time.
func (r *run) checkSafeguards(ctx context.Context, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	for waits := 0; ; waits++ {
		s, why, err := r.firstFailing(needs, v, name)
		if why == nil || err != nil {
			return v, err
		}
		if !plan.IsWorthWaiting(s, why) {
			return v, r.refusal(s, why, needs, v)
		}
		began := r.observer.Now()
		v, err = r.waitForSafeguard(ctx, s, v, name)
		if err == nil && r.observer.Now().Sub(began) >= observe.ProgressGap {
			if v, err = r.observeAfterWait(ctx, needs, v, name); err != nil {
				return v, err
			}
		}
		if err == nil && waits < maxSafeguardWaits {
			continue // check all of them again in the new View
		}
		if ctx.Err() != nil {
			return v, err
		}
		if late := r.checkNotAfter(); late != nil {
			return v, late
		}
		if now := r.holdsOrIsWaived(s)(v); now != nil {
			why = now
		}
		return v, r.refusal(s, why, needs, v)
	}
}

// firstFailing returns the first safeguard that fails and is not waived, and why it fails. It journals
// the waivers that it uses on the way.
func (r *run) firstFailing(needs []plan.Safeguard, v view.View, name string) (_ plan.Safeguard, why, err error) {
	for _, s := range needs {
		found := s.Holds(v)
		if found == nil {
			continue
		}
		if why := plan.UnwaivedError(s, found, r.Waive); why != nil {
			return s, why, nil
		}
		detail := "waived " + s.Name + ": " + plan.DescribeFound(found) + r.reasonSuffix()
		if err := r.record(journal.Record{State: journal.Warned, Host: name, Safeguard: s.Name, Detail: detail}); err != nil {
			return s, nil, err
		}
	}
	return plan.Safeguard{}, nil, nil
}

func (r *run) holdsOrIsWaived(s plan.Safeguard) plan.Condition {
	return func(v view.View) error { return plan.UnwaivedError(s, s.Holds(v), r.Waive) }
}

// waitForSafeguard polls what one safeguard reads.
func (r *run) waitForSafeguard(ctx context.Context, s plan.Safeguard, v view.View, name string) (view.View, error) {
	rec := journal.Record{Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}
	timeout := r.limitTimeout(r.observer.Deadlines[s.Passing])
	fresh, err := r.waitUntil(ctx, rec, r.holdsOrIsWaived(s), timeout, r.scope(r.about(name), plan.SafeguardsRead(s)), v)
	return view.WithCostlyFields(fresh, v), err
}

// refusal returns the refusal of s, which is one of needs.
func (r *run) refusal(s plan.Safeguard, why error, needs []plan.Safeguard, v view.View) error {
	if r.actedAt.IsZero() { // the plan's safeguards and those of its first change are one check to the user
		needs = slices.Concat(needs, r.plan.FirstCheck(v))
	}
	return plan.RefusalOfCheck(s, why, needs, v, r.Waive)
}

// observeAfterWait observes the hosts of all members, and the named one. A safeguard's wait polls
// only what that safeguard needs, and the others must not pass on facts from before it.
func (r *run) observeAfterWait(ctx context.Context, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	fresh, err := r.observer.Observe(ctx, r.scope(r.about(name), fact.MemberHosts,
		plan.SafeguardsRead(needs...),
		plan.SafeguardsRecall(needs...), // a new observation of a host replaces the earlier one
		fact.HashesAsBefore,
	))
	if err != nil {
		return v, err
	}
	return view.WithCostlyFields(fresh, v), nil
}

// checkNotAfter returns a refusal once NotAfter has passed.
func (r *run) checkNotAfter() error {
	now := r.observer.Now()
	if r.NotAfter.IsZero() || now.Before(r.NotAfter) {
		return nil
	}
	const format = "15:04:05 MST"
	return &plan.Refusal{
		Safeguard: safeguard.NotAfter,
		Found: fmt.Sprintf("it is %s, and -notAfter allows no change to start after %s",
			now.Format(format), r.NotAfter.In(now.Location()).Format(format)),
		Hint: advice.Say("run the same command again with a later -notAfter, or without it"),
	}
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
		if err := r.refresh(ctx, r.scope(fact.Subjects(r.plan.Subjects))); err != nil {
			return err
		}
	}
	return r.require(ctx, needs, host)
}

func (r *run) membersQueriedSinceChange() bool {
	queried := r.view.MembersQueriedAt
	return queried.After(r.actedAt) && queried.After(r.waitedUntil)
}

// guardFirstChange checks the safeguards of the first change before anything is changed.
func (r *run) guardFirstChange(ctx context.Context) error {
	s, ok := plan.FirstChange(r.plan, r.view)
	if !ok || s.Independent { // the refusal of one lane must not hold up the others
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
	scope := fact.Scope(r.about(s.Host), fact.OtherHosts(s.OtherHosts()...), fact.MemberHosts, fact.PeerLinks)
	if err := r.look(ctx, scope); err != nil {
		return err
	}
	return r.require(ctx, needs, s.Host)
}
