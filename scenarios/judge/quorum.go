package judge

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/monitor"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// quorumEvidence is what an executor collects for the check quorum-kept.
type quorumEvidence struct {
	// Runs are the command under test, and those after it.
	Runs []check.Operator
	// Verbs says what a fault has done to a member, by the fault's name; see fault.Effects.
	Verbs    map[string]string
	monitors []*monitor.Recorder
	// Scripts has the scripts and shell commands that the monitors have observed.
	Scripts quorum.Scripts
	end     time.Time
}

// MonitorMembers starts to observe the members, unless that is under way.
func (ev *Evidence) MonitorMembers(ctx context.Context) error {
	if ev.Quorum.Monitor() != nil || len(ev.Members) == 0 {
		return nil
	}
	m, err := monitor.StartRecorder(ctx, ev.Rig, ev.Meter, ev.Members)
	if err == nil {
		ev.Quorum.monitors = append(ev.Quorum.monitors, m)
	}
	return err
}

// Monitor returns the recorder that is observing the members, or nil.
func (q *quorumEvidence) Monitor() *monitor.Recorder {
	if n := len(q.monitors); n > 0 && q.monitors[n-1].Ended.IsZero() {
		return q.monitors[n-1]
	}
	return nil
}

// StopMonitor is called before a procedure, which would take the monitor for a client.
func (q *quorumEvidence) StopMonitor() {
	for _, m := range q.monitors {
		m.Stop()
	}
	q.end = time.Now()
}

// StoppingMoments returns the numbers of the moments whose calls have stopped a member.
func (q *quorumEvidence) StoppingMoments() (numbers []int) {
	for _, m := range q.monitors {
		for _, stop := range q.Scripts.ExplainStops(m.Stops) {
			if !stop.Answered.IsZero() { // otherwise the host had no member
				numbers = append(numbers, stop.Moment)
			}
		}
	}
	return numbers
}

// ReplacesBudget reports whether the built-in limit of write gaps does not apply.
func (ev *Evidence) ReplacesBudget() bool {
	isRestored := slices.ContainsFunc(ev.Quorum.monitors, func(m *monitor.Recorder) bool { return m.Restored })
	return ev.Scope.MaxWriteGap > 0 || isRestored || ev.Disaster != nil
}

// checkQuorum applies rules.QuorumKept, and adds the outages to the summary.
func (ev *Evidence) checkQuorum(ctx context.Context) error {
	q := &ev.Quorum
	if len(q.Runs) == 0 {
		return nil // no command ran
	}
	run := rules.QuorumRun{
		Runs: q.Runs, Scripts: q.Scripts, End: q.end, Faults: ev.Collected.Faults, Verbs: q.Verbs,
		History: ev.History, Stalls: ev.Meter.Stalls(), Disaster: ev.Disaster, HasGapLimit: ev.Scope.MaxWriteGap > 0,
	}
	if ev.Damage.noQuorum { // that outage is not the command's
		run.Faults = slices.Concat(run.Faults, ev.Damage.AsFaults(q.Runs[0].Began))
	}
	for _, m := range q.monitors {
		run.Observed = append(run.Observed, rules.Observation{
			Began: m.Began, Stops: m.Stops, Leaderless: m.Leaderless, Memberships: m.Memberships, Unread: m.Unread,
		})
	}
	verdict := rules.QuorumKept(run)
	if !verdict.FirstUnexcused.IsZero() && len(q.Scripts) > 0 {
		ev.noteStopOfOutage(ctx, verdict.FirstUnexcused, verdict.Stops)
	}
	ev.Summary.Outages = append(ev.Summary.Outages, verdict.Outages...)
	ev.Record(ctx, result.QuorumCheck, verdict.Err)
	return nil
}
