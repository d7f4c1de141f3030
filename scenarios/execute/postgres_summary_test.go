package execute

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/report"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// TestDatabaseAccount checks the PostgreSQL section of the report. The VIP was absent for 30
// ms, half of that during a procedure, and on two hosts for 2 ms.
func TestDatabaseAccount(t *testing.T) {
	at := func(ms int) time.Time {
		return time.Date(2026, 3, 1, 2, 0, 0, 0, time.UTC).Add(time.Duration(ms) * time.Millisecond)
	}
	e := postgres.Evidence{
		Instances: []string{"pg-test-1", "pg-test-2"}, Began: at(0), Ended: at(3000), From: at(0), To: at(3000),
		After: postgres.Topology{Leader: "pg-test-1", Timeline: 4},
		Holdings: []postgres.Holding{
			{Instance: "pg-test-1", From: at(0), To: at(1985)}, {Instance: "pg-test-1", From: at(2015), To: at(3000)},
			{Instance: "pg-test-2", From: at(2500), To: at(2502)},
		},
		Rows: map[string][]int64{"pg-test-1": nil},
	}
	for n := range 31 {
		if n == 12 || n == 13 {
			continue // no writes between 1100 and 1400 ms
		}
		w := postgres.Write{ID: int64(n), Return: at(100 * n), Outcome: workload.OK, Instance: "pg-test-1"}
		e.Writes = append(e.Writes, w)
		if n != 30 { // the last write was lost
			e.Rows["pg-test-1"] = append(e.Rows["pg-test-1"], w.ID)
		}
	}
	d := summarizeDatabase(e, []invocationResult{
		{Invocation: Invocation{Command: "addMember"}, Outcome: rig.Outcome{Began: at(1000), Ended: at(2000)}, quiet: result.Window{From: at(0), To: at(1000)}},
		{Invocation: Invocation{Name: "never played"}},
	})
	require.Equal(t, &result.Database{
		Primary: "pg-test-1", Timeline: 4, AckedRows: 29, LostRows: 1, MaxWriteGapMS: 300, VIPGoneMS: 30, VIPGoneTimes: 1, VIPTwiceMS: 2,
		Procedures: []result.DatabaseImpact{{Name: "addMember", MaxWriteGapMS: 300, QuietGapMS: 100, AckedRows: 9, VIPGoneMS: 15}},
	}, d)

	sum := result.Summary{Verdict: result.Violation, Database: d}
	for line := range strings.Lines(sum.Text()) {
		require.LessOrEqual(t, len(line), wording.Columns+1, line)
	}
	require.Contains(t, sum.Text(), "addMember                            300     100       9      15.0")
	require.Contains(t, strings.Join(strings.Fields(sum.Text()), " "),
		"primary pg-test-1 on timeline 4: 29 acknowledged rows, 1 lost, longest gap 300 ms; the VIP was absent 1 time, for 30.0 ms in total, and on two hosts at once for 2.0 ms")
	require.NotContains(t, (&result.Summary{}).Text(), "POSTGRESQL", "where there was none")

	delete(e.Rows, "pg-test-1")
	require.Zero(t, summarizeDatabase(e, nil).LostRows, "rows that nobody looked for are not told as lost")
}

// A demotion without a failover fails the run unless it is expected, and is in the report.
func TestPostgresDemotion(t *testing.T) {
	at := func(s int) time.Time { return time.Date(2026, 3, 1, 2, 0, s, 0, time.UTC) }
	e := postgres.Evidence{Began: at(0), Ended: at(9), From: at(0), To: at(9), Instances: []string{"pg-1"},
		Before: postgres.Topology{Leader: "pg-1", Timeline: 1}, After: postgres.Topology{Leader: "pg-1", Timeline: 2},
		Holdings: []postgres.Holding{{Instance: "pg-1", From: at(0), To: at(9)}},
		Writes:   []postgres.Write{{ID: 1, Return: at(1), Outcome: workload.OK, Instance: "pg-1"}}, Rows: map[string][]int64{"pg-1": {1}},
	}
	failed := func(l rules.PostgresLimits) (names []string) {
		for _, f := range check.Judge(t.Context(), check.Evidence{}, l.Checkers(e)...) {
			if f.Verdict != check.Pass {
				names = append(names, f.Checker+" "+string(f.Verdict))
			}
		}
		return names
	}
	require.Equal(t, []string{"demotions violation"}, failed(rules.PostgresLimits{}))
	require.Empty(t, failed(rules.PostgresLimits{Demotions: 1, MaxGap: 8 * time.Second}))
	require.Equal(t, []string{"failovers violation", "max-sql-gap violation"}, failed(rules.PostgresLimits{Failovers: 1, Demotions: 1, MaxGap: 7 * time.Second}))

	d := summarizeDatabase(e, nil)
	addHistory(d, e)
	var page bytes.Buffer
	require.NoError(t, report.Run{Began: at(0), Database: result.ReportedDatabase(d)}.WriteHTML(&page))
	for _, text := range []string{"0 failovers, 1 demotion", "pg-1 was demoted", "PostgreSQL primary", "no primary", "Virtual IP: pg-1", "none for 8.0 s"} {
		require.Contains(t, page.String(), text)
	}
}
