package engine

import (
	"context"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
)

// checkBusyPatronis checks one action, immediately before it.
func (r *run) checkBusyPatronis(ctx context.Context, a plan.Act) error {
	_, err := r.safeguards().check(ctx, []plan.Safeguard{rules.StopDestroysNothing(a)}, r.view, plan.HostOfAct(a))
	return err
}

func (w waiter) newCertRule(purpose plan.CertPurpose, planned []plan.Act) *perform.CertRule {
	return &perform.CertRule{Site: w.observer, Purpose: purpose, Waived: w.Waive, Planned: planned, Unsent: map[string][]byte{}}
}

// certRule returns the rule for the next action or batch of the run.
func (r *run) certRule() *perform.CertRule {
	if r.isRollback() {
		return r.newCertRule(plan.RestoresCerts, r.undo)
	}
	return r.newCertRule(plan.TraitsOf(r.procedure).CertPurpose, r.acts)
}

// checkDataRules checks the rules immediately before an action.
func (r *run) checkDataRules(ctx context.Context, a plan.Act) error {
	v := r.view
	var e rules.PlanEffects // a rollback has none of the plan's consents and exemptions
	if !r.isRollback() {
		e = r.effects
	}
	e.Removed = nil // a member that is still listed now counts
	if e.RisksQuorum(v, a) {
		// A member that has just restarted needs a moment to connect. The guard reports the rest.
		_ = r.retry(ctx, func() (final bool, err error) {
			v = probeLinks(ctx, r.observer, v)
			return false, e.QuorumStaysConnected(a).Holds(v)
		}, r.reportRetry)
	}
	_, err := r.safeguards().check(ctx, e.SafeguardsFor(v, a), v, plan.HostOfAct(a))
	return err
}

// checkDependentUnits checks one action, immediately before it.
func (r *run) checkDependentUnits(ctx context.Context, a plan.Act) error {
	needs := []plan.Safeguard{rules.DependentsSurvive(r.plan, a)}
	_, err := r.safeguards().check(ctx, needs, r.view, plan.HostOfAct(a))
	return err
}
