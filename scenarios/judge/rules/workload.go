package rules

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// A WorkloadRecord is what the instances of a user's client have done so far.
type WorkloadRecord struct {
	Instances []InstanceRecord
	Writes    []KeyWrite // of the lab, in order
	// Ready is when the instances were ready, and Recovered when the cluster was healthy after the faults.
	// Each is zero until then.
	Ready, Recovered time.Time
	End              time.Time
	Stalls           check.Stalls

	// StepsDown is set if an instance says when it stops being the leader. Otherwise it repeats that it is.
	StepsDown     bool
	Lease, Within time.Duration
}

// An InstanceRecord is what one instance has done, and what was done to it.
type InstanceRecord struct {
	Name   string
	Events []InstanceEvent // in order
	// The periods of faults. One that is still active lasts until the End of the record.
	Pauses, Partitions []result.Window
}

// An InstanceEvent is a line that has matched a pattern, or an exit.
type InstanceEvent struct {
	At    time.Time
	Kind  InstanceEventKind
	Value int64  // of SawValue
	Text  string // of Crashed: how, with the last output
}

// An InstanceEventKind says what an instance has done.
type InstanceEventKind int

// The kinds of events.
const (
	BecameReady InstanceEventKind = iota
	Led
	SteppedDown
	SawValue
	Exited
	Crashed // follows an exit that the scenario does not allow
)

// A KeyWrite is an acknowledged write of the key that the instances watch. The values rise.
type KeyWrite struct {
	At    time.Time
	Value int64
}

// A WorkloadFailure is what a rule has found, with its moment.
type WorkloadFailure struct {
	At        time.Time
	Text      string
	IsExcused bool // a lack of CPU time may explain it
}

func (f *WorkloadFailure) Error() string { return f.Text }

// FirstCrash finds the earliest exit that the scenario does not allow.
func (r WorkloadRecord) FirstCrash() (first *WorkloadFailure) {
	for _, in := range r.Instances {
		for _, e := range in.Events {
			if e.Kind == Crashed {
				first = earlierFailure(first, &WorkloadFailure{At: e.At, Text: in.Name + " " + e.Text})
			}
		}
	}
	return first
}

// earlierFailure prefers one that is not excused. The first may be nil.
func earlierFailure(a, b *WorkloadFailure) *WorkloadFailure {
	switch {
	case a == nil:
		return b
	case a.IsExcused != b.IsExcused && a.IsExcused:
		return b
	case a.IsExcused == b.IsExcused && b.At.Before(a.At):
		return b
	}
	return a
}

// Has reports whether an instance has had an event of a kind.
func (in InstanceRecord) Has(kind InstanceEventKind) bool {
	return slices.ContainsFunc(in.Events, func(e InstanceEvent) bool { return e.Kind == kind })
}

// IsImpairedAt reports whether a fault keeps an instance from etcd.
func (in InstanceRecord) IsImpairedAt(t time.Time) bool {
	return slices.ContainsFunc(slices.Concat(in.Pauses, in.Partitions), func(w result.Window) bool { return contains(w, t) })
}

func contains(w result.Window, t time.Time) bool { return !t.Before(w.From) && !t.After(w.To) }

// without returns the parts of a window that lie outside of some others.
func without(whole result.Window, holes []result.Window) []result.Window {
	parts := []result.Window{whole}
	for _, hole := range holes {
		var left []result.Window
		for _, part := range parts {
			if part.From.Before(hole.From) {
				left = append(left, result.Window{From: part.From, To: result.Earlier(part.To, hole.From)})
			}
			if part.To.After(hole.To) {
				left = append(left, result.Window{From: result.Later(part.From, hole.To), To: part.To})
			}
		}
		parts = left
	}
	return parts
}

// runningTime is the length of a window without the stalls of the lab.
func (r WorkloadRecord) runningTime(w result.Window) time.Duration {
	return w.Length() - r.Stalls.Within(w.From, w.To)
}

func inSeconds(d time.Duration) string { return fmt.Sprintf("%.1f s", d.Seconds()) }
