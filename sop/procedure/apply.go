package procedure

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Apply is a call of the target apply. It has no plan of its own: package reconcile chooses its commands, and
// package runbook runs them.
type Apply struct {
	MayCreate bool
	Resume    string
	Began     time.Time
	Soak      time.Duration
}

// String implements Procedure.
func (Apply) String() string { return "apply" }

// Plan implements Procedure.
func (Apply) Plan(view.View) (plan.Plan, error) {
	return plan.Plan{}, fmt.Errorf("%w: apply needs a review of its own, so it cannot be a step of another command", plan.ErrUsage)
}
