package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/plan/fact"
	"github.com/etcdrill/etcdrill/sop/internal/recovery"
	"github.com/etcdrill/etcdrill/sop/internal/state/journal"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// Observations wait only once for a silent host; see observe/silence.go. A decision that gives up data because of
// that silence waits for Observer.SilenceLimit.

// awaitHostsAtRisk waits for the silent hosts whose data the plan for v would give up, except some. It returns
// those that have answered.
func (r *run) awaitHostsAtRisk(ctx context.Context, v view.View, except []string, forReal bool) ([]string, error) {
	names := slices.DeleteFunc(r.hostsAtRisk(v), func(name string) bool { return slices.Contains(except, name) })
	if len(names) == 0 {
		return nil, nil
	}
	waiter := *r
	if !forReal {
		waiter.Runner = r.withoutJournal()
	}
	scope := r.scope(r.subjects(), fact.OtherHosts(names...), fact.MembersAsBefore)
	rec := journal.Record{Title: "wait for silent hosts"}
	now, err := waiter.waitUntil(ctx, rec, r.answersOrStaysSilent(names...), 2*r.observer.SilenceLimit(), scope, v)
	return slices.DeleteFunc(names, func(name string) bool { return !view.HostOrZero(now, name).Reachable() }), err
}

// hostsAtRisk returns every silent host if the plan loses something that the user has to confirm.
func (r *run) hostsAtRisk(v view.View) []string {
	var silent []string
	for _, h := range v.Hosts {
		if _, wasSilent := r.observer.SilentFor(h.Name); wasSilent && !h.Reachable() {
			silent = append(silent, h.Name)
		}
	}
	if len(silent) == 0 {
		return nil
	}
	pl, err := InitialPlan(r.procedure, v)
	switch {
	case err != nil || pl.Empty():
		return nil
	case pl.Consent != nil:
		return silent
	}
	atRisk := slices.Concat(plan.AwaitedHostsOf(pl), recovery.HostsToAwaitForResume(v))
	return slices.DeleteFunc(silent, func(name string) bool { return !slices.Contains(atRisk, name) })
}

// answersOrStaysSilent holds once one of some hosts can be read, or all have been silent for long enough.
func (r *run) answersOrStaysSilent(names ...string) plan.Condition {
	return func(v view.View) (why error) {
		limit := r.observer.SilenceLimit()
		for _, name := range names {
			if view.HostOrZero(v, name).Reachable() {
				return nil
			}
			if silence, wasSilent := r.observer.SilentFor(name); wasSilent && silence < limit {
				why = fmt.Errorf("%s does not answer; its data is given up only after %v of silence", name, limit)
			}
		}
		return why
	}
}

// awaitLastPrimary comes before a failover. If the silent last primary answers in time, it pauses the
// scope, and returns the setback after which the rule chooses the primary.
func (r *run) awaitLastPrimary(ctx context.Context, s numberedStep) error {
	last := plan.StepExtrasOf(&s.Step).AwaitedPrimary
	if last == nil {
		return nil
	}
	scope := fact.Add(r.scopesOf(s.Step).until, fact.OtherHosts(last.Host))
	isOver := plan.AnyOf(last.TooLate, r.answersOrStaysSilent(last.Host))
	if err := r.await(ctx, s.rec, isOver, 2*r.observer.SilenceLimit(), scope); err != nil {
		return err
	}
	if last.TooLate(r.view) == nil || !view.HostOrZero(r.view, last.Host).Reachable() {
		return nil
	}
	pause := numberedStep{Step: last.Pause, rec: s.rec}
	pause.rec.StepID = pause.ID
	pause.rec.Title = pause.Title
	if err := r.runStep(ctx, pause); err != nil {
		return err
	}
	return pausedError{clusterOf(s) + " is paused, because " + last.Host + " answers again"}
}

// fallenSilent returns the hosts that were reachable in v, and are not in now.
func fallenSilent(v, now view.View) (names []string) {
	for _, h := range v.Hosts {
		if h.Reachable() && !view.HostOrZero(now, h.Name).Reachable() {
			names = append(names, h.Name)
		}
	}
	return names
}
