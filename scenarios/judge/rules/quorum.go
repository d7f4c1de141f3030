package rules

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/starvation"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// A QuorumRun is what is known about the votes during a run. The journal says what a procedure did. What a
// script did has to be observed.
type QuorumRun struct {
	Runs     []check.Operator // the command under test, and those after it; at least one
	Scripts  quorum.Scripts
	Observed []Observation
	End      time.Time

	Faults  []check.Fault
	Verbs   map[string]string // what a fault has done to a member, by the fault's name
	History *workload.History // may be nil
	Stalls  check.Stalls

	Disaster    *Disaster // nil unless a script began with one
	HasGapLimit bool      // max-write-gap decides instead
}

// An Observation is what the lab has seen of the members from a time on.
type Observation struct {
	Began       time.Time
	Stops       []quorum.Stop
	Leaderless  []time.Time
	Memberships []quorum.Membership
	Unread      []string // hosts that refused connections, and whose unit could not be read
}

// InheritedFault is the name of the fault that stands for the broken members of a twin's original.
const InheritedFault = "broken as in production"

// A QuorumVerdict is the result of QuorumKept.
type QuorumVerdict struct {
	Err     error
	Outages []result.Outage
	// FirstUnexcused is when the first outage without an excuse began, or zero. Stops are those of all members.
	FirstUnexcused time.Time
	Stops          []quorum.Stop
}

// QuorumKept finds every outage from the start of the first run on, and fails for those that a command has caused.
func QuorumKept(q QuorumRun) QuorumVerdict {
	t := q.timeline()
	v := QuorumVerdict{Stops: t.Stops}
	var violations, doubts []error
	for _, found := range t.Outages() {
		if q.Disaster != nil {
			found = q.Disaster.excuse(found, t.Memberships)
		}
		if found.Excuse == "" && v.FirstUnexcused.IsZero() {
			v.FirstUnexcused = found.From
		}
		seconds := result.Seconds(found.To.Sub(found.From))
		o := result.Outage{Began: found.From.UTC(), Seconds: seconds, Cause: found.Cause, Excuse: string(found.Excuse)}
		switch {
		case found.Excuse != "" && found.Excuse != quorum.Starved:
		case q.HasGapLimit:
			o.Excuse = "the limit max-write-gap decides"
		case found.Excuse == quorum.Starved:
			doubts = append(doubts, fmt.Errorf("%w: %s, but %s", starvation.ErrStarved, o, o.Excuse))
		default:
			violations = append(violations, errors.New(o.String()))
		}
		v.Outages = append(v.Outages, o)
	}
	for _, m := range q.Observed {
		if len(m.Unread) > 0 {
			doubts = append(doubts, Undecided("%s refused connections, and did not report whether etcd was running", m.Unread[0]))
		}
	}
	v.Err = cmp.Or(errors.Join(violations...), errors.Join(doubts...))
	return v
}

// timeline combines the journals, the observations, the faults and the clients' history.
func (q QuorumRun) timeline() quorum.Timeline {
	t := quorum.Timeline{End: q.End, Stalls: q.Stalls}
	runs := q.Runs
	began := runs[0].Began
	changes := lastPromotions(runs)
	for _, o := range runs {
		changes = append(changes, readJournalInto(&t, o)...)
	}
	for _, m := range q.Observed {
		for i := range t.Stops { // from now on, the monitor knows better
			if stop := &t.Stops[i]; stop.From.Before(m.Began) && (stop.To.IsZero() || stop.To.After(m.Began)) {
				stop.To = m.Began
			}
		}
		t.Stops, t.Leaderless = append(t.Stops, q.Scripts.ExplainStops(m.Stops)...), append(t.Leaderless, m.Leaderless...)
		for _, c := range q.Scripts.ExplainMemberships(m.Memberships, m.Stops) {
			changes = append(changes, voterChange{At: c.At, Checked: c.Checked, Apply: votersBecome(c.Voters), MovedTo: c.MovedTo})
		}
	}
	for _, f := range q.Faults {
		if f.Injected.Before(began) {
			began = f.Injected
		}
		if len(f.Hosts) > 0 {
			t.Faults = append(t.Faults, quorumFault(f, q.Verbs[f.Name]))
		}
	}
	t.Memberships = memberships(quorum.Membership{At: began, Voters: runs[0].Before}, changes)
	// A command can see every fault that was there when it began.
	notBeforeStart := func(checked *time.Time) {
		if checked.Before(runs[0].Began) {
			*checked = runs[0].Began
		}
	}
	for i := range t.Stops {
		notBeforeStart(&t.Stops[i].Checked)
	}
	for i := range t.Memberships {
		notBeforeStart(&t.Memberships[i].Checked)
	}
	if q.History != nil {
		readHistoryInto(&t, q.History)
	}
	return t
}

func quorumFault(f check.Fault, verb string) quorum.Fault {
	if f.Name == InheritedFault {
		verb = "was " + InheritedFault
	}
	q := quorum.Fault{From: f.Injected, To: f.Healed, Hosts: f.Hosts, Visible: f.Visible}
	q.Verb = cmp.Or(verb, fmt.Sprintf("had the fault %q", f.Name))
	switch {
	case f.Kills && f.Lasts:
		q.Effect = quorum.Excludes
	case f.Kills:
		q.Effect = quorum.Halts
	case f.Writes:
		q.Effect = quorum.MayCrash
	}
	return q
}

// readHistoryInto adds what the clients saw.
func readHistoryInto(t *quorum.Timeline, h *workload.History) {
	const noLeader = "no leader" // a history has only the text of an error
	for i := range h.Ops {
		switch o := &h.Ops[i]; {
		case o.Outcome == workload.OK && o.Kind != workload.SerializableGet && o.Kind != workload.KeepAlive:
			t.Served = append(t.Served, h.Base.Add(o.Return))
		case strings.Contains(o.Error, noLeader):
			t.Leaderless = append(t.Leaderless, h.Base.Add(o.Return))
		}
	}
	for _, n := range h.Notices {
		if strings.Contains(n.Error, noLeader) {
			t.Leaderless = append(t.Leaderless, h.Base.Add(n.At))
		}
	}
	slices.SortFunc(t.Served, time.Time.Compare)
}
