package reconcile

import (
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Procedure is a call of apply, as the front end sees it.
type Procedure interface {
	plan.Procedure
	// Forecasts returns what the last dry run or run has found before its first change, also if it was refused.
	Forecasts() []Forecast
	// Drifts returns what it has found besides, and leaves as it is.
	Drifts() []Drift
}

// A Forecast is a change with the dry run of its command.
type Forecast struct {
	Change
	IsDone bool // by the unfinished run that this one continues
	// IsPlanned is false if the command cannot be planned before its turn, or if the run was refused first.
	IsPlanned bool
	Plan      plan.Plan
	View      view.View // that the plan was made from
}
