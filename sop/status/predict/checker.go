package predict

import (
	"errors"
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/rules"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A checker checks safeguards on one View.
type checker struct {
	view    view.View
	waived  []string // as with -waive
	assumed []string // the names of the safeguards that are taken to hold
}

// procedure checks the safeguards of a plan, and those of its first change.
func (c checker) procedure(p plan.Procedure) *plan.Refusal {
	planned, err := rules.InitialPlan(p, c.view)
	if r, refused := errors.AsType[*plan.Refusal](err); refused && !slices.Contains(c.assumed, r.Safeguard) {
		return r
	}
	if planned.Empty() {
		return c.safeguards(planned.Reached...)
	}
	for _, s := range planned.Steps() {
		if s.Act != nil && s.Until(c.view) != nil {
			return c.safeguards(slices.Concat(planned.Needs, s.Needs)...)
		}
	}
	return c.safeguards(planned.Needs...)
}

// safeguards returns the refusal of the first safeguard that is sure to refuse.
func (c checker) safeguards(needs ...plan.Safeguard) *plan.Refusal {
	for _, s := range needs {
		if slices.Contains(c.assumed, s.Name) {
			continue
		}
		if why := plan.UnwaivedError(s, s.Holds(c.view), c.waived); why != nil && c.isCertain(s, why) {
			r, _ := errors.AsType[*plan.Refusal](plan.AsRefusal(c.view, s, why))
			return r
		}
	}
	return nil
}

// isCertain reports whether a run would be refused for the error of a safeguard, even after it has waited.
func (c checker) isCertain(s plan.Safeguard, why error) bool {
	isExamined := c.view.Examined // status has waited for an election, and has observed twice
	r, isRefusal := errors.AsType[*plan.Refusal](why)
	switch {
	case isExamined && s.WaitsUpTo == plan.Electing && c.outlastsElection(s, r):
		return true
	case !isRefusal || c.isAboutUnobservedHost(s, r):
		return false
	case isExamined && s.Name == safeguard.SameList:
		return true
	}
	return s.WaitsUpTo == plan.Brief || plan.IsCertainRefusal(why)
}

// outlastsElection reports whether a failure is more than an election in progress. The refusal may be nil.
func (c checker) outlastsElection(s plan.Safeguard, r *plan.Refusal) bool {
	if r != nil && r.Host != "" {
		return true
	}
	_, hasLeader := c.view.Leader()
	return !hasLeader && (c.view.Linear || s.Name == safeguard.Quorum)
}

// isAboutUnobservedHost reports whether a host counts as unreachable only because nobody has tried it.
func (c checker) isAboutUnobservedHost(s plan.Safeguard, r *plan.Refusal) bool {
	_, isObserved := c.view.Host(r.Host)
	needsHost := s.Name == safeguard.Reachable || s.Name == safeguard.ReferencesReachable
	return needsHost && r.Host != "" && !isObserved
}
