package engine

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Observations wait only once for a silent host; see observe/silence.go. A decision that gives up data because of
// that silence waits for Observer.SilenceLimit.

// awaitHostsAtRisk waits for the silent hosts whose data the plan for v would give up, except some. It returns
// those that have answered.
func (po *planObserver) awaitHostsAtRisk(ctx context.Context, v view.View, except []string, forReal bool) ([]string, error) {
	names := slices.DeleteFunc(po.hostsAtRisk(v), func(name string) bool { return slices.Contains(except, name) })
	if len(names) == 0 {
		return nil, nil
	}
	w := po.waiter
	if !forReal {
		w.Runner = po.withoutJournal()
	}
	scope := po.scope(po.subjects(), fact.OtherHosts(names...), fact.MembersAsBefore)
	rec := journal.Record{Title: "wait for silent hosts"}
	now, err := w.waitUntil(ctx, rec, po.answersOrStaysSilent(names...), 2*po.observer.SilenceLimit(), scope, v)
	return slices.DeleteFunc(names, func(name string) bool { return !now.HostOrZero(name).Reachable() }), err
}

// hostsAtRisk returns every silent host if the plan loses something that the user has to confirm.
func (po *planObserver) hostsAtRisk(v view.View) []string {
	var silent []string
	for _, h := range v.Hosts {
		if _, wasSilent := po.observer.SilentFor(h.Name); wasSilent && !h.Reachable() {
			silent = append(silent, h.Name)
		}
	}
	if len(silent) == 0 {
		return nil
	}
	if pl, err := rules.InitialPlan(po.procedure, v); err != nil || pl.Empty() || pl.Consent == nil {
		return nil
	}
	return silent
}

// answersOrStaysSilent holds once one of some hosts can be read, or all have been silent for long enough.
func (po *planObserver) answersOrStaysSilent(names ...string) plan.Condition {
	return func(v view.View) (why error) {
		limit := po.observer.SilenceLimit()
		for _, name := range names {
			if v.HostOrZero(name).Reachable() {
				return nil
			}
			if silence, wasSilent := po.observer.SilentFor(name); wasSilent && silence < limit {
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
