package workload

import (
	"slices"
	"time"
)

// A Gap describes the availability of writes in a window of a history. Times are offsets
// from the history's base.
type Gap struct {
	From, To time.Duration
	// Longest is the longest time between two consecutive acknowledged writes
	// over all clients; the window's edges count as writes. At is its start.
	Longest time.Duration
	At      time.Duration
	// SlowestClient is the client with the longest gap of its own, lease clients
	// aside, and SlowestLongest that gap.
	SlowestClient  int
	SlowestLongest time.Duration
	Acked          int // acknowledged writes, or gets, in the window
}

// WriteGap measures the window from..to of a history. An empty or reversed
// window gives zeros.
func WriteGap(h *History, from, to time.Duration) Gap {
	return gapOf(h, from, to, (*Op).Acked)
}

// ReadGap is WriteGap for linearizable gets that were answered.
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

// longest sorts times.
func longest(times []time.Duration, from, to time.Duration) (gap, at time.Duration) {
	slices.Sort(times) // nearly sorted: replies are taken down as they come
	last := from
	for _, t := range append(times, to) {
		if t-last > gap {
			gap, at = t-last, last
		}
		last = t
	}
	return gap, at
}
