package procedure

import (
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// stage returns a stage, which is listed even if it has no steps.
func stage(title string, steps ...plan.Step) plan.Stage {
	return plan.Stage{Title: title, Steps: steps}
}

// stageIfAny returns one stage, or none if there are no steps.
func stageIfAny(title string, steps ...plan.Step) []plan.Stage {
	if len(steps) == 0 {
		return nil
	}
	return []plan.Stage{stage(title, steps...)}
}

// addStages appends stages to a plan.
func addStages(pl *plan.Plan, stages ...plan.Stage) { pl.Stages = append(pl.Stages, stages...) }

// addEndpointStage appends a stage that updates the endpoint lists, with its safeguards and warnings.
func addEndpointStage(pl *plan.Plan, v view.View, title string, update step.EndpointUpdate) {
	pl.Needs = append(pl.Needs, update.Needs...)
	plan.Warn(pl, v, update.Warnings()...)
	addStages(pl, stage(title, update.Steps()...))
}
