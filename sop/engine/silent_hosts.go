package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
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
	return slices.DeleteFunc(names, func(name string) bool { return !now.HostOrZero(name).Reachable() }), err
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
	if pl, err := InitialPlan(r.procedure, v); err != nil || pl.Empty() || pl.Consent == nil {
		return nil
	}
	return silent
}

// answersOrStaysSilent holds once one of some hosts can be read, or all have been silent for long enough.
func (r *run) answersOrStaysSilent(names ...string) plan.Condition {
	return func(v view.View) (why error) {
		limit := r.observer.SilenceLimit()
		for _, name := range names {
			if v.HostOrZero(name).Reachable() {
				return nil
			}
			if silence, wasSilent := r.observer.SilentFor(name); wasSilent && silence < limit {
				why = fmt.Errorf("%s does not answer; its data is given up only after %v of silence", name, limit)
			}
		}
		return why
	}
}

// fallenSilent returns the hosts that were reachable in v, and are not in now.
func fallenSilent(v, now view.View) (names []string) {
	for _, h := range v.Hosts {
		if h.Reachable() && !now.HostOrZero(h.Name).Reachable() {
			names = append(names, h.Name)
		}
	}
	return names
}
