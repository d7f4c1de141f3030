package rules

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlanEffects is what a whole plan does to the copies.
type PlanEffects struct {
	CreatesCluster, backsUp, confirmed, NoCluster bool
	Started, stopped, promoted, Removed           []string // hosts
	clearance                                     plan.Clearance
}

// ReplacesCluster reports whether the plan gives up the serving cluster, so that its quorum does not matter.
func (e PlanEffects) ReplacesCluster() bool {
	takesClusterDown := e.confirmed && e.NoCluster
	return e.CreatesCluster || takesClusterDown
}

// EffectsOf returns what a plan does to the copies of the data.
func EffectsOf(p plan.Plan) PlanEffects {
	e := PlanEffects{confirmed: p.Consent != nil, NoCluster: p.NoCluster, clearance: *plan.ClearanceOf(&p)}
	for _, s := range p.Steps() {
		switch t := plan.TraitsOfAction(s.Act); {
		case t.CreatesCluster:
			e.CreatesCluster = true
		case t.Kind == plan.ActSaveSnapshot:
			e.backsUp = true
		case t.StartsEtcd:
			e.Started = append(e.Started, t.Host)
		case t.Kind == plan.ActStopEtcd:
			e.stopped = append(e.stopped, t.Host)
		case t.Kind == plan.ActPromote:
			e.promoted = append(e.promoted, t.Host)
		case t.Kind == plan.ActRemoveMember:
			e.Removed = append(e.Removed, t.Host)
		}
	}
	return e
}

// ApplyDataRules applies the rules to a plan.
func ApplyDataRules(p plan.Plan, v view.View) plan.Plan {
	open := p.PendingSteps(v)
	if len(open) == 0 {
		return p
	}
	*plan.ClearanceOf(&p) = clearanceFor(p, v, open)
	e := EffectsOf(p)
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
		for _, need := range e.SafeguardsFor(v, s.Act) {
			isCheckedLater := reconfigured[name] && need.Name == safeguard.MemberData
			if !isCheckedLater && need.Holds(v) != nil {
				failing = append(failing, need)
			}
		}
	}
	return failing
}

// SafeguardsFor returns the safeguards of one action.
func (e PlanEffects) SafeguardsFor(v view.View, a plan.Act) (needs []plan.Safeguard) {
	t := plan.TraitsOfAction(a)
	if endsEtcd(v, a) && !e.clearance.Covers(t.Host) {
		needs = append(needs, noUnknownEtcd(t.Host))
	}
	if plan.IsEtcdUnit(v, a) && plan.RuleApplies(plan.RuleKeepCopies, v) {
		needs = append(needs, e.copySafeguards(t)...)
	}
	if plan.StopsOrRestartsEtcd(v, a) && !slices.Contains(e.Removed, t.Host) { // a removed member exits by itself
		needs = append(needs, guard.RunsInUnit(t.Host))
	}
	if e.leadsToNewCluster(t) && plan.RuleApplies(plan.RuleOneCluster, v) {
		needs = append(needs, NoSecondCluster())
	}
	if e.RisksQuorum(v, a) {
		needs = append(needs, e.QuorumStaysConnected(a))
	}
	if t.IsDataSource && plan.RuleApplies(plan.RuleAgreedSource, v) {
		needs = append(needs, e.sourceAgrees(a))
	}
	return needs
}

// copySafeguards returns the safeguards that keep a start or a stop of etcd from losing a copy.
func (e PlanEffects) copySafeguards(t plan.ActionTraits) []plan.Safeguard {
	isNewMember := e.CreatesCluster || slices.Contains(e.promoted, t.Host)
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
	forgetsHost := t.Kind == plan.ActRemoveFromInventory && e.NoCluster
	return t.CreatesCluster || forgetsHost
}

// RisksQuorum reports whether an action takes a working voter from a cluster that has to go on serving.
func (e PlanEffects) RisksQuorum(v view.View, a plan.Act) bool {
	t := plan.TraitsOfAction(a)
	stopsRemovedMember := t.Kind == plan.ActStopEtcd && slices.Contains(e.Removed, t.Host)
	if e.ReplacesCluster() || stopsRemovedMember {
		return false
	}
	return AffectedVoter(v, a) != ""
}
