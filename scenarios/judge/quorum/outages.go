package quorum

import (
	"slices"
	"time"
)

// An Outage is a period without a quorum.
type Outage struct {
	Span
	Cause  string
	Excuse Excuse // empty if the command is responsible
}

// An Excuse says why the command is not responsible for an outage.
type Excuse string

// The excuses.
const (
	FaultsAlone  Excuse = "the faults alone caused it"
	LateFault    Excuse = "the fault began after the last chance to check"
	PlannedWork  Excuse = "the fault began while a member was down for planned work"
	FewVoters    Excuse = "it is unavoidable with fewer than three voters"
	WholeCluster Excuse = "it is unavoidable when a cluster is created, stopped, destroyed or restored"
	Disaster     Excuse = "it is the disaster that the script recovers from"
	// Starved leaves open who is responsible.
	Starved Excuse = "the lab was starved of CPU, which may have kept the members from electing a leader"
)

const (
	// shortest is the shortest outage between two successful requests. The times of stops
	// and faults are less exact than that.
	shortest = time.Second
	// longElection is a time without service that no election explains.
	longElection = 10 * time.Second
)

// Outages returns the periods without a quorum, in order.
func (t Timeline) Outages() (all []Outage) {
	lost := slices.DeleteFunc(t.states(), func(s state) bool { return !s.lost(anyCause) })
	for _, gap := range t.gaps() {
		var within []state
		for _, s := range lost {
			if s.To.After(gap.From) && (gap.To.IsZero() || s.From.Before(gap.To)) {
				within = append(within, s)
			}
		}
		switch {
		case len(within) == 0:
			all = append(all, t.leaderless(gap)...)
		case gap.From.IsZero() || gap.To.IsZero(): // no clients ran, so only the members tell when it ended
			for _, run := range consecutive(within) {
				span := Span{later(run[0].From, gap.From), run[len(run)-1].To}
				// A request that succeeded during the states contradicts them up to that time.
				if gap.To.IsZero() && (run[0].From.After(gap.From) || span.To.Sub(span.From) >= shortest) || span.To.Before(gap.To) {
					all = append(all, outageOf(run, span))
				}
			}
		default:
			all = append(all, outageOf(within, Span{later(within[0].From, gap.From), gap.To}))
		}
	}
	return all
}

// gaps returns the periods without a successful request that may be outages. The first has no
// start, and the last has no end.
func (t Timeline) gaps() (gaps []Span) {
	var last time.Time
	for _, at := range t.Served {
		if last.IsZero() || at.Sub(last) >= shortest {
			gaps = append(gaps, Span{last, at})
		}
		last = at
	}
	return append(gaps, Span{From: last})
}

// consecutive groups the states that follow each other without a break.
func consecutive(states []state) (runs [][]state) {
	for i, s := range states {
		if i == 0 || !states[i-1].To.Equal(s.From) {
			runs = append(runs, nil)
		}
		runs[len(runs)-1] = append(runs[len(runs)-1], s)
	}
	return runs
}

// outageOf describes the states without a quorum in a span. What counts is how the quorum was
// lost, because later stops may be a part of the recovery.
func outageOf(states []state, span Span) Outage {
	runs := consecutive(states)
	run := runs[max(slices.IndexFunc(runs, func(run []state) bool { return run[0].excuse() == "" }), 0)]
	return Outage{Span: span, Cause: cause(run), Excuse: run[0].excuse()}
}

// excuse decides who caused the state, which has no quorum.
func (s state) excuse() Excuse {
	if slices.ContainsFunc(s.down, func(d downtime) bool { return d.Reason == Rebuilt }) && !s.lost(byFault) {
		return WholeCluster
	}
	started := s
	started.Voters = slices.DeleteFunc(slices.Clone(s.Voters), s.neverStarted)
	if len(started.Voters) < len(s.Voters) && !started.lost(anyCause) {
		return ""
	}
	last := s.down[len(s.down)-1]
	checked := last.Checked
	switch {
	case s.byMembership():
		checked = s.Checked
	case s.lost(byFault):
		return FaultsAlone
	case last.fault != nil:
		return PlannedWork
	case len(s.Voters) < LeastWithASpareVote && len(s.givenUp) == 0:
		return FewVoters
	}
	seen := func(d downtime) bool { return byCommand(d) || !later(d.From, d.fault.Visible).After(checked) }
	if !s.lost(seen) {
		return LateFault
	}
	return ""
}

// byMembership reports whether the last change was one of the member list, and the voters
// before it still had a quorum.
func (s state) byMembership() bool {
	before := s
	before.Voters = s.previous
	return len(s.previous) > 0 && !s.At.Before(s.down[len(s.down)-1].From) && !before.lost(anyCause)
}

func (s state) neverStarted(host string) bool {
	return slices.ContainsFunc(s.down, func(d downtime) bool { return d.Host == host && d.Reason == NeverStarted })
}

// leaderless returns the outage in a gap during which a majority was running, if there is one.
func (t Timeline) leaderless(gap Span) []Outage {
	var last time.Time
	for _, at := range t.Leaderless {
		if gap.contains(at) {
			last = later(last, at)
		}
	}
	if gap.To.IsZero() {
		gap.To = last
	}
	if gap.From.IsZero() || last.IsZero() || gap.To.Sub(gap.From) < longElection || last.Sub(gap.From) < longElection/2 {
		return nil
	}
	var events []event
	for _, f := range t.Faults {
		if f.From.Before(last) && (f.To.IsZero() || f.To.After(gap.From)) {
			events = append(events, event{f.Hosts, f.Verb})
		}
	}
	if len(events) == 0 {
		o := Outage{Span: gap, Cause: "the members could not elect a leader, although no fault was active"}
		if t.Stalls.ExcusePause(gap.From, gap.To.Sub(gap.From), longElection) != nil {
			o.Excuse = Starved
		}
		return []Outage{o}
	}
	return []Outage{{gap, sentence(events) + ", and the members could not elect a leader", FaultsAlone}}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
