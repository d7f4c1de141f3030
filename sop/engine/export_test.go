package engine

import (
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlanDigest returns the digest of the plan that a runner is running.
func PlanDigest(r *Runner) string { return r.digest }

// ApplyDataRules applies the rules against data loss to a plan.
func ApplyDataRules(p plan.Plan, v view.View) plan.Plan { return rules.ApplyDataRules(p, v) }

// EffectsOf returns what a plan does to the copies.
func EffectsOf(p plan.Plan) rules.PlanEffects { return rules.EffectsOf(p) }

// SafeguardsFor returns the safeguards that those rules give an action of a plan.
func SafeguardsFor(p plan.Plan, v view.View, a plan.Act) []plan.Safeguard {
	return rules.EffectsOf(p).SafeguardsFor(v, a)
}
