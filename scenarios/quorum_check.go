package scenarios

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/internal/quorum"
)

const quorumCheck = "quorum-kept"

// quorumEvidence is what an executor collects for the check quorum-kept. The journal says what
// a procedure did. What a script did has to be observed.
type quorumEvidence struct {
	// limited is set if the scenario states max-write-gap, which then decides alone.
	limited  bool
	monitors []*memberMonitor
	// resumed has the times at which a script went on after faults were injected.
	resumed []time.Time
	end     time.Time
}

// monitorMembers starts to observe the members, unless that is under way.
func (ev *evidence) monitorMembers(ctx context.Context) error {
	if n := len(ev.quorum.monitors); n > 0 && ev.quorum.monitors[n-1].ended.IsZero() || len(ev.intended) == 0 {
		return nil
	}
	m, err := ev.rig.monitorMembers(ctx, ev.intended)
	if err == nil {
		ev.quorum.monitors = append(ev.quorum.monitors, m)
	}
	return err
}

// stopMonitor is called before a procedure, which would take the monitor for a client.
func (q *quorumEvidence) stopMonitor() {
	for _, m := range q.monitors {
		m.stop()
	}
	q.end = time.Now()
}

// replacesBudget reports whether the built-in limit of write gaps does not apply.
func (q *quorumEvidence) replacesBudget() bool {
	return q.limited || slices.ContainsFunc(q.monitors, func(m *memberMonitor) bool { return m.restored })
}

// judgeQuorum names every outage from the start of the first run on.
func (ev *evidence) judgeQuorum(ctx context.Context, runs []check.Operator) {
	if len(runs) == 0 {
		return
	}
	faults := ev.taken.Faults
	if ev.damage.noQuorum { // that outage is not the command's
		faults = slices.Concat(faults, ev.damage.asFaults(runs[0].Began))
	}
	var violations []error
	for _, found := range ev.quorum.timeline(runs, faults, ev.history).Outages() {
		o := Outage{Began: found.From.UTC(), Seconds: seconds(found.To.Sub(found.From)), Cause: found.Cause, Excuse: string(found.Excuse)}
		if o.Excuse == "" && ev.quorum.limited {
			o.Excuse = "the limit max-write-gap decides"
		}
		if o.Excuse == "" {
			violations = append(violations, errors.New(o.String()))
		}
		ev.summary.Outages = append(ev.summary.Outages, o)
	}
	ev.record(ctx, quorumCheck, errors.Join(violations...))
}

// timeline combines the journals, the observations, the faults and the clients' history.
func (q *quorumEvidence) timeline(runs []check.Operator, faults []check.Fault, h *workload.History) quorum.Timeline {
	t := quorum.Timeline{End: q.end}
	began := runs[0].Began
	changes := lastPromotions(runs)
	for _, o := range runs {
		changes = append(changes, readJournalInto(&t, o)...)
	}
	for _, m := range q.monitors {
		for i := range t.Stops { // from now on, the monitor knows better
			if stop := &t.Stops[i]; stop.From.Before(m.began) && (stop.To.IsZero() || stop.To.After(m.began)) {
				stop.To = m.began
			}
		}
		t.Stops, t.Leaderless, changes = append(t.Stops, m.stops...), append(t.Leaderless, m.leaderless...), append(changes, m.changes...)
	}
	for _, f := range faults {
		if f.Injected.Before(began) {
			began = f.Injected
		}
		if i := slices.IndexFunc(q.resumed, f.Injected.Before); i >= 0 && f.Injected.After(runs[0].Began) {
			f.Visible = q.resumed[i]
		}
		if len(f.Hosts) > 0 {
			t.Faults = append(t.Faults, quorumFault(f))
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
	if h != nil {
		readHistoryInto(&t, h)
	}
	return t
}

func quorumFault(f check.Fault) quorum.Fault {
	q := quorum.Fault{Span: quorum.Span{From: f.Injected, To: f.Healed}, Hosts: f.Hosts, Visible: f.Visible, Verb: fmt.Sprintf("had the fault %q", f.Name)}
	switch {
	case f.Kills && f.Lasts:
		q.Effect = quorum.Excludes
	case f.Kills:
		q.Effect = quorum.Halts
	case f.Writes:
		q.Effect = quorum.MayCrash
	}
	word, _, _ := strings.Cut(f.Name, " ")
	verbs := map[string]string{"broken": "was broken as in production", "crash": "crashed", "kill": "was killed", "pause": "was paused", "isolate": "was isolated", "isolation": "was isolated", "power": "lost power", "power-cycle": "lost power"}
	if verb, known := verbs[word]; known && f.Kills {
		q.Verb = verb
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
