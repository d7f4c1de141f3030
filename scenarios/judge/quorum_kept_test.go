package judge

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// runBegins starts a run of etcdrill that lasts until second 50.
func runBegins(l *lab) {
	run := check.Operator{Began: l.began, Ended: l.second(50), Before: l.ev.Members, After: l.ev.Members}
	l.ev.Collected.Operators = []check.Operator{run}
}

func theRun(change func(*check.Operator)) edit {
	return func(l *lab) { change(&l.ev.Collected.Operators[0]) }
}

// step adds a step to the journal, which reaches a state.
func step(second int, effect check.Effect, name string, state check.RecordState) edit {
	return func(l *lab) {
		run := &l.ev.Collected.Operators[0]
		run.Records = append(run.Records,
			check.Record{Step: second, At: l.second(second), Host: name, State: check.Recorded, Effect: effect},
			check.Record{Step: second, At: l.second(second), Host: name, State: state, Effect: effect})
	}
}

func stops(second int, name string) edit  { return step(second, check.StopsMember, name, check.Done) }
func starts(second int, name string) edit { return step(second, check.StartsMember, name, check.Done) }

func injected(second int, f check.Fault, hosts ...string) edit {
	return func(l *lab) {
		f.Injected = l.second(second)
		f.Hosts = hosts
		l.ev.Collected.Faults = append(l.ev.Collected.Faults, f)
	}
}

// outages returns the verdict of quorum-kept after one minute, and each outage.
func outages(l *lab) string {
	l.apply(after(time.Until(l.second(60))))
	l.ev.Quorum.StopMonitor()
	l.ev.Quorum.Runs = l.ev.Collected.Operators
	checked(result.QuorumCheck)(l)
	all := []string{string(l.ev.Summary.Verdict)}
	for _, o := range l.ev.Summary.Outages {
		all = append(all, strings.TrimSpace(fmt.Sprintf("at %s for %.0fs %s", l.when(o.Began), o.Seconds, o.Excuse)))
	}
	return strings.Join(all, " | ")
}

func observedFrom(second int) edit {
	return func(l *lab) {
		l.apply(after(time.Until(l.second(second))), monitored)
		l.ev.Quorum.StopMonitor()
	}
}

func TestQuorumByTheJournal(t *testing.T) {
	const fromTen = "violation | at 10s for 50s"
	restarts := func(second int, name string) edit { return step(second, check.RestartsMember, name, check.Done) }
	waits := func(state check.RecordState) edit { return step(7, "", A, state) }
	dropsC := theRun(func(o *check.Operator) { o.After = []string{A, B} })
	row := rows(t, outages, runBegins)
	row("one member at a time", passes, stops(5, A), starts(7, A), stops(10, B))
	row("two members at once", fromTen, stops(5, A), stops(10, B))
	row("a third member is started", fromTen, stops(5, A), starts(7, C), stops(10, B))
	row("a member is started twice", passes, stops(5, A), starts(7, A), stops(10, B), starts(12, B), starts(20, A))
	row("the second stop is not confirmed", passes, stops(5, A), step(10, check.StopsMember, B, check.Answered))
	row("a restart is waited for", passes, restarts(5, A), waits(check.Done), restarts(10, B))
	row("the member was back before the wait", passes, restarts(5, A), waits(check.Skipped), restarts(10, B))
	row("a restart is not waited for", "violation | at 10s for 40s", restarts(5, A), restarts(10, B))
	row("a restarted member is stopped", "violation | at 10s for 40s", restarts(5, A), stops(7, A), stops(10, B))
	row("a wait does not start a stopped member", fromTen, stops(5, A), waits(check.Done), stops(10, B))
	row("a resumed removal leaves one of two running", "violation | at 50s for 10s", stops(5, A), dropsC)
	row("that run was killed", passes, stops(5, A), dropsC, theRun(func(o *check.Operator) { o.Killed = true }))
	row("that run has failed", passes, stops(5, A), dropsC, theRun(func(o *check.Operator) { o.Status = 1 }))
	row("a script's changes are observed instead", passes, stops(5, A), dropsC, theRun(func(o *check.Operator) { o.Script = true }))
	row("a restore fails", "pass | at 10s for 50s *", stops(5, A), stops(10, B),
		theRun(func(o *check.Operator) { o.WholeCluster, o.Status = true, 1 }))
	row("the scenario has a limit of its own", "pass | * max-write-gap decides", stops(5, A), stops(10, B), gapOfFiveSeconds)
	row("the lab sees both run again", "violation | at 10s for 10s", stops(5, A), stops(10, B), observedFrom(20))
	row("the lab sees that before the journal", "violation | at 10s for 10s",
		stops(5, A), stops(10, B), starts(30, A), starts(31, B), observedFrom(20))
	row("the lab has only looked earlier", fromTen, observedFrom(1), stops(5, A), stops(10, B))
}

func TestQuorumUnderFaults(t *testing.T) {
	crash, isolation := check.Fault{Kills: true}, check.Fault{Kills: true, Lasts: true}
	noLeader := both(clientsWrite(10), clientsSee(workload.Put, "no leader", 29), clientsWrite(30))
	row := rows(t, outages, runBegins)
	row("a stop after a crash", "violation | *", injected(2, crash, A), stops(10, B))
	row("the crashed member is started first", passes, injected(2, crash, A), starts(5, A), stops(10, B))
	row("an isolated member is started first", "violation | *", injected(2, isolation, A), starts(5, A), stops(10, B))
	row("a lasting fault that costs no vote", passes, injected(2, check.Fault{Lasts: true}, A), stops(10, B))
	row("two crashes", "pass | * the faults alone caused it", injected(2, crash, A, B))
	row("no leader, and no fault", "violation | at 10s for 20s", noLeader)
	row("no leader on a busy machine", "unknown | *", noLeader, starved)
	row("a local read needs no quorum", "violation | at 10s for 20s", noLeader, clientsSee(workload.SerializableGet, "", 25))
	row("the renewal of a lease needs none", "violation | at 10s for 20s", noLeader, clientsSee(workload.KeepAlive, "", 25))

	foundAt := func(second time.Duration) edit { return both(after(second*time.Second), disaster) }
	row = rows(t, outages, runBegins, stops(5, A), stops(10, B), starts(30, A))
	row("the script finds the outage", "pass | at 20s for 10s it is the disaster*", foundAt(20))
	row("the clients saw it begin", "pass | at 10s for 20s it is the disaster*", loadRuns, foundAt(20))
	row("it ended before the script", "pass | at 10s for 20s *", foundAt(40))
	row("it began during the recovery", "pass | at 10s for 20s *", foundAt(2))
}

func TestWhenAnOutageWasCaused(t *testing.T) {
	signal := func(name string) edit { return logs(name, "info", "received signal; shutting down", "") }
	row := rows(t, func(l *lab) string {
		outages(l)
		return l.when(l.ev.Moments[result.QuorumCheck])
	}, runBegins, stops(3, A))
	row("by the signal to the second member", "1s", scriptBegins, stops(8, B), signal(B), signal(A), logs(B, "info", "closing", ""))
	row("a procedure's journal has the time", "never", stops(8, B), signal(B))
	row("there is no outage", "never", scriptBegins, signal(A))
}

func TestWhenTheBuiltInGapLimitIsReplaced(t *testing.T) {
	row := rows(t, func(l *lab) string { return fmt.Sprint(l.ev.ReplacesBudget()) }, monitored)
	row("an ordinary script", "false")
	row("the script begins with a disaster", "true", disaster)
	row("the scenario has a limit", "true", gapOfFiveSeconds)
	row("the script restores the cluster", "true", inOtherCluster(A, B, C), after(time.Second))
}

func TestOneMonitorAtATime(t *testing.T) {
	row := rows(t, func(l *lab) string { return fmt.Sprint(len(l.ev.Quorum.monitors)) })
	row("two scripts", "1", monitored, monitored)
	row("a procedure between two scripts", "2", observedFrom(0), monitored)
	row("no cluster", "0", noCluster, monitored)
}

func TestSavedRunIsCheckedAgain(t *testing.T) {
	row := rows(t, func(l *lab) string {
		l.ev.Collected.History = l.ev.History
		return string(recheck(l.ctx, *l.ev.Summary, l.ev.Collected).Verdict)
	})
	script := both(runBegins, theRun(func(o *check.Operator) { o.Script = true }))
	had := func(v result.Verdict) edit {
		return func(l *lab) { l.ev.Summary.Checks = []result.Finding{{Checker: "voters", Verdict: v}} }
	}
	row("a script ran", passes, script)
	row("a history was checked", passes, clientsWrite(1), had(result.Pass))
	row("the history was never checked", "unknown", clientsWrite(1))
	row("it has neither commands nor a history", "unknown", had(result.Pass))
	row("it has only the members' answers", "unknown", func(l *lab) { l.ev.Collected.Views = make([]check.View, 1) })
	row("a check has failed", "violation", script, had(result.Violation))
	row("a check has failed as expected", passes, script, failedAsExpected("voters"))
	row("a check was skipped", passes, script, had(result.Skipped))
}
