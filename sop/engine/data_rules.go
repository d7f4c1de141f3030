package engine

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlanEffects is what a whole plan does to the copies.
type PlanEffects struct {
	createsCluster, backsUp, confirmed, noCluster bool
	started, stopped, promoted, removed           []string // hosts
	clearance                                     plan.Clearance
}

// replacesCluster reports whether the plan gives up the serving cluster, so that its quorum does not matter.
func (e PlanEffects) replacesCluster() bool {
	takesClusterDown := e.confirmed && e.noCluster
	return e.createsCluster || takesClusterDown
}

func effectsOf(p plan.Plan) PlanEffects {
	e := PlanEffects{confirmed: p.Consent != nil, noCluster: p.NoCluster, clearance: *plan.ClearanceOf(&p)}
	for _, s := range p.Steps() {
		switch t := plan.TraitsOfAction(s.Act); {
		case t.CreatesCluster:
			e.createsCluster = true
		case t.Kind == plan.ActSaveSnapshot:
			e.backsUp = true
		case t.StartsEtcd:
			e.started = append(e.started, t.Host)
		case t.Kind == plan.ActStopEtcd:
			e.stopped = append(e.stopped, t.Host)
		case t.Kind == plan.ActPromote:
			e.promoted = append(e.promoted, t.Host)
		case t.Kind == plan.ActRemoveMember:
			e.removed = append(e.removed, t.Host)
		}
	}
	return e
}

// applyDataRules applies the rules to a plan.
func applyDataRules(p plan.Plan, v view.View) plan.Plan {
	open := p.PendingSteps(v)
	if len(open) == 0 {
		return p
	}
	*plan.ClearanceOf(&p) = clearanceFor(p, v, open)
	e := effectsOf(p)
	p.Needs = slices.Concat(p.Needs, e.failingSafeguards(v, open), dataInUse(v, open))
	p = e.withDataWarnings(p, v, open)
	if plan.RuleApplies(plan.RuleKeepCopies, v) {
		p.Consent = e.extendConsent(v, p.Consent, open)
	}
	return p
}

// failingSafeguards returns the safeguards of some steps' actions that do not hold now.
func (e PlanEffects) failingSafeguards(v view.View, open []plan.Step) (failing []plan.Safeguard) {
	reconfigured := map[string]bool{} // where these hosts look for their data is checked at the start itself
	for _, s := range open {
		name := plan.HostOfAct(s.Act)
		if s.ID == plan.StepWriteConfig && UnusedWALDir(v, view.MemberStateOn(v, name)) != "" {
			reconfigured[name] = true
		}
		for _, need := range e.safeguardsFor(v, s.Act) {
			isCheckedLater := reconfigured[name] && need.Name == safeguard.MemberData
			if !isCheckedLater && need.Holds(v) != nil {
				failing = append(failing, need)
			}
		}
	}
	return failing
}

// checkDataRules checks the rules immediately before an action.
func (r *run) checkDataRules(ctx context.Context, a plan.Act) error {
	v := r.view
	var e PlanEffects // a rollback has none of the plan's consents and exemptions
	if !r.isRollback() {
		e = r.effects
	}
	e.removed = nil // a member that is still listed now counts
	if e.risksQuorum(v, a) {
		// A member that has just restarted needs a moment to connect. The guard reports the rest.
		_ = r.retry(ctx, func() (final bool, err error) {
			v = probeLinks(ctx, r.observer, v)
			return false, e.quorumStaysConnected(a).Holds(v)
		}, r.reportRetry)
	}
	_, err := r.safeguards().check(ctx, e.safeguardsFor(v, a), v, plan.HostOfAct(a))
	return err
}

// safeguardsFor returns the safeguards of one action.
func (e PlanEffects) safeguardsFor(v view.View, a plan.Act) (needs []plan.Safeguard) {
	t := plan.TraitsOfAction(a)
	if endsEtcd(v, a) && !e.clearance.Covers(t.Host) {
		needs = append(needs, noUnknownEtcd(t.Host))
	}
	if plan.IsEtcdUnit(v, a) && plan.RuleApplies(plan.RuleKeepCopies, v) {
		needs = append(needs, e.copySafeguards(t)...)
	}
	if plan.StopsOrRestartsEtcd(v, a) && !slices.Contains(e.removed, t.Host) { // a removed member exits by itself
		needs = append(needs, guard.RunsInUnit(t.Host))
	}
	if e.leadsToNewCluster(t) && plan.RuleApplies(plan.RuleOneCluster, v) {
		needs = append(needs, NoSecondCluster())
	}
	if e.risksQuorum(v, a) {
		needs = append(needs, e.quorumStaysConnected(a))
	}
	if t.IsDataSource && plan.RuleApplies(plan.RuleAgreedSource, v) {
		needs = append(needs, e.sourceAgrees(a))
	}
	return needs
}

// copySafeguards returns the safeguards that keep a start or a stop of etcd from losing a copy.
func (e PlanEffects) copySafeguards(t plan.ActionTraits) []plan.Safeguard {
	isNewMember := e.createsCluster || slices.Contains(e.promoted, t.Host)
	switch {
	case t.StartsEtcd && !isNewMember:
		return []plan.Safeguard{startsWithItsData(t.Host), e.notOverwritten(t.Host)}
	case t.Kind == plan.ActStopEtcd && !e.confirmed:
		return []plan.Safeguard{e.survivesStop(t.Host)}
	}
	return nil
}

// leadsToNewCluster reports whether an action prepares a new cluster, or forgets a host so that one can be built.
func (e PlanEffects) leadsToNewCluster(t plan.ActionTraits) bool {
	forgetsHost := t.Kind == plan.ActRemoveFromInventory && e.noCluster
	return t.CreatesCluster || forgetsHost
}

// risksQuorum reports whether an action takes a working voter from a cluster that has to go on serving.
func (e PlanEffects) risksQuorum(v view.View, a plan.Act) bool {
	t := plan.TraitsOfAction(a)
	stopsRemovedMember := t.Kind == plan.ActStopEtcd && slices.Contains(e.removed, t.Host)
	if e.replacesCluster() || stopsRemovedMember {
		return false
	}
	return affectedVoter(v, a) != ""
}
