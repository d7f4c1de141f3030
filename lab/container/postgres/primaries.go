package postgres

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Term is a period in which one instance was the primary, without a restart. It lasts from
// the first to the last observation of that, so it is up to a second short at each end.
type Term struct {
	Instance string
	Timeline int
	Span
}

// Terms returns the terms of all instances, sorted by their start. A Patroni that does not
// answer does not end a term, because the same postmaster on the same timeline proves it later.
func (e Evidence) Terms() []Term {
	known := func(t Topology, at time.Time) []State {
		if t.Leader == "" {
			return nil
		}
		return []State{{Asked: at, At: at, Instance: t.Leader, Role: "primary", State: "running", Timeline: t.Timeline}}
	}
	type current struct {
		index   int
		started string
	}
	var terms []Term
	open := map[string]current{}
	for _, s := range slices.Concat(known(e.Before, e.Began), e.States, known(e.After, e.Ended)) {
		c, isOpen := open[s.Instance]
		switch {
		case s.Problem != "" || s.State == "unknown":
		case s.Role != "primary" || s.State != "running":
			delete(open, s.Instance)
		case isOpen && agree(c.started, s.Started) && agree(terms[c.index].Timeline, s.Timeline):
			t := &terms[c.index]
			if t.Timeline = cmp.Or(t.Timeline, s.Timeline); s.Asked.After(t.To) {
				t.To = s.Asked
			}
			open[s.Instance] = current{c.index, cmp.Or(c.started, s.Started)}
		default:
			open[s.Instance] = current{len(terms), s.Started}
			terms = append(terms, Term{s.Instance, s.Timeline, Span{s.At, s.At}})
		}
	}
	return terms
}

// agree reports whether two values are equal, or one of them is not known.
func agree[T comparable](a, b T) bool {
	var unknown T
	return a == b || a == unknown || b == unknown
}

// A Change is the end of a term before the end of the watch.
type Change struct {
	Old, New string // the primaries; New is empty if none followed
	// Span is the time without a primary. It lasts until the end of the watch if none followed.
	Span
}

// Failover reports whether another instance became the primary. Otherwise the change is a
// demotion: the primary became read-only or was restarted, and no other took over.
func (c Change) Failover() bool { return c.New != "" && c.New != c.Old }

// Changes returns the failovers and the demotions, in order.
func (e Evidence) Changes() []Change {
	var all []Change
	terms := e.Terms()
	for i, t := range terms {
		switch {
		case i+1 < len(terms):
			all = append(all, Change{t.Instance, terms[i+1].Instance, Span{t.To, terms[i+1].From}})
		case e.demotedAfter(t):
			all = append(all, Change{Old: t.Instance, Span: Span{t.To, e.Ended}})
		}
	}
	return all
}

// demotedAfter reports whether an instance said after a term that it is not a running primary.
func (e Evidence) demotedAfter(t Term) bool {
	return slices.ContainsFunc(e.States, func(s State) bool {
		return s.Instance == t.Instance && s.At.After(t.To) && s.Problem == "" && s.State != "unknown" && (s.Role != "primary" || s.State != "running")
	})
}

// OnePrimary returns the checker one-primary: during an instance's term, no other instance is
// the primary or accepts a row.
func (e Evidence) OnePrimary() check.Checker {
	return check.Checker{Name: "one-primary", Check: func(context.Context, check.Evidence) error {
		terms := e.Terms()
		if len(terms) == 0 {
			return check.Undecidedf("no instance reported that it is the primary")
		}
		for i, t := range terms {
			for _, next := range terms[i+1:] {
				if next.Instance != t.Instance && next.From.Before(t.To) {
					return check.Violationf("split brain: %s and %s were both the primary at %s", t.Instance, next.Instance, clock(next.From))
				}
			}
			for _, w := range e.Writes {
				if w.Outcome == workload.OK && w.Instance != t.Instance && w.Call.After(t.From) && w.Return.Before(t.To) {
					return check.Violationf("split brain: %s accepted row %d at %s, while %s was the primary", w.Instance, w.ID, clock(w.Return), t.Instance)
				}
			}
		}
		return nil
	}}
}

// Pauses returns the periods without an acknowledged insert that are longer than least.
func (e Evidence) Pauses(least time.Duration) []Span {
	var all []Span
	last := e.Began
	until := func(t time.Time) {
		if t.Sub(last) > least {
			all = append(all, Span{last, t})
		}
		last = t
	}
	for _, w := range e.Writes { // sorted by return time
		if w.Outcome == workload.OK && w.Return.After(e.Began) && w.Return.Before(e.Ended) {
			until(w.Return)
		}
	}
	until(e.Ended)
	return all
}
