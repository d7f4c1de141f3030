package engine

import (
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlanDigest returns the digest of the plan that a runner is running.
func PlanDigest(r *Runner) string { return r.digest }

// ApplyDataRules applies the rules against data loss to a plan.
func ApplyDataRules(p plan.Plan, v view.View) plan.Plan { return applyDataRules(p, v) }

// EffectsOf returns what a plan does to the copies.
func EffectsOf(p plan.Plan) PlanEffects { return effectsOf(p) }

// SafeguardsFor returns the safeguards that those rules give an action of a plan.
func SafeguardsFor(p plan.Plan, v view.View, a plan.Act) []plan.Safeguard {
	return effectsOf(p).safeguardsFor(v, a)
}
