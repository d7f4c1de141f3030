package engine

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/fact"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// stepScopes say what is observed for a step.
type stepScopes struct {
	before view.Scope // for its safeguards
	until  view.Scope // for its condition
	partly bool       // a partial observation of the host is enough to begin
}

// scopesOf returns the union of what a step, its safeguards and its action have declared.
func (r *run) scopesOf(s plan.Step) stepScopes {
	traits := plan.TraitsOfAction(s.Act)
	own := fact.Scope(plan.StepReads(s))
	hosts := r.scope(
		r.about(s.Host),
		fact.OtherHosts(own.Also...),
		fact.If(traits.FilesOnly || waitsInLane(s), fact.MembersAsBefore),
		fact.If(traits.InstallsPrograms, fact.Ports),
	)
	hosts = fact.Add(hosts, fact.If(traits.OnAdminHost, fact.NoHost))
	part := observe.StepGlimpse(s, r.view)

	before := fact.Add(hosts, plan.StepReads(s), plan.SafeguardsRead(s.Needs...))
	if traits.ChangesMembership { // its safeguards check the hosts of all members
		before = fact.Add(before,
			fact.MemberHosts,
			fact.If(traits.AddsMember, fact.PeerLinks),
			fact.If(len(before.Also) == 0, fact.OfOthersOnly(own.Glimpse)),
		)
	}
	partly := part != nil && len(s.Needs) == 0 && len(own.Also) == 0
	needsWholeHost := !partly || fact.NeedsWholeHost(before)
	return stepScopes{
		before: fact.Add(before, fact.Only(part), fact.If(needsWholeHost, fact.WholeHost)),
		until:  fact.Add(hosts, fact.Only(part)),
		partly: partly,
	}
}

// observeBefore observes what a step needs in order to begin. A change of members that seems
// to be made already is first checked in the narrow scope of its Until, because its
// safeguards, which need every host, are not evaluated if it is skipped.
func (r *run) observeBefore(ctx context.Context, s plan.Step, scopes stepScopes, isRetry bool) error {
	if !isRetry && r.isFresh(scopes.before, scopes.partly) {
		return nil
	}
	if plan.TraitsOfAction(s.Act).ChangesMembership && s.Until(r.view) == nil {
		membersAreFresh := view.ExtrasOf(&r.view).MembersQueriedAt.After(cmp.Or(r.actedAt, r.lockedAt))
		if !isRetry && membersAreFresh && r.isFresh(scopes.until, scopes.until.Glimpse != nil) {
			return nil
		}
		if err := r.look(ctx, scopes.until); err != nil || s.Until(r.view) == nil {
			return err
		}
	}
	return r.look(ctx, scopes.before)
}

// observeAhead observes a host once for some steps that seem to be done and the step after them,
// which would otherwise each observe it.
func (r *run) observeAhead(ctx context.Context, all []numberedStep) error {
	scope := r.scope(r.about(all[0].Host))
	if all[0].Until(r.view) != nil || !nextHasSafeguards(all, scope.Host, r.view) || r.isFresh(scope, true) {
		return nil
	}
	return r.look(ctx, scope)
}

// isFresh reports whether the run's view was taken after the last change, or after the lock, and has what
// the next step needs. If partly is set, a partial observation of the host is enough: the step
// has no safeguards, and the host was observed in full earlier in this run.
func (r *run) isFresh(scope view.Scope, partly bool) bool {
	since := cmp.Or(r.actedAt, r.lockedAt)
	isNewer := !since.IsZero() && r.view.Taken.After(since)
	if !isNewer || scope.AllHosts || fact.IsCostly(scope) {
		return false
	}
	for _, name := range append([]string{scope.Host}, scope.Also...) {
		h := view.HostOrZero(r.view, name)
		seen := h.Taken
		if partly {
			seen = view.LastObserved(h)
		}
		if name != "" && !seen.After(since) {
			return false
		}
	}
	return true
}

// nextHasSafeguards reports whether the run comes to a step that observes all of a host for its
// safeguards, before it goes on to another host.
func nextHasSafeguards(all []numberedStep, name string, v view.View) bool {
	i := slices.IndexFunc(all, func(s numberedStep) bool { return s.Host != name || len(s.Needs) > 0 && s.Until(v) != nil })
	return name != "" && i >= 0 && all[i].Host == name && needsOnlyBasicView(all[i].Step)
}

// needsOnlyBasicView reports whether a step needs only what every observation contains.
func needsOnlyBasicView(s plan.Step) bool {
	reads := fact.Scope(plan.StepReads(s), plan.SafeguardsRead(s.Needs...))
	readsOthers := len(plan.OtherHostsOf(s)) > 0 || plan.TraitsOfAction(s.Act).ChangesMembership
	return !fact.IsCostly(reads) && !readsOthers && s.Rest == 0
}
