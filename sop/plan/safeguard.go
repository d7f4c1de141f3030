package plan

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/plan/show"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Condition checks a View. It returns nil if it holds, or an error that says what is
// missing, worded for a progress line. If the facts are unknown, it does not hold.
type Condition func(v view.View) error

// All holds if every condition in cs holds. It returns the first error.
func All(cs ...Condition) Condition {
	return func(v view.View) error {
		for _, c := range cs {
			if err := c(v); err != nil {
				return err
			}
		}
		return nil
	}
}

// A Safeguard is a preflight check: a named Condition that must hold before a change.
// Safeguards are waived by name, one at a time; no option waives them all.
type Safeguard struct {
	Name  string
	Holds Condition
	// Show is how an administrator checks it by hand. The default is the ByHand of its declaration.
	Show show.Line
	// Risk describes the risk of waiving the safeguard. It is empty if the safeguard cannot be
	// waived.
	Risk string
	// WaitsUpTo is set if the safeguard only needs time. The Runner waits for it up to this
	// timeout before it refuses.
	WaitsUpTo Patience
	// OtherHosts are other hosts that it needs, together with their client connections.
	OtherHosts []string
}

// Check returns a safeguard that needs nothing but its declaration and a condition.
func Check(name string, holds Condition) Safeguard { return Safeguard{Name: name, Holds: holds} }

func (s Safeguard) byHand() show.Line {
	if s.Show.IsEmpty() {
		return safeguard.Named(s.Name).ByHand
	}
	return s.Show
}

// UnwaivedError returns the part of a safeguard's error that is not waived, or nil if all of it is.
// A safeguard is waived by its name, or by its name and each host that it refuses for:
// "references-reachable:10.10.10.9". A waiver for one host does not cover the others, which
// the user has not checked.
func UnwaivedError(s Safeguard, why error, names []string) error {
	if why == nil || s.Risk == "" {
		return why
	}
	if slices.Contains(names, s.Name) {
		return nil
	}
	all := RefusalsIn(why)
	isWaived := func(r *Refusal) bool { return slices.Contains(names, safeguard.OnHost(s.Name, r.Host)) }
	if !slices.ContainsFunc(all, isWaived) {
		return why
	}
	return slices.DeleteFunc(slices.Clone(all), isWaived).OrElse(nil)
}

// AnyOf holds when any of cs holds. Otherwise it returns the error of the last one.
func AnyOf(cs ...Condition) Condition {
	return func(v view.View) error {
		var err error
		for _, c := range cs {
			if err = c(v); err == nil {
				return nil
			}
		}
		return err
	}
}

// Waivable returns a use of a safeguard that may be waived, with its Risk. Not every use may be.
func Waivable(s Safeguard) Safeguard {
	s.Risk = safeguard.Named(s.Name).Risk
	return s
}
