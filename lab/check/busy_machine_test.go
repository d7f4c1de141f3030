package check_test

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
)

func TestPauseWhileStarvedIsUndecided(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(seconds time.Duration) time.Time { return base.Add(seconds * time.Second) }
	h := &workload.History{Header: workload.Header{Base: base, Clients: 1}}
	for i, second := range []time.Duration{0, 1, 2, 22, 23, 38, 39} { // pauses of 20 s and 15 s
		h.Ops = append(h.Ops, workload.Op{Kind: workload.Put, Outcome: workload.OK, Revision: int64(i + 1), Return: second * time.Second})
	}
	budget := &check.Budget{WriteGap: 10 * time.Second, QuietFrom: at(0), QuietTo: at(1)}
	e := check.Evidence{History: h, Operators: []check.Operator{{Began: at(1), Ended: at(39), Budget: budget}}}
	for _, stall := range []check.Stall{{At: at(3), Length: 5 * time.Second}, {At: at(9), Length: 5 * time.Second}, {At: at(24), Length: 5 * time.Second}} {
		require.ErrorIs(t, check.Available().Check(t.Context(), e), check.ErrViolation, "with %v", e.Stalls)
		e.Stalls = append(e.Stalls, stall)
	}
	err := check.Available().Check(t.Context(), e)
	require.ErrorIs(t, err, check.ErrUnknown)
	require.ErrorContains(t, err, "the lab was starved of CPU for 10s")
}

// A busy machine leaves many deletes with an unknown outcome. After a compaction, no event log
// resolves them.
func TestLongRunWithCompactionsIsDecided(t *testing.T) {
	h, e := simulation{seed: 5, clients: 3, keys: 1, ops: 2000, reads: 0.3, doubt: 0.1, rich: true, step: time.Millisecond}.run()
	e.Log.From, e.Log.Events = e.Log.To+1, nil
	for _, f := range check.Judge(t.Context(), e, check.Linearizable(), check.SecondOpinion()) {
		require.NoError(t, f.Err, f.Checker)
	}
	h.Ops = slices.DeleteFunc(h.Ops, func(o workload.Op) bool { return o.Kind == workload.Delete && o.Outcome == workload.Unknown })
	require.ErrorIs(t, check.SecondOpinion().Check(t.Context(), e), check.ErrViolation, "keys disappear without a delete")
}

func TestMissedDeletionIsExcusedOnlyOnAffectedReleases(t *testing.T) {
	put := workload.Event{Key: "k", Value: "v", ModRevision: 4}
	h := &workload.History{
		Header: workload.Header{StartRevision: 1, Watchers: 1}, Complete: true,
		Ops: []workload.Op{
			{Kind: workload.Put, Outcome: workload.OK, Key: "k", Value: "u", Revision: 2},
			{Kind: workload.Delete, Outcome: workload.OK, Key: "k", Prev: "u", ModRevision: 2, Revision: 3},
			{Kind: workload.Put, Outcome: workload.OK, Key: "k", Value: "v", Revision: 4},
		},
	}
	for name, first := range map[string][]workload.Notice{
		"after a compaction": {{Kind: workload.Ended, Compacted: 3}},
		"after a reconnection": {
			{Kind: workload.Events, Events: []workload.Event{{Key: "k", Value: "u", ModRevision: 2}}}, {Kind: workload.Ended},
		},
	} {
		h.Notices = slices.Concat([]workload.Notice{{Kind: workload.Opened, From: 2}}, first,
			[]workload.Notice{{Kind: workload.Opened, From: 3}, {Kind: workload.Events, Events: []workload.Event{put}}})
		for version, want := range map[string]check.Verdict{"3.5.5": check.Pass, "3.5.17": check.Pass, "3.5.18": check.Violation, "3.6.0": check.Violation} {
			h.Etcd = map[string]string{"m0": version}
			found := check.Judge(t.Context(), check.Evidence{History: h}, check.Watches(), check.Linearizable())
			require.Equal(t, want, found[0].Verdict, "%s on %s: %v", name, version, found[0].Err)
			if want == check.Pass {
				require.NoError(t, found[1].Err, "the watcher's events are no complete log")
			}
		}
	}
}
