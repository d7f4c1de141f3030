package guard_test

import (
	"errors"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

const passes = ""

// allHold checks the safeguards that a function returns for a View.
func allHold(safeguards func(view.View) []plan.Safeguard) plan.Condition {
	return func(v view.View) error {
		for _, s := range safeguards(v) {
			if err := s.Holds(v); err != nil {
				return err
			}
		}
		return nil
	}
}

// hintOf turns the refusal of a safeguard into an error that has only its hint.
func hintOf(s plan.Safeguard) plan.Condition {
	return func(v view.View) error {
		if refusals := plan.RefusalsIn(s.Holds(v)); len(refusals) > 0 {
			return errors.New(refusals[0].Hint.String())
		}
		return nil
	}
}

// planOf returns a plan whose steps are all still to be taken, unless they have an Until of their own.
func planOf(steps ...plan.Step) plan.Plan {
	for i, s := range steps {
		if s.Until == nil {
			steps[i].Until = func(view.View) error { return errors.New("not done") }
		}
	}
	return plan.Plan{Stages: []plan.Stage{{Steps: steps}}}
}

func isDone(view.View) error { return nil }

func stepOn(name string, a host.Act) plan.Step {
	return plan.Step{Host: name, Act: plan.On{Host: name, Act: a}}
}
