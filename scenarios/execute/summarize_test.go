package execute

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// TestFindings checks that bad evidence does not pass. Each case corrupts one part of the same
// evidence from real members.
func TestFindings(t *testing.T) {
	t.Parallel()
	c, err := loopback.Start(t.Context(), t.TempDir(), loopback.Host(), "findings", 3)
	require.NoError(t, err)
	defer c.Close()
	dial := workload.Dialer{}.Dial
	load, err := workload.Start(t.Context(), workload.Spec{Seed: 1, Prefix: judge.LoadPrefix, Endpoints: workload.Fixed(c.Endpoints()...), Dial: dial}, nil)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return load.Acked() >= 500 }, time.Minute, 10*time.Millisecond, "keys are written again")
	history, err := load.Stop()
	require.NoError(t, err)
	collected, err := check.Collect(t.Context(), check.Query{Endpoints: c.Endpoints(), Dial: dial, History: history, Intended: c.PeerURLs(), Log: true, Hash: true})
	require.NoError(t, err)

	for name, tt := range map[string]struct {
		spoil func(e *check.Evidence)
		want  result.Verdict
		lost  bool
	}{
		"as it is": {func(*check.Evidence) {}, result.Pass, false},
		"a write that was acknowledged is not in the history": {func(e *check.Evidence) {
			h := *e.History
			h.Ops = slices.Clone(h.Ops)
			i := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Acked() && replaced(h.Ops, o) })
			require.GreaterOrEqual(t, i, 0)
			h.Ops = slices.Delete(h.Ops, i, i+1)
			e.History = &h
		}, result.Violation, false},
		"a key is gone from one voter": {func(e *check.Evidence) {
			for key := range e.Views[1].Final {
				delete(e.Views[1].Final, key)
				break
			}
		}, result.Violation, true},
		"a voter did not answer": {func(e *check.Evidence) { e.Views[2].Err = "no answer" }, result.Unknown, false},
		"a hash differs":         {func(e *check.Evidence) { e.Views[0].Hash++ }, result.Violation, false},
		"a member too many":      {func(e *check.Evidence) { e.Intended = e.Intended[:2] }, result.Violation, false},
	} {
		t.Run(name, func(t *testing.T) {
			e := collected
			e.Views = slices.Clone(collected.Views)
			for i := range e.Views {
				e.Views[i].Final = map[string]check.Value{}
				for k, v := range collected.Views[i].Final {
					e.Views[i].Final[k] = v
				}
			}
			tt.spoil(&e)
			ex := &Executor{Evidence: judge.Evidence{Summary: &result.Summary{Verdict: result.Pass}, History: e.History}}
			ex.RunCheckers(t.Context(), e, check.ForLoad(e)...)
			ex.summarize()
			require.Equal(t, tt.want, ex.Summary.Verdict, "%v", ex.Summary.Reasons)
			require.Equal(t, tt.lost, ex.Summary.LostWrites > 0)
			require.Equal(t, tt.want != result.Pass, len(ex.Summary.Reasons) > 0)
		})
	}
}

// replaced reports whether another acknowledged write has o as its previous value.
func replaced(ops []workload.Op, o workload.Op) bool {
	return slices.ContainsFunc(ops, func(next workload.Op) bool {
		return next.Acked() && next.Key == o.Key && next.ModRevision == o.Revision
	})
}

func TestStepsAndTime(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(ms int) time.Time { return base.Add(time.Duration(ms) * time.Millisecond) }
	ms := time.Millisecond
	o := rig.Outcome{Began: at(0), Ended: at(10000), CPU: 700 * ms, Journal: []journal.Record{
		{Time: at(100), State: journal.Waiting, Etcd: true, Took: time.Second},
		{Time: at(1200), State: journal.Began},
		{Time: at(1300), State: journal.Skipped, Step: 1, Title: "save", Took: 50 * ms},
		{Time: at(1400), State: journal.Waiting, Etcd: true, Title: "settled", Safeguard: "settled"},
		{Time: at(4400), State: journal.Recorded, Step: 2, Title: "add"},
		{Time: at(4500), State: journal.Answered, Step: 2, Title: "add"},
		{Time: at(4600), State: journal.Done, Step: 2, Title: "add", Took: 3300 * ms, Called: 40 * ms},
		{Time: at(4700), State: journal.Recorded, Step: 3, Title: "start", Host: "a"},
		{Time: at(4800), State: journal.Done, Step: 3, Title: "start", Host: "a", Took: 200 * ms},
		{Time: at(6800), State: journal.Done, Step: 4, Title: "wait", Etcd: true, Took: 2000 * ms, Called: 1900 * ms},
		{Time: at(6900), State: journal.Recorded, Step: 5, Title: "promote", Etcd: true},
	}}
	steps := stepsOf(o.Journal, o.Ended)
	require.Len(t, steps, 4, "the skipped one is left out")
	require.Equal(t, stepWindow{"", "add", "", journal.Done, result.Window{From: at(1300), To: at(4600)}}, steps[0])
	require.Equal(t, stepWindow{"", "start", "a", journal.Done, result.Window{From: at(4600), To: at(4800)}}, steps[1])
	require.Equal(t, stepWindow{"", "promote", "", journal.Recorded, result.Window{From: at(6800), To: at(10000)}}, steps[3], "cut off with its operator")

	got, imposed := timeSpent(o)
	require.InDelta(t, 3.0, got.Health, 1e-9)
	require.InDelta(t, 2.0+3.1+0.04, got.Etcd, 1e-9, "an answer that was waited for inside of a wait counts once")
	require.InDelta(t, 1.0, got.Watch, 1e-9)
	require.InDelta(t, 0.86, got.Own, 1e-9)
	require.InDelta(t, 10.0, result.TotalTime(got), 1e-9)
	require.InDelta(t, 4.4+2.0+3.1+0.04, imposed, 1e-9, "HealthInterval cannot be shorter for what else is done in it")
	require.InDelta(t, 1.4, result.AddTime(got, got).CPU, 1e-9, "it is a part of the others")
}

// Two hosts stop etcd in parallel. Each wait lasts from one record of a host to the next
// record of that host, and overlapping time counts once.
func TestStepsAndTimeSideBySide(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(ms int) time.Time { return base.Add(time.Duration(ms) * time.Millisecond) }
	ms := time.Millisecond
	o := rig.Outcome{Began: at(0), Ended: at(9000), Journal: []journal.Record{
		{Time: at(1000), State: journal.Began},
		{Time: at(1100), State: journal.Recorded, Step: 1, Title: "stop", Host: "a", Etcd: true},
		{Time: at(1200), State: journal.Recorded, Step: 3, Title: "stop", Host: "b", Etcd: true},
		{Time: at(2200), State: journal.Answered, Step: 3, Title: "stop", Host: "b", Etcd: true},
		{Time: at(2300), State: journal.Done, Step: 3, Title: "stop", Host: "b", Etcd: true, Took: 1200 * ms},
		{Time: at(2400), State: journal.Recorded, Step: 4, Title: "set aside", Host: "b"},
		{Time: at(8100), State: journal.Answered, Step: 1, Title: "stop", Host: "a", Etcd: true},
		{Time: at(8200), State: journal.Done, Step: 1, Title: "stop", Host: "a", Etcd: true, Took: 7200 * ms},
	}}
	require.Equal(t, []stepWindow{
		{"", "stop", "a", journal.Done, result.Window{From: at(1000), To: at(8200)}},
		{"", "stop", "b", journal.Done, result.Window{From: at(1100), To: at(2300)}},
		{"", "set aside", "b", journal.Recorded, result.Window{From: at(2300), To: at(9000)}},
	}, stepsOf(o.Journal, o.Ended))
	got, _ := timeSpent(o)
	require.InDelta(t, 7.1, got.Etcd, 1e-9)
	require.InDelta(t, 1.9, got.Own, 1e-9)
}

// A lost write is reported for the step during which it was acknowledged.
func TestLostInAStep(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(s int) time.Time { return base.Add(time.Duration(s) * time.Second) }
	h := &workload.History{Header: workload.Header{Base: base, Clients: 1}}
	for s := range 9 {
		h.Ops = append(h.Ops, workload.Op{Call: time.Duration(s) * time.Second, Return: time.Duration(s)*time.Second + 1, Kind: workload.Put, Outcome: workload.OK})
	}
	ex := &Executor{Evidence: judge.Evidence{History: h, LostWrites: h.Ops[5:7]}}
	p := ex.summarizeCommand(invocationResult{Invocation: Invocation{UnderLoad: true}, Outcome: rig.Outcome{Began: at(1), Ended: at(9), Journal: []journal.Record{
		{Time: at(1), State: journal.Began},
		{Time: at(4), State: journal.Done, Step: 1, Title: "announce", Took: 3 * time.Second},
		{Time: at(6), State: journal.Done, Step: 2, Title: "start", Took: 2 * time.Second},
		{Time: at(8), State: journal.Done, Step: 3, Title: "promote", Took: 2 * time.Second},
	}}})
	require.Equal(t, 2, p.LostWrites)
	require.Len(t, p.Steps, 3)
	require.Equal(t, []int{0, 1, 1}, []int{p.Steps[0].LostWrites, p.Steps[1].LostWrites, p.Steps[2].LostWrites})
}

// For a run without a journal, CPU time counts as etcdrill's own time.
func TestSpentWithoutAJournal(t *testing.T) {
	began := time.Now()
	took, imposed := timeSpent(rig.Outcome{Began: began, Ended: began.Add(time.Second), CPU: 200 * time.Millisecond})
	require.Equal(t, result.Spent{Etcd: 0.8, Own: 0.2, CPU: 0.2}, took)
	require.Zero(t, imposed)
}
