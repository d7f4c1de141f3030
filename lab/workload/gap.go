package workload

import (
	"slices"
	"time"
)

// A Gap describes the availability of writes in a window of a history. Times are offsets
// from the history's base.
type Gap struct {
	From, To time.Duration
	// Longest is the longest time between two consecutive acknowledged writes over all
	// clients. The edges of the window count as writes. At is the start of that gap.
	Longest time.Duration
	At      time.Duration
	// SlowestClient is the client with the longest individual gap, excluding lease clients and
	// stale clients. SlowestLongest is that gap.
	SlowestClient  int
	SlowestLongest time.Duration
	Acked          int // acknowledged writes, or gets, in the window
}

// WriteGap measures the write gap in the window from..to of a history. For an empty or
// reversed window, the measurements are zero.
func WriteGap(h *History, from, to time.Duration) Gap {
	return gapOf(h, from, to, (*Op).Acked)
}

// ReadGap is like WriteGap, but for successful linearizable gets.
func ReadGap(h *History, from, to time.Duration) Gap {
	return gapOf(h, from, to, func(o *Op) bool { return o.Kind == Get && o.Outcome == OK })
}

func gapOf(h *History, from, to time.Duration, counts func(*Op) bool) Gap {
	g := Gap{From: from, To: to, At: from}
	if to <= from {
		return g
	}
	all := []time.Duration{}
	own := make([][]time.Duration, h.Clients)
	for i := range h.Ops {
		o := &h.Ops[i]
		if !counts(o) || o.Return < from || o.Return > to {
			continue
		}
		all = append(all, o.Return)
		if o.Client < len(own) {
			own[o.Client] = append(own[o.Client], o.Return)
		}
	}
	g.Acked = len(all)
	g.Longest, g.At = longest(all, from, to)
	for client, times := range own {
		if gap, _ := longest(times, from, to); gap > g.SlowestLongest {
			g.SlowestClient, g.SlowestLongest = client, gap
		}
	}
	return g
}

// longest returns the longest gap between times in the window from..to, and its start. It
// sorts times in place.
func longest(times []time.Duration, from, to time.Duration) (gap, at time.Duration) {
	slices.Sort(times) // nearly sorted: replies are recorded as they arrive
	last := from
	for _, t := range append(times, to) {
		if t-last > gap {
			gap, at = t-last, last
		}
		last = t
	}
	return gap, at
}
