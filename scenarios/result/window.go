package result

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Window is a span of time.
type Window struct{ From, To time.Time }

// Length is never negative.
func (w Window) Length() time.Duration { return max(w.To.Sub(w.From), 0) }

// Union returns the total time that at least one of the windows covers.
func Union(windows []Window) time.Duration {
	sorted := slices.Clone(windows)
	slices.SortFunc(sorted, func(a, b Window) int { return a.From.Compare(b.From) })
	var total time.Duration
	var end time.Time
	for _, w := range sorted {
		if w.From.Before(end) {
			w.From = end
		}
		total += w.Length()
		if w.To.After(end) {
			end = w.To
		}
	}
	return total
}

// Covered returns how much of w the other windows cover.
func Covered(w Window, others []Window) time.Duration {
	var within []Window
	for _, o := range others {
		if o.From.Before(w.From) {
			o.From = w.From
		}
		if o.To = Earlier(o.To, w.To); o.Length() > 0 {
			within = append(within, o)
		}
	}
	return Union(within)
}

// Earlier returns the earlier of two times.
func Earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// WriteGap returns the write gap within a window of a history.
func WriteGap(h *workload.History, w Window) workload.Gap {
	return workload.WriteGap(h, h.Offset(w.From), h.Offset(w.To))
}

// QuietBefore returns the quiet window to compare w with. It has the length of w, or is the
// whole quiet window if that is shorter.
func QuietBefore(w Window, quiet Window) Window {
	if quiet.Length() > w.Length() {
		quiet.From = quiet.To.Add(-w.Length())
	}
	return quiet
}

// Seconds returns d in seconds, rounded to milliseconds.
func Seconds(d time.Duration) float64 {
	return float64(d.Round(time.Millisecond)) / float64(time.Second)
}

// Millis returns d in milliseconds, rounded to tenths.
func Millis(d time.Duration) float64 {
	return float64(d.Round(100*time.Microsecond)) / float64(time.Millisecond)
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
