package rules

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
)

// However fast a script is, it could have seen a fault that was there when it began.
func TestScriptAnswersForEarlierFaults(t *testing.T) {
	t.Parallel()
	began := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	stop := quorum.Stop{Span: quorum.Span{From: began.Add(time.Second), To: began.Add(4 * time.Second)}, Host: "A", Checked: began.Add(-time.Second)}
	m := Observation{Began: began.Add(-time.Second), Stops: []quorum.Stop{stop}}
	q := QuorumRun{Observed: []Observation{m}, Verbs: map[string]string{"crash C": "crashed"}, End: began.Add(time.Minute)}
	q.Runs = []check.Operator{{Script: true, Began: began, Before: []string{"A", "B", "C"}}}
	q.Faults = []check.Fault{{Name: "crash C", Hosts: []string{"C"}, Kills: true, Injected: began.Add(-time.Millisecond)}}
	outages := q.timeline().Outages()
	require.Len(t, outages, 1)
	require.Equal(t, "C crashed, then A was stopped", outages[0].Cause)
	require.Empty(t, outages[0].Excuse)
}

func TestMembersThatStartAtBootEndAPlannedOutage(t *testing.T) {
	t.Parallel()
	began, members := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), []string{"A", "B", "C"}
	stop := check.Operator{WholeCluster: true, Began: began, Ended: began.Add(5 * time.Second), Before: members}
	for n, host := range members {
		stop.Records = append(stop.Records,
			check.Record{Step: n, Host: host, State: check.Recorded, Effect: check.StopsMember, At: began},
			check.Record{Step: n, Host: host, State: check.Done, At: began.Add(time.Second)})
	}
	start := check.Operator{WholeCluster: true, Began: began.Add(time.Minute), Ended: began.Add(2 * time.Minute), After: members}
	q := QuorumRun{End: began.Add(time.Hour)}
	q.Runs = []check.Operator{stop, start}
	outages := q.timeline().Outages()
	require.Len(t, outages, 1)
	require.Equal(t, quorum.WholeCluster, outages[0].Excuse)
}
