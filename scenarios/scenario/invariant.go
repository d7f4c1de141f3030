package scenario

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// An Invariant is a condition that is checked while the procedure is paused at a
// step, because a violation would not show at the end.
type Invariant struct {
	Name string
	At   moment.At // checked each time this moment is reached
	// Always means that the invariant is also checked while a fault is active. It is for
	// conditions that etcdrill must detect by itself.
	Always bool
	Check  func(ctx context.Context, ev *judge.Evidence, m moment.Moment, subject string) error

	also []plan.StepID // more steps at which it is checked, in the state of At
}

// MomentsOf returns all moments at which the invariant is checked.
func MomentsOf(w Invariant) []moment.At {
	all := []moment.At{w.At}
	for _, id := range w.also {
		all = append(all, moment.At{Step: string(id), State: w.At.State})
	}
	return all
}
