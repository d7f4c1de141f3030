package execute

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A stepWindow is the time during which a step ran.
type stepWindow struct {
	id          plan.StepID
	title, host string
	state       journal.State // the last recorded state
	result.Window
}

// stepsOf returns the time window of each step in a journal. The time between two steps, which
// is spent on observation and safeguards, belongs to the later step. Steps on different hosts
// run in parallel, so their records may be interleaved. An interrupted step ends when the
// process ends.
func stepsOf(records []journal.Record, ended time.Time) []stepWindow {
	var steps []stepWindow
	var last time.Time  // end of the previous step
	at := map[int]int{} // index in steps, by step number
	for _, r := range result.NumberedThrough(records) {
		if r.Step == 0 {
			if last.IsZero() || r.State == journal.Began {
				last = r.Time
			}
			continue
		}
		i, ok := at[r.Step]
		if !ok {
			i = len(steps)
			at[r.Step] = i
			steps = append(steps, stepWindow{id: r.StepID, title: r.Title, host: r.Host, From: last})
		}
		s := &steps[i]
		s.state, s.To = r.State, r.Time
		if r.State == journal.Done || r.State == journal.Skipped {
			s.From = r.Time.Add(-r.Took)
			last = r.Time
		}
	}
	for i := range steps {
		if steps[i].state != journal.Done && steps[i].state != journal.Skipped {
			steps[i].To = ended
		}
	}
	return slices.DeleteFunc(steps, func(s stepWindow) bool { return s.state == journal.Skipped })
}

// timeSpent computes from a run's journal how its time was spent, and how many seconds of it etcd
// imposes.
func timeSpent(o rig.Outcome) (s result.Spent, imposed float64) {
	total := o.Ended.Sub(o.Began)
	if len(o.Journal) == 0 {
		// A command without a journal only observes. When it uses no CPU, it is waiting for
		// responses or for the second of two observations.
		s.CPU = result.Seconds(o.CPU)
		s.Own = min(s.CPU, result.Seconds(total))
		s.Etcd = result.Seconds(total) - s.Own
		return s, 0
	}
	var health, watch, all, whole []result.Window
	acted := map[int]time.Time{} // when each step's action was recorded
	records := result.NumberedThrough(o.Journal)
	for i, r := range records {
		w := result.Window{From: r.Time, To: nextOf(r, records[i+1:], o.Ended)}
		switch {
		case r.State == journal.Waiting && r.Etcd && r.Step == 0 && r.Title == "":
			// This is the pause between the two observations that start a run. The
			// observations count as etcdrill's own time.
			watch = append(watch, result.Window{From: r.Time, To: result.Earlier(w.To, r.Time.Add(r.Took))})
		case r.State == journal.Waiting && r.Etcd && r.Step == 0 && r.Safeguard == "settled":
			health = append(health, w)
			all = append(all, w)
			whole = append(whole, result.Window{From: result.Later(o.Began, w.To.Add(-plan.HealthInterval)), To: w.To})
		case r.State == journal.Waiting && r.Etcd:
			all = append(all, w)
		case r.State == journal.Recorded && r.Etcd:
			acted[r.Step] = r.Time
			all = append(all, w)
		case r.State == journal.Answered && r.Etcd:
			all = append(all, w)
		case r.State == journal.Done && r.Etcd && acted[r.Step].IsZero():
			// The step only waited, possibly without a Waiting record.
			all = append(all, result.Window{From: r.Time.Add(-r.Took), To: r.Time})
		}
	}
	s = result.Spent{Health: result.Seconds(result.Union(health)), Etcd: result.Seconds(result.Union(all) - result.Union(health) + responseTime(o, append(slices.Clone(all), watch...))), Watch: result.Seconds(result.Union(watch))}
	s.Own = max(result.Seconds(total)-s.Etcd-s.Health-s.Watch, 0)
	s.CPU = result.Seconds(o.CPU)
	whole = append(whole, all...)
	return s, result.Seconds(result.Union(whole) + responseTime(o, append(slices.Clone(whole), watch...)))
}

// responseTime returns the waiting time that has no Waiting record: the time that observations,
// locks and changes waited for responses from members, outside the known windows.
func responseTime(o rig.Outcome, known []result.Window) (sum time.Duration) {
	last := o.Began
	for _, r := range o.Journal {
		w := result.Window{From: last, To: r.Time}
		sum += min(r.Called, w.Length()-result.Covered(w, known))
		last = r.Time
	}
	return sum
}

// nextOf returns when the activity of a record ended. For a step, that is the next record of
// the same step or of no step, because steps on different hosts run in parallel. Otherwise it
// is the next record.
func nextOf(r journal.Record, after []journal.Record, ended time.Time) time.Time {
	for _, n := range after {
		if r.Step == 0 || n.Step == r.Step || n.Step == 0 {
			return n.Time
		}
	}
	return ended
}
