package search

import "slices"

// A Status is how a trial ended.
type Status string

// The statuses.
const (
	NotTried     Status = "not tried"
	Passed       Status = "pass"
	Stopped      Status = "stopped" // the command stopped without harm, and a second run finished
	Warning      Status = "warning"
	Violation    Status = "violation"
	Inconclusive Status = "inconclusive"
	// Unconfirmed is a violation that did not occur again when its trial ran alone, or that could
	// not run again within the budget. The other labs may have caused it, or it may be rare.
	Unconfirmed Status = "unconfirmed"
)

// An Outcome is the result of one run of a trial.
type Outcome struct {
	Trial  Trial
	Status Status
	Cause  string // of a violation or a warning; the same for all runs that fail in the same way
	Reason string
	Report string // path of the run's report, if there is one
}

// A Result has one outcome for each trial, in the order of the plan.
type Result struct {
	Outcomes []Outcome
	// Findings has one violation for each cause: that of the smallest trial that failed when it
	// ran alone.
	Findings []Outcome
	// CutShort counts the trials that were running when the budget ended. They are NotTried.
	CutShort int
}

// Count returns the number of outcomes with one of the statuses.
func (r Result) Count(statuses ...Status) (n int) {
	for _, o := range r.Outcomes {
		if slices.Contains(statuses, o.Status) {
			n++
		}
	}
	return n
}

// Causes groups the outcomes that have a status by their cause.
func (r Result) Causes(status Status) map[string][]Outcome {
	groups := map[string][]Outcome{}
	for _, o := range r.Outcomes {
		if o.Status == status {
			groups[o.Cause] = append(groups[o.Cause], o)
		}
	}
	return groups
}

// Untried returns the names of the planned faults for which no trial has a result, in the order
// of the plan. name gives the name of a fault, such as its kind.
func (r Result) Untried(name func(Fault) string) (names []string) {
	listed := map[string]bool{}
	for _, o := range r.Outcomes {
		for _, f := range o.Trial {
			if o.Status != NotTried && o.Status != Inconclusive {
				listed[name(f)] = true
			}
		}
	}
	for _, o := range r.Outcomes {
		for _, f := range o.Trial {
			if !listed[name(f)] {
				names = append(names, name(f))
				listed[name(f)] = true
			}
		}
	}
	return names
}
