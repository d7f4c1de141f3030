package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A restore names its set-aside directory with a timestamp, which appears in step titles. A
// kill point must still match in a later run.
func TestPointComesInALaterRun(t *testing.T) {
	makes := func(stamp string) moment.Moment {
		return moment.Moment{Step: 1, Title: "make /data/etcd/.removed-" + stamp + "/restore", State: journal.Began}
	}
	row := scenario.Scenario{Name: "sweep-restore", Sweep: &scenario.Sweep{}}
	points := PointScenarios(row, execute.Result{Points: []moment.Moment{makes("20260102T150405Z")}}, 1)
	require.Len(t, points, 1)
	require.Equal(t, "sweep-restore.make-dir.began.1", points[0].Name)
	require.True(t, moment.Matches(points[0].Strikes[0].At, makes("20260102T150511Z")))
}

func TestPointsOfASweep(t *testing.T) {
	row := scenario.Scenario{Name: "sweep-add", Procedure: "addMember " + fake.Host13, Sweep: &scenario.Sweep{}}
	var base execute.Result
	come := func(step int, title string, states ...journal.State) {
		for _, state := range states {
			base.Points = append(base.Points, moment.Moment{N: len(base.Points) + 1, Step: step, Title: title, State: state})
		}
	}
	for i, title := range []string{"write ca.crt", "remove member 5a3fb1c2d4e5f607", "write ca.crt"} {
		come(i+1, title, journal.Began, journal.Recorded, moment.Applied, journal.Sent, journal.Answered)
		if i == 1 { // etcd postpones the change, which does not happen in every run
			come(i+1, title, journal.Waiting, journal.Recorded, moment.Applied, journal.Sent, journal.Answered)
		}
		come(i+1, title, journal.Waiting, journal.Done)
	}
	points := PointScenarios(row, base, 1)
	require.Len(t, points, 3*len(killStates()))
	require.Equal(t, "sweep-add.write-ca-cert.began.1", points[0].Name)
	require.Equal(t, "sweep-add.remove-member.recorded.1", points[6].Name, "without the ID, which differs each time")
	require.Equal(t, "sweep-add.write-ca-cert.answered.2", points[14].Name)
	for _, p := range points {
		require.Nil(t, p.Sweep)
		require.Equal(t, []string{scenario.SameAgain}, p.Ending.Then)
	}
	row.Sweep = &scenario.Sweep{Points: 4, Elsewhere: true}
	some := PointScenarios(row, base, 1)
	require.Len(t, some, 4)
	require.Equal(t, []string{rig.ElsewherePrefix + scenario.SameAgain}, some[0].Ending.Then)
	for i, p := range PointScenarios(row, base, 1) {
		require.Equal(t, some[i].Name, p.Name, "the same seed, the same sample")
	}

	row.Suites = []string{"operator"}
	for pattern, want := range map[string]int{"": 4, "operator,upgrade-to-3.6": 4, "sweep-*": 4, "sweep-add": 4, "sweep-*.began.*": 3} {
		all, missing := SuiteSpec{Pattern: pattern}.selectPoints(row, base)
		require.Len(t, all, want, pattern)
		require.Empty(t, missing, pattern)
	}
	for seed := range int64(9) { // regardless of which points the seed samples
		one := "sweep-add.write-ca-cert.sent.2"
		all, missing := SuiteSpec{PlaySpec: execute.PlaySpec{Seed: seed}, Pattern: one}.selectPoints(row, base)
		require.Len(t, all, 1)
		require.Equal(t, one, all[0].Name)
		require.Empty(t, missing)
	}
	old, _ := SuiteSpec{Pattern: "sweep-add.write-ca-crt.sent.2"}.selectPoints(row, base)
	require.Len(t, old, 1, "a name that the first release printed")
	require.Equal(t, "sweep-add.write-ca-cert.sent.2", old[0].Name)
	_, missing := SuiteSpec{Pattern: "sweep-add.write-ca-cert.sent.3"}.selectPoints(row, base)
	require.Equal(t, []string{"sweep-add.write-ca-cert.sent.3"}, missing)
	_, missing = SuiteSpec{Pattern: "sweep-add.write-ca.*"}.selectPoints(row, base)
	require.Equal(t, []string{"sweep-add.write-ca.*"}, missing)
	_, missing = SuiteSpec{Pattern: "sweep-add"}.selectPoints(row, execute.Result{})
	require.NotEmpty(t, missing, "where nobody could be killed nothing was tried")
}
