package postgres

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// Evidence is what was observed of a cluster during one period.
type Evidence struct {
	Instances []string
	// Began and Ended delimit the observation by the observer's clock. From and To delimit the
	// monitoring of the VIP by the machines' clock.
	Began, Ended  time.Time
	From, To      time.Time
	Before, After Topology
	States        []State   // sorted by time
	Holdings      []Holding // sorted by start time
	// Blind lists the reasons why the monitoring of a machine's addresses is incomplete.
	Blind []string
	// Writes are the load's inserts. Rows are the IDs of the rows found at the end, by
	// instance. The watch does not set either field; its caller must.
	Writes []Write
	Rows   map[string][]int64
	NoVIP  bool // the cluster has no virtual IP
}

// Checkers returns the checkers for this evidence, which read nothing else. They are named
// no-acked-row-lost, same-primary and, if there is a VIP, one-vip-holder and vip-on-primary.
func (e Evidence) Checkers() []check.Checker {
	named := func(name string, judge func() error) check.Checker {
		return check.Checker{Name: name, Check: func(context.Context, check.Evidence) error { return judge() }}
	}
	all := []check.Checker{named("no-acked-row-lost", e.noRowLost), named("same-primary", e.samePrimary)}
	if e.NoVIP {
		return all
	}
	return append(all, named("one-vip-holder", e.oneHolder), named("vip-on-primary", e.vipOnPrimary))
}

// Acked returns the number of acknowledged inserts.
func (e Evidence) Acked() int {
	n := 0
	for _, w := range e.Writes {
		if w.Outcome == workload.OK {
			n++
		}
	}
	return n
}

// Lost returns the acknowledged inserts whose rows are missing on an instance.
func (e Evidence) Lost(instance string) []Write {
	there := map[int64]bool{}
	for _, id := range e.Rows[instance] {
		there[id] = true
	}
	var lost []Write
	for _, w := range e.Writes {
		if w.Outcome == workload.OK && !there[w.ID] {
			lost = append(lost, w)
		}
	}
	return lost
}

// noRowLost checks that every acknowledged insert is on the primary and on all replicas, and
// that there is no row that was never sent or was refused.
func (e Evidence) noRowLost() error {
	if e.Acked() == 0 {
		return check.Undecidedf("no row was acknowledged")
	}
	if e.After.Leader == "" {
		return check.Undecidedf("the primary is unknown at the end")
	}
	sent := map[int64]workload.Outcome{}
	for _, w := range e.Writes {
		sent[w.ID] = w.Outcome
	}
	for _, name := range e.Instances {
		rows, ok := e.Rows[name]
		if !ok {
			return check.Undecidedf("the rows of %s were not read", name)
		}
		if lost := e.Lost(name); len(lost) > 0 {
			first := lost[0]
			return check.Violationf("%d acknowledged rows are missing on %s, the first is %d, which %s acknowledged at %s",
				len(lost), name, first.ID, first.Instance, clock(first.Return))
		}
		for _, id := range rows {
			switch outcome, ok := sent[id]; {
			case !ok:
				return check.Violationf("%s has row %d, which no client sent", name, id)
			case outcome == workload.Fail:
				return check.Undecidedf("%s has row %d, which the load recorded as refused: the load's own record is wrong", name, id)
			}
		}
	}
	return nil
}

// samePrimary checks that Patroni's leader and timeline are unchanged, and that the leader was
// the primary throughout.
func (e Evidence) samePrimary() error {
	before, after := e.Before, e.After
	switch {
	case before.Leader == "" || after.Leader == "" || before.Timeline == 0 || after.Timeline == 0:
		return check.Undecidedf("Patroni did not report leader and timeline at both the start and the end: %q on %d, then %q on %d",
			before.Leader, before.Timeline, after.Leader, after.Timeline)
	case before.Leader != after.Leader:
		return check.Violationf("Patroni's leader was %s and is %s", before.Leader, after.Leader)
	case before.Timeline != after.Timeline:
		return check.Violationf("the timeline was %d and is %d", before.Timeline, after.Timeline)
	case before.Promotions != after.Promotions:
		return check.Violationf("there were %d promotions", after.Promotions-before.Promotions)
	}
	started, asked := "", 0
	for _, s := range e.States {
		if s.Problem != "" {
			continue
		}
		if s.Instance != before.Leader {
			if s.Role == "primary" || s.Role == "master" {
				return check.Violationf("%s was a %s as well at %s", s.Instance, s.Role, clock(s.At))
			}
			continue
		}
		asked++
		switch {
		case s.Role != "primary" && s.Role != "master" || s.State != "running":
			return check.Violationf("%s was %s and %s at %s", s.Instance, s.Role, s.State, clock(s.At))
		case s.Timeline != 0 && s.Timeline != before.Timeline:
			return check.Violationf("%s was on timeline %d at %s", s.Instance, s.Timeline, clock(s.At))
		case started != "" && s.Started != started:
			return check.Violationf("the primary %s was restarted at %s", s.Instance, s.Started)
		}
		started = s.Started
	}
	if asked == 0 {
		return check.Undecidedf("%s never reported its state", before.Leader)
	}
	for _, w := range e.Writes {
		if w.Outcome == workload.OK && w.Instance != before.Leader {
			return check.Violationf("row %d was accepted by %s at %s", w.ID, w.Instance, clock(w.Return))
		}
	}
	return nil
}

// An Overlap is a period during which two machines held the VIP.
type Overlap struct {
	Instances [2]string
	From, To  time.Time
}

// Overlaps returns the periods during which more than one machine held the VIP.
func (e Evidence) Overlaps() []Overlap {
	var all []Overlap
	for i, a := range e.Holdings {
		for _, b := range e.Holdings[i+1:] {
			if a.Instance == b.Instance {
				continue
			}
			from, to := a.From, a.To
			if b.From.After(from) {
				from = b.From
			}
			if b.To.Before(to) {
				to = b.To
			}
			if from.Before(to) {
				all = append(all, Overlap{[2]string{a.Instance, b.Instance}, from, to})
			}
		}
	}
	return all
}

func (e Evidence) oneHolder() error {
	if all := e.Overlaps(); len(all) > 0 {
		o := all[0]
		return check.Violationf("the VIP was on %s and %s at once from %s, for %s", o.Instances[0], o.Instances[1], clock(o.From), o.To.Sub(o.From).Round(time.Microsecond))
	}
	return e.whole()
}

// whole returns ErrUnknown if the VIP was not monitored for the whole period.
func (e Evidence) whole() error {
	switch {
	case len(e.Blind) > 0:
		return check.Undecidedf("the VIP was not monitored the whole time: %s", e.Blind[0])
	case e.From.IsZero() || !e.From.Before(e.To):
		return check.Undecidedf("the VIP was not monitored")
	}
	return nil
}

func (e Evidence) vipOnPrimary() error {
	if err := e.whole(); err != nil {
		return err
	}
	var now []string
	for _, h := range e.Holdings {
		if !h.To.Before(e.To) {
			now = append(now, h.Instance)
		}
	}
	if !slices.Equal(now, []string{e.After.Leader}) {
		return check.Violationf("in the end the VIP is on %v, and the primary is %q", now, e.After.Leader)
	}
	return nil
}

// A Span is a period of time, by the machines' clock.
type Span struct{ From, To time.Time }

// Length returns the span's duration.
func (s Span) Length() time.Duration { return s.To.Sub(s.From) }

// Gone returns the periods during which no machine held the VIP, in order.
func (e Evidence) Gone() []Span {
	if e.NoVIP {
		return nil
	}
	var all []Span
	at := e.From
	for _, h := range e.Holdings { // sorted by start time
		if h.From.After(at) {
			all = append(all, Span{at, h.From})
		}
		if h.To.After(at) {
			at = h.To
		}
	}
	if at.Before(e.To) {
		all = append(all, Span{at, e.To})
	}
	return all
}

// WriteGap returns the longest time without an acknowledged insert of any client between from
// and to, and when that gap began. The two bounds also delimit gaps. acked is the number of
// inserts that were acknowledged in the period.
func (e Evidence) WriteGap(from, to time.Time) (gap time.Duration, at time.Time, acked int) {
	last := from
	at = from
	for _, w := range e.Writes { // sorted by return time
		if w.Outcome != workload.OK || w.Return.Before(from) || w.Return.After(to) {
			continue
		}
		acked++
		if d := w.Return.Sub(last); d > gap {
			gap, at = d, last
		}
		last = w.Return
	}
	if d := to.Sub(last); d > gap {
		gap, at = d, last
	}
	return gap, at, acked
}

func clock(t time.Time) string { return t.UTC().Format("15:04:05.000Z") }
