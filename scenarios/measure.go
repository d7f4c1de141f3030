package scenarios

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop"
)

// A window is a span of time.
type window struct{ from, to time.Time }

func (w window) length() time.Duration { return max(w.to.Sub(w.from), 0) }

// union returns the total time that at least one of the windows covers.
func union(windows []window) time.Duration {
	sorted := slices.Clone(windows)
	slices.SortFunc(sorted, func(a, b window) int { return a.from.Compare(b.from) })
	var total time.Duration
	var end time.Time
	for _, w := range sorted {
		if w.from.Before(end) {
			w.from = end
		}
		total += w.length()
		if w.to.After(end) {
			end = w.to
		}
	}
	return total
}

// covered returns how much of w the other windows cover.
func covered(w window, others []window) time.Duration {
	var within []window
	for _, o := range others {
		if o.from.Before(w.from) {
			o.from = w.from
		}
		if o.to = earlier(o.to, w.to); o.length() > 0 {
			within = append(within, o)
		}
	}
	return union(within)
}

// A stepWindow is the time during which a step ran.
type stepWindow struct {
	id          sop.StepID
	title, host string
	state       sop.State // the last recorded state
	window
}

// stepsOf returns the time window of each step in a journal. The time between two steps, which
// is spent on observation and safeguards, belongs to the later step. Steps on different hosts
// run in parallel, so their records may be interleaved. An interrupted step ends when the
// process ends.
func stepsOf(records []sop.Record, ended time.Time) []stepWindow {
	var steps []stepWindow
	var last time.Time  // end of the previous step
	at := map[int]int{} // index in steps, by step number
	for _, r := range records {
		if r.Step == 0 {
			if last.IsZero() || r.State == sop.Began {
				last = r.Time
			}
			continue
		}
		i, ok := at[r.Step]
		if !ok {
			i = len(steps)
			at[r.Step] = i
			steps = append(steps, stepWindow{id: r.StepID, title: r.Title, host: r.Host, window: window{from: last}})
		}
		s := &steps[i]
		s.state, s.to = r.State, r.Time
		if r.State == sop.Done || r.State == sop.Skipped {
			s.from = r.Time.Add(-r.Took)
			last = r.Time
		}
	}
	for i := range steps {
		if steps[i].state != sop.Done && steps[i].state != sop.Skipped {
			steps[i].to = ended
		}
	}
	return slices.DeleteFunc(steps, func(s stepWindow) bool { return s.state == sop.Skipped })
}

// spent computes from a run's journal how its time was spent, and how many seconds of it etcd
// imposes.
func spent(o Outcome) (s Spent, imposed float64) {
	total := o.Ended.Sub(o.Began)
	if len(o.Journal) == 0 {
		// A command without a journal only observes. When it uses no CPU, it is waiting for
		// responses or for the second of two observations.
		s.CPU = seconds(o.CPU)
		s.Own = min(s.CPU, seconds(total))
		s.Etcd = seconds(total) - s.Own
		return s, 0
	}
	var health, watch, all, whole []window
	acted := map[int]time.Time{} // when each step's action was recorded
	for i, r := range o.Journal {
		w := window{r.Time, nextOf(r, o.Journal[i+1:], o.Ended)}
		switch {
		case r.State == sop.Waiting && r.Etcd && r.Step == 0 && r.Title == "":
			// This is the pause between the two observations that start a run. The
			// observations count as etcdrill's own time.
			watch = append(watch, window{r.Time, earlier(w.to, r.Time.Add(r.Took))})
		case r.State == sop.Waiting && r.Etcd && r.Step == 0 && r.Safeguard == "settled":
			health = append(health, w)
			all = append(all, w)
			whole = append(whole, window{later(o.Began, w.to.Add(-sop.HealthInterval)), w.to})
		case r.State == sop.Waiting && r.Etcd:
			all = append(all, w)
		case r.State == sop.Recorded && r.Etcd:
			acted[r.Step] = r.Time
			all = append(all, w)
		case r.State == sop.Answered && r.Etcd:
			all = append(all, w)
		case r.State == sop.Done && r.Etcd && acted[r.Step].IsZero():
			// The step only waited, possibly without a Waiting record.
			all = append(all, window{r.Time.Add(-r.Took), r.Time})
		}
	}
	s = Spent{Health: seconds(union(health)), Etcd: seconds(union(all) - union(health) + answers(o, append(slices.Clone(all), watch...))), Watch: seconds(union(watch))}
	s.Own = max(seconds(total)-s.Etcd-s.Health-s.Watch, 0)
	s.CPU = seconds(o.CPU)
	whole = append(whole, all...)
	return s, seconds(union(whole) + answers(o, append(slices.Clone(whole), watch...)))
}

// answers returns the waiting time that has no Waiting record: the time that observations,
// locks and changes waited for responses from members, outside the known windows.
func answers(o Outcome, known []window) (sum time.Duration) {
	last := o.Began
	for _, r := range o.Journal {
		w := window{last, r.Time}
		sum += min(r.Called, w.length()-covered(w, known))
		last = r.Time
	}
	return sum
}

// nextOf returns when the activity of a record ended. For a step, that is the next record of
// the same step or of no step, because steps on different hosts run in parallel. Otherwise it
// is the next record.
func nextOf(r sop.Record, after []sop.Record, ended time.Time) time.Time {
	for _, n := range after {
		if r.Step == 0 || n.Step == r.Step || n.Step == 0 {
			return n.Time
		}
	}
	return ended
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// gapIn returns the write gap within a window of a history.
func gapIn(h *workload.History, w window) workload.Gap {
	return workload.WriteGap(h, h.Offset(w.from), h.Offset(w.to))
}

// quietBefore returns the quiet window to compare w with. It has the length of w, or is the
// whole quiet window if that is shorter.
func quietBefore(w window, quiet window) window {
	if quiet.length() > w.length() {
		quiet.from = quiet.to.Add(-w.length())
	}
	return quiet
}
