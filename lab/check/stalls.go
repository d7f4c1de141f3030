package check

import (
	"cmp"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Stall is a period in which the lab was ready to run, and its machine did not run it.
type Stall struct {
	At     time.Time     `json:"at"`
	Length time.Duration `json:"length_ns"`
}

// Stalls are the scheduling delays of a run. They do not overlap.
type Stalls []Stall

// Within returns for how long the lab was stalled between two times.
func (all Stalls) Within(from, to time.Time) (sum time.Duration) {
	for _, s := range all {
		start := s.At.Sub(from)
		sum += max(min(start+s.Length, to.Sub(from))-max(start, 0), 0)
	}
	return sum
}

// ExcusePause judges a pause that exceeded a limit. If the pause without the stalls in it is within the
// limit, it returns an error that says so. Otherwise it returns nil, and the limit was missed.
func (all Stalls) ExcusePause(from time.Time, pause, limit time.Duration) error {
	stalled := all.Within(from, from.Add(pause))
	if stalled == 0 || pause-stalled > limit {
		return nil
	}
	return fmt.Errorf("the lab was starved of CPU for %v of that time; run it again on a less busy machine", stalled.Round(time.Millisecond))
}

// ExcusePauses is ExcusePause for all pauses in a period: it returns an error only if some exceed the
// limit, and the stalls excuse each of them. The function finds the longest pause between two times.
func (all Stalls) ExcusePauses(from, to time.Time, limit time.Duration, longest func(from, to time.Time) (time.Time, time.Duration)) error {
	var first error
	for periods := [][2]time.Time{{from, to}}; len(periods) > 0; periods = periods[1:] {
		at, pause := longest(periods[0][0], periods[0][1])
		if pause <= limit {
			continue
		}
		excuse := all.ExcusePause(at, pause, limit)
		if excuse == nil {
			return nil
		}
		first = cmp.Or(first, excuse)
		periods = append(periods, [2]time.Time{periods[0][0], at}, [2]time.Time{at.Add(pause), periods[0][1]})
	}
	return first
}

// inHistory is Within for offsets in a history.
func (all Stalls) inHistory(h *workload.History, from, to time.Duration) time.Duration {
	return all.Within(h.Base.Add(from), h.Base.Add(to))
}
