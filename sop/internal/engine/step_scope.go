package engine

import (
	"cmp"
	"context"
	"slices"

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

func (r *run) scopesOf(s plan.Step) stepScopes {
	traits := plan.TraitsOfAction(s.Act)
	still := traits.FilesOnly || waitsInLane(s)
	scope := r.scope(view.Scope{Host: s.Host, Also: s.Also, Subjects: r.plan.Subjects, Still: still, Ports: traits.InstallsPrograms})
	wide := scope
	wide.Shake, wide.Try, wide.Hash = s.Shake, s.Try, wide.Hash || s.Hash
	if traits.ChangesMembership {
		wide.AllHosts, wide.Reach, wide.NoClients = true, traits.AddsMember, true // its safeguards check the hosts of all members
		for _, n := range s.Needs {
			wide.Also = append(slices.Clip(wide.Also), n.Also...)
		}
	}
	wide.Ports = wide.Ports || plan.NeedsPorts(s.Needs)
	scope.Glimpse = observe.StepGlimpse(s, r.view)
	partly := len(s.Needs) == 0 && len(s.Also) == 0 && scope.Glimpse != nil
	if partly && !wide.Ports && !wide.Shake && !wide.Try {
		wide.Glimpse = scope.Glimpse
	}
	if traits.ChangesMembership && len(wide.Also) == 0 {
		view.SetGlimpseOfOthers(&wide, s.Sees)
	}
	if plan.ProbesVIPManager(s) {
		wide = view.ProbeVIPManagers(wide)
	}
	if traits.OnAdminHost {
		scope.Host, wide.Host = "", ""
	}
	return stepScopes{before: wide, until: scope, partly: partly}
}

// observeBefore observes what a step needs in order to begin. A change of members that seems
// to be made already is first checked in the narrow scope of its Until, because its
// safeguards, which need every host, are not evaluated if it is skipped.
func (r *run) observeBefore(ctx context.Context, s plan.Step, scopes stepScopes, isRetry bool) error {
	if !isRetry && r.isFresh(scopes.before, scopes.partly) {
		return nil
	}
	if plan.TraitsOfAction(s.Act).ChangesMembership && s.Until(r.view) == nil {
		membersAreFresh := view.MembersQueriedAt(r.view).After(cmp.Or(r.actedAt, r.lockedAt))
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
	scope := r.scope(view.Scope{Host: all[0].Host, Subjects: r.plan.Subjects})
	if all[0].Until(r.view) != nil || !nextHasSafeguards(all, scope.Host, r.view) || r.isFresh(scope, true) {
		return nil
	}
	return r.look(ctx, scope)
}

// isFresh reports whether a View that was taken after the last change, or after the lock, already has what the
// next step needs. If partly is set, a partial observation of the host is enough: the step
// has no safeguards, and the host was observed in full earlier in this run.
func (r *run) isFresh(scope view.Scope, partly bool) bool {
	v := r.view
	since := cmp.Or(r.actedAt, r.lockedAt)
	if scope.AllHosts || view.ProbesClients(scope) || scope.Ports || scope.Shake || scope.Try || scope.Compacted || scope.Hash || scope.Serving || scope.Auth || !v.Taken.After(since) || since.IsZero() {
		return false
	}
	for _, name := range append([]string{scope.Host}, scope.Also...) {
		h, ok := v.Host(name)
		seen := h.Taken
		if partly {
			seen = view.LastObserved(h)
		}
		if name != "" && (!ok || !seen.After(since)) {
			return false
		}
	}
	return true
}

// nextHasSafeguards reports whether the run comes to a step that observes all of a host for its
// safeguards, before it goes on to another host.
func nextHasSafeguards(all []numberedStep, name string, v view.View) bool {
	i := slices.IndexFunc(all, func(s numberedStep) bool { return s.Host != name || len(s.Needs) > 0 && s.Until(v) != nil })
	return name != "" && i >= 0 && all[i].Host == name && needsOnlyBasicView(all[i].Step) && !plan.NeedsPorts(all[i].Needs)
}

// needsOnlyBasicView reports whether a step needs only what every observation contains.
func needsOnlyBasicView(s plan.Step) bool {
	return len(s.Also) == 0 && !s.Shake && !s.Hash && !s.Try && s.Rest == 0 && !plan.TraitsOfAction(s.Act).ChangesMembership
}
