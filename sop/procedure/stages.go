package procedure

import (
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Stage returns a stage, which is listed even if it has no steps.
func Stage(title string, steps ...plan.Step) plan.Stage {
	return plan.Stage{Title: title, Steps: steps}
}

// StageIfAny returns one stage, or none if there are no steps.
func StageIfAny(title string, steps ...plan.Step) []plan.Stage {
	if len(steps) == 0 {
		return nil
	}
	return []plan.Stage{Stage(title, steps...)}
}

// AddStages appends stages to a plan.
func AddStages(pl *plan.Plan, stages ...plan.Stage) { pl.Stages = append(pl.Stages, stages...) }

// AddEndpointStage appends a stage that updates the endpoint lists, with its safeguards and warnings.
func AddEndpointStage(pl *plan.Plan, v view.View, title string, update step.EndpointUpdate) {
	pl.Needs = append(pl.Needs, update.Needs...)
	plan.Warn(pl, v, update.Warnings()...)
	AddStages(pl, Stage(title, update.Steps()...))
}
