// Package rules has the rules that apply to the plan of every procedure, also to a user's own. Each adds safeguards,
// warnings or steps, by the effects of the plan's actions. plan_rules.go lists them in their order.
//
// A rule is a pure function of a plan and a View. Package engine applies them whenever a run plans.
package rules
