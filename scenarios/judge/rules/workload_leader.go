package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
)

const (
	// handOver is for how long two terms may seem to overlap. A leader prints that it has resigned only
	// after etcd has told its successor, and the lab reads the lines of each instance separately.
	handOver = 250 * time.Millisecond
	// wakeUpTime is how long a leader has after a pause to say that it has stepped down. etcd's client
	// checks its lease once a second.
	wakeUpTime = 2 * time.Second
	// LeaseDelay is how late the end of a lease may show. etcd and its client each check about once a second.
	LeaseDelay = 2 * time.Second
)

// Terms returns the periods in which an instance has acted as the leader.
func (r WorkloadRecord) Terms(in InstanceRecord) []result.Window {
	if r.StepsDown {
		return r.announcedTerms(in)
	}
	return r.repeatedTerms(in)
}

// announcedTerms last from a leader's line to a follower's line or an exit, except for pauses.
func (r WorkloadRecord) announcedTerms(in InstanceRecord) (terms []result.Window) {
	var asleep []result.Window
	for _, pause := range in.Pauses {
		awake := pause.To.Add(wakeUpTime)
		acts := in.acts()
		if i := slices.IndexFunc(acts, pause.To.Before); i >= 0 {
			awake = result.Earlier(awake, acts[i])
		}
		asleep = append(asleep, result.Window{From: pause.From, To: awake})
	}
	var began time.Time
	for _, e := range append(slices.Clone(in.Events), InstanceEvent{At: r.End, Kind: Exited}) {
		isLeader := !began.IsZero()
		switch {
		case e.Kind == Led && !isLeader:
			began = e.At
		case (e.Kind == SteppedDown || e.Kind == Exited) && isLeader:
			terms = append(terms, without(result.Window{From: began, To: e.At}, asleep)...)
			began = time.Time{}
		}
	}
	return terms
}

// repeatedTerms are runs of a leader's lines that follow each other at their usual interval.
func (r WorkloadRecord) repeatedTerms(in InstanceRecord) (terms []result.Window) {
	longest := r.longestInterval()
	for _, at := range in.acts() {
		last := len(terms) - 1
		pausedSince := func(pause result.Window) bool {
			return contains(result.Window{From: terms[last].To, To: at}, pause.From)
		}
		if last < 0 || at.Sub(terms[last].To) > longest || slices.ContainsFunc(in.Pauses, pausedSince) {
			terms = append(terms, result.Window{From: at, To: at})
		} else {
			terms[last].To = at
		}
	}
	return terms
}

// longestInterval is the longest time between two lines of one term.
func (r WorkloadRecord) longestInterval() time.Duration {
	intervals := []time.Duration{0}
	for _, in := range r.Instances {
		acts := in.acts()
		for i := 1; i < len(acts); i++ {
			intervals = append(intervals, acts[i].Sub(acts[i-1]))
		}
	}
	slices.Sort(intervals)
	usual := intervals[len(intervals)*3/4]
	return min(max(3*usual, time.Second), r.Lease)
}

// acts returns the times of a leader's lines. The first one just after a pause does not count: the pause
// may have come between a check and that line, which no program can prevent.
func (in InstanceRecord) acts() (times []time.Time) {
	for _, e := range in.Events {
		if e.Kind == Led {
			times = append(times, e.At)
		}
	}
	for _, pause := range in.Pauses {
		times = slices.DeleteFunc(times, func(t time.Time) bool { return contains(pause, t) })
		if i := slices.IndexFunc(times, pause.To.Before); i >= 0 && times[i].Sub(pause.To) < wakeUpTime {
			times = slices.Delete(times, i, i+1)
		}
	}
	return times
}

// TwoLeaders finds the first moment at which an instance has acted as the leader during another's term.
func (r WorkloadRecord) TwoLeaders() (first *WorkloadFailure) {
	terms := make([][]result.Window, len(r.Instances))
	for i, in := range r.Instances {
		terms[i] = r.Terms(in)
	}
	for i, earlier := range r.Instances {
		for j, later := range r.Instances {
			if i == j {
				continue
			}
			for _, overlap := range overlaps(terms[i], terms[j]) {
				first = earlierFailure(first, &WorkloadFailure{
					At: overlap.From, IsExcused: r.runningTime(overlap) <= handOver,
					Text: fmt.Sprintf("split brain: %s acted as the leader, and %s went on as the leader for at least %s",
						later.Name, earlier.Name, inSeconds(overlap.Length())),
				})
			}
		}
	}
	hasSteppedDown := func(in InstanceRecord) bool {
		return slices.ContainsFunc(in.Events, func(e InstanceEvent) bool { return e.Kind == SteppedDown })
	}
	if first != nil && r.StepsDown && !slices.ContainsFunc(r.Instances, hasSteppedDown) {
		first.Text += "; no line has matched -follower, so check that pattern too"
	}
	if first != nil && first.IsExcused {
		first.Text += ", but the lab was starved of CPU at that time"
	}
	return first
}

// overlaps returns the rest of each earlier term in which a later one begins.
func overlaps(earlier, later []result.Window) (all []result.Window) {
	for _, a := range earlier {
		for _, b := range later {
			if rest := (result.Window{From: b.From, To: a.To}); contains(a, b.From) && rest.Length() > handOver {
				all = append(all, rest)
			}
		}
	}
	return all
}

// HasLeaderSince reports whether an instance that reaches etcd has acted as the leader at or after a time.
func (r WorkloadRecord) HasLeaderSince(t time.Time) bool {
	return slices.ContainsFunc(r.Instances, func(in InstanceRecord) bool {
		terms := r.Terms(in)
		if len(terms) == 0 || in.IsImpairedAt(r.End) {
			return false
		}
		last := terms[len(terms)-1]
		if r.StepsDown {
			return last.To.Equal(r.End)
		}
		return !last.To.Before(t)
	})
}

// LeadsAfterRecovery reports whether an instance has acted as the leader a whole lease after the faults. Until
// then, one that has lost etcd for good may still think that it leads.
func (r WorkloadRecord) LeadsAfterRecovery() bool {
	renewed := r.Recovered.Add(r.Lease + LeaseDelay)
	return !r.End.Before(renewed) && r.HasLeaderSince(renewed)
}

// NoLeader finds that the instances have stayed without a leader after the faults. A lease that nobody
// renews any more has to expire first.
func (r WorkloadRecord) NoLeader() *WorkloadFailure {
	if r.Recovered.IsZero() || r.LeadsAfterRecovery() {
		return nil
	}
	leaderless := result.Window{From: r.Recovered, To: r.End}
	var lastAct time.Time
	for _, in := range r.Instances {
		for _, term := range r.Terms(in) {
			lastAct = result.Later(lastAct, term.To)
		}
	}
	if r.runningTime(leaderless) <= r.Lease+LeaseDelay+r.Within {
		return nil
	}
	text := fmt.Sprintf("no instance acts as the leader %s after the cluster has recovered", inSeconds(leaderless.Length()))
	return &WorkloadFailure{At: lastAct, Text: text}
}

// RepeatsLeaderLine reports whether an instance has printed a leader's line twice in one term.
func (r WorkloadRecord) RepeatsLeaderLine() bool {
	return slices.ContainsFunc(r.Instances, func(in InstanceRecord) bool {
		return slices.ContainsFunc(r.repeatedTerms(in), func(term result.Window) bool { return term.Length() > handOver })
	})
}
