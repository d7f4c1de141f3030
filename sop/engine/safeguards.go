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

// A safeguardChecker checks safeguards for a plan. A refusal names all waivers that the plan's first check needs.
type safeguardChecker struct {
	waiter
	plan plan.Plan
}

// checkerFor takes an empty plan for a check that does not belong to the run's plan, such as that of a rollback.
func (w waiter) checkerFor(pl plan.Plan) safeguardChecker { return safeguardChecker{w, pl} }

// check checks safeguards, and waits for those that can pass with time.
func (sc safeguardChecker) check(ctx context.Context, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	for waits := 0; ; waits++ {
		s, why, err := sc.firstFailing(needs, v, name)
		if why == nil || err != nil {
			return v, err
		}
		if !plan.IsWorthWaiting(s, why) {
			return v, sc.refusal(s, why, needs, v)
		}
		began := sc.observer.Now()
		v, err = sc.waitFor(ctx, s, v, name)
		if err == nil && sc.observer.Now().Sub(began) >= observe.ProgressGap {
			if v, err = sc.observeAfterWait(ctx, needs, v, name); err != nil {
				return v, err
			}
		}
		if err == nil && waits < maxSafeguardWaits {
			continue // check all of them again in the new View
		}
		if ctx.Err() != nil {
			return v, err
		}
		if late := sc.checkNotAfter(); late != nil {
			return v, late
		}
		if now := sc.holdsOrIsWaived(s)(v); now != nil {
			why = now
		}
		return v, sc.refusal(s, why, needs, v)
	}
}

// firstFailing returns the first safeguard that fails and is not waived, and why it fails. It journals
// the waivers that it uses on the way.
func (sc safeguardChecker) firstFailing(needs []plan.Safeguard, v view.View, name string) (_ plan.Safeguard, why, err error) {
	for _, s := range needs {
		found := s.Holds(v)
		if found == nil {
			continue
		}
		if why := plan.UnwaivedError(s, found, sc.Waive); why != nil {
			return s, why, nil
		}
		detail := "waived " + s.Name + ": " + plan.DescribeFound(found) + sc.reasonSuffix()
		if err := sc.record(journal.Record{State: journal.Warned, Host: name, Safeguard: s.Name, Detail: detail}); err != nil {
			return s, nil, err
		}
	}
	return plan.Safeguard{}, nil, nil
}

func (sc safeguardChecker) holdsOrIsWaived(s plan.Safeguard) plan.Condition {
	return func(v view.View) error { return plan.UnwaivedError(s, s.Holds(v), sc.Waive) }
}

// waitFor polls what one safeguard reads.
func (sc safeguardChecker) waitFor(ctx context.Context, s plan.Safeguard, v view.View, name string) (view.View, error) {
	rec := journal.Record{Title: s.Name, Safeguard: s.Name, Host: name, Etcd: true}
	timeout := sc.limitTimeout(sc.observer.Deadlines[s.WaitsUpTo])
	fresh, err := sc.waitUntil(ctx, rec, sc.holdsOrIsWaived(s), timeout, sc.scope(about(sc.plan, name), plan.SafeguardsRead(s)), v)
	return view.WithCostlyFields(fresh, v), err
}

// refusal returns the refusal of s, which is one of needs.
func (sc safeguardChecker) refusal(s plan.Safeguard, why error, needs []plan.Safeguard, v view.View) error {
	if sc.actedAt.IsZero() { // the plan's safeguards and those of its first change are one check to the user
		needs = slices.Concat(needs, sc.plan.FirstCheck(v))
	}
	return plan.RefusalOfCheck(s, why, needs, v, sc.Waive)
}

// observeAfterWait observes the hosts of all members, and the named one. A safeguard's wait polls
// only what that safeguard needs, and the others must not pass on facts from before it.
func (sc safeguardChecker) observeAfterWait(ctx context.Context, needs []plan.Safeguard, v view.View, name string) (view.View, error) {
	fresh, err := sc.observer.Observe(ctx, sc.scope(about(sc.plan, name), fact.MemberHosts,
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
func (w waiter) checkNotAfter() error {
	now := w.observer.Now()
	if w.NotAfter.IsZero() || now.Before(w.NotAfter) {
		return nil
	}
	const format = "15:04:05 MST"
	return &plan.Refusal{
		Safeguard: safeguard.NotAfter,
		Found: fmt.Sprintf("it is %s, and -notAfter allows no change to start after %s",
			now.Format(format), w.NotAfter.In(now.Location()).Format(format)),
		Hint: advice.Say("run the same command again with a later -notAfter, or without it"),
	}
}
