package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/workload"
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
	d := account(e, []invocationResult{
		{invocation: invocation{command: "addMember"}, outcome: Outcome{Began: at(1000), Ended: at(2000)}, quiet: window{at(0), at(1000)}},
		{invocation: invocation{name: "never played"}},
	})
	require.Equal(t, &Database{
		Primary: "pg-test-1", Timeline: 4, AckedRows: 29, LostRows: 1, MaxWriteGapMS: 300, VIPGoneMS: 30, VIPGoneTimes: 1, VIPTwiceMS: 2,
		Procedures: []DatabaseImpact{{Name: "addMember", MaxWriteGapMS: 300, QuietGapMS: 100, AckedRows: 9, VIPGoneMS: 15}},
	}, d)

	sum := Summary{Verdict: Violation, Database: d}
	for line := range strings.Lines(sum.Text()) {
		require.LessOrEqual(t, len(line), columns+1, line)
	}
	require.Contains(t, sum.Text(), "addMember                            300     100       9      15.0")
	require.Contains(t, strings.Join(strings.Fields(sum.Text()), " "),
		"primary pg-test-1 on timeline 4: 29 acknowledged rows, 1 lost, longest gap 300 ms; the VIP was absent 1 time, for 30.0 ms in total, and on two hosts at once for 2.0 ms")
	require.NotContains(t, (&Summary{}).Text(), "POSTGRESQL", "where there was none")

	delete(e.Rows, "pg-test-1")
	require.Zero(t, account(e, nil).LostRows, "rows that nobody looked for are not told as lost")
}
