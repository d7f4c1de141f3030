package output_test

import (
	"encoding/json"
	"io"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// printedFor returns the terminal output for the records, which it timestamps one second apart.
func printedFor(t *testing.T, tty bool, records ...journal.Record) string {
	t.Helper()
	var b strings.Builder
	term := output.NewTerminal(&b, tty, time.UTC)
	term.Planned(plan.Plan{Stages: []plan.Stage{{Steps: make([]plan.Step, 2)}, {Steps: make([]plan.Step, 1)}, {Steps: make([]plan.Step, 2)}}})
	at := time.Date(2026, 11, 23, 18, 49, 0, 0, time.UTC)
	for i, r := range records {
		r.Time = at.Add(time.Duration(i) * time.Second)
		require.NoError(t, term.Append(r))
	}
	return b.String()
}

func steps() []journal.Record {
	const h = "10.10.10.13"
	return []journal.Record{
		{State: journal.Began, Procedure: "addMember " + h, Detail: "cluster 1f, plan abc"},
		{State: journal.Skipped, Step: 1, Of: 12, Stage: "announce as learner", Title: "save a snapshot"},
		{State: journal.Recorded, Step: 2, Of: 12, Stage: "announce as learner", Title: "add as learner"},
		{State: journal.Answered, Step: 2, Of: 12, Stage: "announce as learner", Title: "add as learner", Detail: "member 2f", ActKind: plan.ActAddLearner},
		{State: journal.Done, Step: 2, Of: 12, Stage: "announce as learner", Title: "add as learner", Took: 420 * time.Millisecond},
		{State: journal.Waiting, Step: 3, Of: 12, Stage: "promote to voter", Title: "wait until caught up", Host: h, Detail: "5000 entries behind"},
		{State: journal.Waiting, Step: 3, Of: 12, Stage: "promote to voter", Title: "wait until caught up", Host: h, Detail: "4000 entries behind"},
		{State: journal.Done, Step: 3, Of: 12, Stage: "promote to voter", Title: "wait until caught up", Host: h, Took: 10 * time.Millisecond},
		{State: journal.Skipped, Step: 4, Of: 12, Stage: "update the lists", Title: "update etcd.conf"},
		{State: journal.Skipped, Step: 5, Of: 12, Stage: "update the lists", Title: "update etcdctl.sh"},
		{State: journal.Warned, Detail: "afterwards run: reloadConfig", FollowUp: true},
		{State: journal.Warned, Detail: "an even number of voters bears no more failures than one less, which is one thing to think of"},
		{State: journal.Finished, Procedure: "addMember " + h},
	}
}

func TestTerminal(t *testing.T) {
	require.Equal(t, `18:49:00 UTC addMember 10.10.10.13: cluster 1f, plan abc
18:49:02 UTC 1/3 announce as learner
18:49:05 UTC 2/3 promote to voter
18:49:09 UTC 3/3 update the lists (nothing to change)
18:49:11 UTC warning: an even number of voters bears no more failures than one
             less, which is one thing to think of
18:49:12 UTC addMember 10.10.10.13: done
`, printedFor(t, false, steps()...))
}

// Steps of a batch are all recorded before the first is done.
func TestTerminalPrintsEachStepOnce(t *testing.T) {
	var records []journal.Record
	for _, state := range []journal.State{journal.Recorded, journal.Answered, journal.Done} {
		for i, title := range []string{"write ca.crt", "write server.key"} {
			r := journal.Record{State: state, Step: i + 1, Of: 2, Title: title}
			if state == journal.Answered {
				r.Detail = "written"
			}
			records = append(records, r)
		}
	}
	for _, tty := range []bool{false, true} {
		require.Equal(t, "18:49:04 UTC   write ca.crt: written\n18:49:05 UTC   write server.key: written\n", printedFor(t, tty, records...))
	}
}

func TestBriefDropsRawRPCErrors(t *testing.T) {
	for raw, want := range map[string]string{
		"it does not answer: " + fake.RefusedRPC:                 "it does not answer: connection refused",
		"a: " + fake.RefusedRPC + "; b: " + fake.RefusedRPC:      "a: connection refused; b: connection refused",
		"no quorum (a: " + fake.RefusedRPC + "), and no leader":  "no quorum (a: connection refused), and no leader",
		"etcd said " + strconv.Quote(fake.RefusedRPC) + ": wait": `etcd said "connection refused": wait`,
		"a: context deadline exceeded":                           "a: timed out",
		"5000 entries behind":                                    "5000 entries behind",

		"rpc error: code = Unknown desc = something new":                                                       "something new",
		"rpc error: code = Unavailable desc = dial tcp 10.0.0.1:2379: connection refused. It is rolled back":   "connection refused. It is rolled back",
		"rpc error: code = Unavailable desc = error reading from server: EOF":                                  "connection closed",
		"rpc error: code = Unavailable desc = etcdserver: unhealthy cluster (explained)":                       "etcdserver: unhealthy cluster (explained)",
		`rpc error: code = Unavailable desc = connection error: desc = "transport: x509: expired" (explained)`: "x509: expired (explained)",
	} {
		require.Equal(t, want, journal.Record{Detail: raw}.Brief())
	}
}

func TestTerminalKeepsRawErrorsForVerbose(t *testing.T) {
	wait := journal.Record{State: journal.Waiting, Detail: fake.RefusedRPC}
	require.Equal(t, "18:49:00 UTC   waiting: connection refused\n", printedFor(t, false, wait))
	var b strings.Builder
	term := output.NewTerminal(&b, false, time.UTC)
	term.Verbose = true
	for _, r := range append(steps(), wait) {
		require.NoError(t, term.Append(r))
	}
	for _, want := range []string{fake.RefusedRPC, "skipped: save a snapshot", "starting: add as learner", "2/12 add as learner: member 2f (0.4s)"} {
		require.Contains(t, strings.Join(strings.Fields(b.String()), " "), want)
	}
}

func TestTerminalShowsOnlyLongWaits(t *testing.T) {
	waits := func(n int, r journal.Record) []journal.Record {
		r.State, r.Detail = journal.Waiting, "connection refused"
		return slices.Repeat([]journal.Record{r}, n)
	}
	count := func(records ...[]journal.Record) int {
		return strings.Count(printedFor(t, false, slices.Concat(records...)...), "waiting")
	}
	start := journal.Record{Step: 1, Title: "start"}
	require.Equal(t, 0, count(waits(10, start)))
	require.Equal(t, 1, count(waits(11, start)))
	require.Equal(t, 3, count(waits(35, start)), "again every ten seconds")
	require.Equal(t, 0, count(waits(8, start), waits(8, journal.Record{Step: 2, Title: "start"})), "each step has its own wait")

	other := []journal.Record{{State: journal.Waiting, Step: 1, Title: "start", Detail: "it is in a crash loop"}}
	require.Equal(t, 2, count(waits(11, start), other), "another reason of a long wait is printed at once")

	settled := journal.Record{Title: "settled", Safeguard: "settled"}
	done := []journal.Record{{State: journal.Done, Step: 1}}
	require.Equal(t, 0, count(waits(6, settled), done, waits(6, settled)))
	require.Equal(t, 1, count(waits(12, settled)))

	patroni := journal.Record{Step: 1, StepID: plan.StepCheckPostgres}
	require.Equal(t, 0, count(waits(21, patroni)), "two of Patroni's loops")
	require.Equal(t, 1, count(waits(26, patroni)))
	require.Equal(t, 1, count(waits(1, journal.Record{Step: 1, StepID: plan.StepSoak})))
}

func TestGoodRunHasNoWaitAndNoWarning(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		op, add := g.Operator(), membership.AddMember{Host: fake.Hosts[3]}
		res, err := op.Do(add)
		require.NoError(g.T, err)
		require.Contains(g.T, op.Transcript(), " waiting ")
		printed := op.Printed(add, res, err)
		require.NotRegexp(g.T, `waiting:|warning:`, printed)
		require.Contains(g.T, printed, "Next: 4 voters tolerate no more failures than 3")
	})
}

// The engine has to repeat the record of a wait whose reason does not change.
func TestRunShowsAWaitThatDoesNotEnd(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Callers = []string{"10.10.10.50:4711"}
		}
		op, migrate := g.Operator(), fake.To(4, 5, 6)
		op.Site.Deadlines[plan.Following] = 30 * time.Second
		res, err := op.Do(migrate)
		require.ErrorIs(g.T, err, plan.ErrRefused)
		require.Contains(g.T, op.Printed(migrate, res, err), "waiting: these clients are connected only")
	})
}

func TestTerminalWarnsOnce(t *testing.T) {
	began := journal.Record{State: journal.Began}
	spare := journal.Record{State: journal.Warned, Detail: "waived spare: none may fail"}
	even := journal.Record{State: journal.Warned, Detail: "an even number of voters"}
	require.Equal(t, 2, strings.Count(printedFor(t, false, began, spare, even, spare), "warning"))
	require.Equal(t, 2, strings.Count(printedFor(t, false, began, spare, began, spare), "warning"), "each run tells its own")
}

func TestTerminalNamesAWaiverOnceForEachHost(t *testing.T) {
	waived := func(found string) journal.Record {
		return journal.Record{State: journal.Warned, Safeguard: "x", Detail: "waived x: " + found}
	}
	printed := printedFor(t, false, waived("10.0.0.1 has revision 7"), waived("10.0.0.1 has revision 8"), waived("10.0.0.2 has revision 8"))
	require.Equal(t, 2, strings.Count(printed, "warning"), printed)
}

func TestTerminalLinesFit(t *testing.T) {
	long := strings.Repeat("a long reason ", 12)
	records := append(steps(), journal.Record{State: journal.Answered, Step: 4, Of: 12, Title: "promote", Detail: long},
		journal.Record{State: journal.Waiting, Step: 4, Of: 12, Title: "promote", Detail: long})
	for _, tty := range []bool{false, true} {
		for line := range strings.SplitSeq(printedFor(t, tty, records...), "\n") {
			require.LessOrEqual(t, utf8.RuneCountInString(line), 80, line)
		}
	}
}

// Output from a host cannot move the cursor, and is escaped to ASCII unless the caller allows
// other characters.
func TestPlain(t *testing.T) {
	require.Equal(t, `\x1b[2J\ufffdx\u00fc`, textfmt.Plain("\x1b[2J\ufffdx\u00fc", true))
	require.Equal(t, `\x1b[2Jxü`, textfmt.Plain("\x1b[2Jxü", false))
	require.Equal(t, `\xff\r`, textfmt.Plain("\xff\r", false))
	require.Equal(t, "a\n\tb", textfmt.Plain("a\n\tb", true))
	out := printedFor(t, false, journal.Record{State: journal.Waiting, Step: 1, Detail: "\x1b]0;owned\aü"})
	for _, r := range out {
		require.True(t, r == '\n' || r >= ' ' && r < 0x7f, "%q", out)
	}
}

func FuzzPlain(f *testing.F) {
	f.Add("\x1b[0m ü \xff\n")
	f.Fuzz(func(t *testing.T, s string) {
		for _, r := range textfmt.Plain(s, true) {
			require.True(t, r == '\n' || r == '\t' || r >= ' ' && r < 0x7f)
		}
		again := textfmt.Plain(s, false)
		require.Equal(t, again, textfmt.Plain(again, false))
	})
}

// A closed terminal interrupts the run.
func TestTerminalGone(t *testing.T) {
	for _, j := range []journal.Journal{output.NewTerminal(fake.BrokenPipe{}, false, time.UTC), output.JSONLines(fake.BrokenPipe{})} {
		err := j.Append(journal.Record{State: journal.Began})
		require.ErrorIs(t, err, plan.ErrInterrupted)
		require.ErrorIs(t, err, io.ErrClosedPipe)
		require.Equal(t, 130, output.ExitStatus(err, true))
	}
}

func TestJSONLines(t *testing.T) {
	var b strings.Builder
	j := output.JSONLines(&b)
	for _, r := range steps() {
		require.NoError(t, j.Append(r))
	}
	lines := strings.Split(strings.TrimSpace(b.String()), "\n")
	require.Len(t, lines, len(steps()))
	var r journal.Record
	require.NoError(t, json.Unmarshal([]byte(lines[3]), &r))
	require.Equal(t, steps()[3], r)
}

func TestHeader(t *testing.T) {
	one := func(s string) string { return strings.Join(strings.Fields(s), " ") }
	require.Equal(t, "PROD pigsty.yml, cluster etcd (1f), etcd 3.7.3, 3 of 3 voters alive, 1 more may fail, leader 10.10.10.10", one(output.Header(fake.ClusterView(3, 0, 0), "PROD")))
	require.Contains(t, one(output.Header(fake.ClusterView(3, 1, 1), "LAB")), "2 of 3 voters alive, none may fail, leader 10.10.10.11, learner 10.10.10.13")
	require.Contains(t, one(output.Header(fake.ClusterView(3, 2, 0), "LAB")), "1 of 3 voters alive, NO QUORUM")
	require.Contains(t, one(output.Header(fake.ClusterView(5, 0, 0), "LAB")), "2 more may fail")
	require.Equal(t, "LAB pigsty.yml, cluster etcd: no member answers\n", output.Header(fake.ClusterView(0, 0, 0), "LAB"))
	v := fake.ClusterView(3, 0, 0)
	v.Looks[0].Alarms = []string{"memberID:1 alarm:NOSPACE"}
	require.Contains(t, one(output.Header(v, "LAB")), "ALARM memberID:1 alarm:NOSPACE")
	for line := range strings.SplitSeq(output.Header(v, "LAB"), "\n") {
		require.LessOrEqual(t, len(line), 80)
	}
}

func TestEveryWaitHasItsReason(t *testing.T) {
	for _, step := range []int{0, 1} {
		wait := journal.Record{State: journal.Waiting, Step: step, Title: "restart", Detail: "the member does not answer yet"}
		printed := printedFor(t, false, slices.Repeat([]journal.Record{wait}, 25)...)
		require.Equal(t, 3-step, strings.Count(printed, wait.Detail), printed)
		fake.RequireSaidOnce(t, printed)
	}
}

func TestWarningsHaveNoRawErrors(t *testing.T) {
	warning := journal.Record{State: journal.Warned, Detail: "db1: " + fake.RefusedRPC}
	require.Equal(t, "18:49:00 UTC warning: db1: connection refused\n", printedFor(t, false, warning))
	p := plan.Plan{Warnings: advice.NewNotes(warning.Detail)}
	require.Contains(t, p.Details(view.View{}), "warning: db1: connection refused\n")
}

func TestAlarmListHasNoRawErrors(t *testing.T) {
	text := maintenance.AlarmReport{
		Alarms:    []maintenance.AlarmStatus{{Kind: "NOSPACE", Cause: "no answer: " + fake.RefusedRPC}},
		Databases: []maintenance.Database{{Host: "db1", Problem: fake.RefusedRPC}},
	}.Text()
	require.Equal(t, 2, strings.Count(text, ": connection refused\n"), text)
	require.NotContains(t, text, "rpc")
}

func TestRunNamesNoClusterBeforeThereIsOne(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		op, create := g.Operator(), g.Create()
		res, err := op.Do(create)
		require.Regexp(g.T, `createCluster: plan [0-9a-f]+\n`, op.Printed(create, res, err))
	})
}

func TestParallelStageThatActsIsNotCalledUnchanged(t *testing.T) {
	const stage = "update the lists"
	printed := printedFor(t, false,
		journal.Record{State: journal.Skipped, Step: 5, Of: 12, Stage: stage, Title: "update etcdctl.sh"},
		journal.Record{State: journal.Recorded, Step: 4, Of: 12, Stage: stage, Title: "update etcd.conf"},
	)
	require.Contains(t, printed, "3/3 "+stage+"\n")
}
