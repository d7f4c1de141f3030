package engine

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stepScopes say what is observed for a step.
type stepScopes struct {
	before view.Scope // for its safeguards
	until  view.Scope // for its condition
	partly bool       // a partial observation of the host is enough to begin
	// safeguardsNeedMore is set if until is enough to see that the step is done, and before costs more.
	safeguardsNeedMore bool
}

// scopesOf returns the union of what a step, its safeguards and its action have declared.
func (r *run) scopesOf(s plan.Step) stepScopes {
	own := fact.Scope(plan.StepReads(s))
	part := observe.PartOfStep(s, r.view)
	ofAction := r.actionScope(s, own)
	ofSafeguards := safeguardScope(s, own, ofAction)

	partly := part != nil && len(s.Needs) == 0 && len(own.OtherHosts) == 0
	needsWholeHost := !partly || fact.NeedsWholeHost(ofSafeguards)
	hasPlainCondition := !fact.IsCostly(own) && len(own.OtherHosts) == 0
	needsMore := fact.IsCostly(ofSafeguards) || (part != nil && len(s.Needs) > 0)
	return stepScopes{
		before: fact.Add(ofSafeguards, fact.Only(part), fact.If(needsWholeHost, fact.WholeHost)),
		until:  fact.Add(ofAction, fact.Only(part)),
		partly: partly,

		safeguardsNeedMore: (hasPlainCondition && needsMore) || plan.TraitsOfAction(s.Act).ChangesMembership,
	}
}

// actionScope has the hosts of a step, and what its action can change. own is what the step has declared.
func (r *run) actionScope(s plan.Step, own view.Scope) view.Scope {
	traits := plan.TraitsOfAction(s.Act)
	scope := r.scope(
		about(r.plan, s.Host),
		fact.OtherHosts(own.OtherHosts...),
		fact.If(traits.FilesOnly || waitsInLane(s), fact.MembersAsBefore),
		fact.If(traits.InstallsPrograms, fact.Tools),
	)
	return fact.Add(scope, fact.If(traits.OnAdminHost, fact.NoHost))
}

// safeguardScope adds what a step and its safeguards read. For a change of members, that is every member's host.
func safeguardScope(s plan.Step, own, ofAction view.Scope) view.Scope {
	scope := fact.Add(ofAction, plan.StepReads(s), plan.SafeguardsRead(s.Needs...))
	traits := plan.TraitsOfAction(s.Act)
	if !traits.ChangesMembership {
		return scope
	}
	return fact.Add(scope,
		fact.MemberHosts,
		fact.If(traits.AddsMember, fact.PeerLinks),
		fact.If(len(scope.OtherHosts) == 0, fact.OfOthersOnly(own.HostPart)),
	)
}

// observeBefore observes what a step needs in order to begin.
func (r *run) observeBefore(ctx context.Context, s plan.Step, scopes stepScopes, isRetry bool) error {
	if !isRetry && r.isFresh(scopes.before, scopes.partly) {
		return nil
	}
	if scopes.safeguardsNeedMore && seemsDone(s, r.view) { // a step that is skipped needs no safeguards
		if err := r.confirmDone(ctx, scopes.until, isRetry); err != nil {
			return err
		}
		if seemsDone(s, r.view) {
			return nil
		}
	}
	return r.look(ctx, scopes.before)
}

func seemsDone(s plan.Step, v view.View) bool { return s.Until(v) == nil }

// confirmDone observes the scope of a condition, unless both it and the member list are fresh.
func (r *run) confirmDone(ctx context.Context, scope view.Scope, isRetry bool) error {
	hasFreshMembers := r.isAfterLastChange(r.view.MembersQueriedAt)
	if !isRetry && hasFreshMembers && r.isFresh(scope, scope.HostPart != nil) {
		return nil
	}
	return r.look(ctx, scope)
}

// observeAhead observes a host once for some steps that seem to be done and the step after them,
// which would otherwise each observe it.
func (r *run) observeAhead(ctx context.Context, all []numberedStep) error {
	scope := r.scope(about(r.plan, all[0].Host))
	savesObservations := seemsDone(all[0].Step, r.view) && nextHasSafeguards(all, scope.Host, r.view)
	if !savesObservations || r.isFresh(scope, true) {
		return nil
	}
	return r.look(ctx, scope)
}

// isAfterLastChange reports whether a time is after the run's last action, or else after it took the lock.
func (r *run) isAfterLastChange(t time.Time) bool {
	since := cmp.Or(r.actedAt, r.lockedAt)
	return !since.IsZero() && t.After(since) && t.After(r.waitedUntil)
}

// isFresh reports whether the run's view can stand for a new observation of a scope. If partly is set, a
// partial observation of a host is enough.
func (r *run) isFresh(scope view.Scope, partly bool) bool {
	if scope.AllHosts || fact.IsCostly(scope) || !r.isAfterLastChange(r.view.Taken) {
		return false
	}
	isOutdated := func(name string) bool {
		h := r.view.HostOrZero(name)
		if partly {
			return !r.isAfterLastChange(h.LastObserved())
		}
		return !r.isAfterLastChange(h.Taken)
	}
	if scope.Host != "" && isOutdated(scope.Host) {
		return false
	}
	return !slices.ContainsFunc(scope.OtherHosts, isOutdated)
}

// nextHasSafeguards reports whether the run comes to a step that observes all of a host for its
// safeguards, before it goes on to another host.
func nextHasSafeguards(all []numberedStep, name string, v view.View) bool {
	for _, s := range all {
		if name == "" || s.Host != name {
			return false
		}
		if len(s.Needs) > 0 && !seemsDone(s.Step, v) {
			return needsOnlyBasicView(s.Step)
		}
	}
	return false
}

// needsOnlyBasicView reports whether a step needs only what every observation contains.
func needsOnlyBasicView(s plan.Step) bool {
	reads := fact.Scope(plan.StepReads(s), plan.SafeguardsRead(s.Needs...))
	readsOthers := len(s.OtherHosts()) > 0 || plan.TraitsOfAction(s.Act).ChangesMembership
	return !fact.IsCostly(reads) && !readsOthers && s.Soak == 0
}

// look replaces the run's view by a new observation.
func (r *run) look(ctx context.Context, scope view.Scope) error {
	fresh, err := r.observer.Observe(ctx, scope)
	if err == nil {
		r.view = fresh
	}
	return err
}

// refresh is look, but keeps the members' costly answers that the scope does not ask for again.
func (r *run) refresh(ctx context.Context, scope view.Scope) error {
	fresh, err := r.observer.Observe(ctx, scope)
	if err == nil {
		r.view = view.WithCostlyFields(fresh, r.view)
	}
	return err
}
