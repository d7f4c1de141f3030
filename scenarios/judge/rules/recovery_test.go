package rules

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
)

// changesOf reads changes such as a=1@2. The value - is a deletion, and ttl has a lease. A key that begins
// with m is a marker.
func changesOf(text string) (all []KeyChange) {
	for _, word := range strings.Fields(text) {
		key, rest, _ := strings.Cut(word, "=")
		value, number, _ := strings.Cut(rest, "@")
		if key[0] == 'm' {
			key = MarkerPrefix + key
		}
		revision, _ := strconv.ParseInt(number, 10, 64)
		all = append(all, KeyChange{key, revision, sha256.Sum256([]byte(value)), value == "-", value == "ttl"})
	}
	return all
}

func TestRestoredCopy(t *testing.T) {
	const past = "a=1@2 declared=1@3 leader=ttl@4 m1=@5 m2=@6 a=2@7 b=1@8 a=-@9"
	for name, c := range map[string]struct {
		now       string
		surviving int64
		noBackup  bool
		rollsBack bool   // the scenario declares every key
		want      string // a part of the error or of the cost
	}{
		"backup":                  {now: "a=1@2 declared=1@3 leader=ttl@4 m1=@5", want: "the backup lacked 3 "},
		"later backup":            {now: "a=2@7 declared=1@3 m1=@5 m2=@6", want: "the backup lacked 2 "},
		"last change is a delete": {now: "b=1@8 declared=1@3 m1=@5 m2=@6", want: "the backup lacked 0 "},
		"keys that may go":        {now: "a=1@2 m1=@5", want: "the backup lacked 3 "},
		"key written again":       {now: "a=new@900 m1=@5", want: "the backup lacked 3 "},
		"key deleted":             {now: "declared=1@3 m1=@5", want: `lacks 1 key of the restored copy, such as "a"`},
		"export and import":       {now: "a=1@40 declared=1@41", want: "the backup lacked 3 "},
		"empty":                   {want: "came back empty"},
		"empty on purpose":        {noBackup: true, want: "the earlier data is gone"},
		"unknown backup":          {now: "other=1@2", want: "undecided: the cluster has keys, but none from before"},
		"survivor discarded":      {now: "a=1@2 m1=@5", surviving: 8, want: "discarded 2 writes that had survived on S"},
		"intended rollback":       {now: "a=1@2 m1=@5", surviving: 9, rollsBack: true, want: "the recovered data lacked 3 "},
		"survivor emptied":        {noBackup: true, surviving: 2, want: "discarded 1 write"},
		"survivor has no more":    {now: "a=1@2 m1=@5", surviving: 6, want: "the recovered data lacked 3 "},
		"survivor kept":           {now: "b=1@8 m1=@5 m2=@6", surviving: 9, want: `cost "", error: <nil>`},
	} {
		k := keyComparison{past: changesOf(past), now: map[string]KeyChange{}}
		k.mayGo = func(key string) bool { return key == "declared" }
		k.isDeclared = func(string) bool { return c.rollsBack }
		for _, change := range changesOf(c.now) {
			k.now[change.Key] = change
		}
		d := Disaster{Surviving: c.surviving}
		if c.surviving > 0 {
			d.Survivor = "S"
		}
		cost, err := d.judgeCopy(k, k.restoredRevision(), !c.noBackup)
		require.Contains(t, fmt.Sprintf("cost %q, error: %v", cost, err), c.want, name)
	}
}

func TestScriptAnswersForOutagesAfterTheRecovery(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	outages := []quorum.Outage{{Span: quorum.Span{From: at(1)}}, {Span: quorum.Span{From: at(20)}}, {Span: quorum.Span{From: at(40)}}, {Span: quorum.Span{From: at(60)}}}
	memberships := []quorum.Membership{
		{At: at(0), Voters: []string{"A", "B", "C"}},
		{At: at(20), Voters: []string{"A", "B"}},
		{At: at(30), Voters: []string{"A", "B", "C"}},
		{At: at(50), Voters: []string{"A", "B"}},
	}
	for i, o := range outages {
		outages[i] = Disaster{Served: at(10)}.excuse(o, memberships)
	}
	require.Equal(t, quorum.Disaster, outages[0].Excuse)
	require.Equal(t, quorum.FewVoters, outages[1].Excuse)
	require.Empty(t, outages[2].Excuse)
	require.Empty(t, outages[3].Excuse, "the script has given up the third voter again")
}

func TestFirstExitAfterTheScriptBegan(t *testing.T) {
	entry := func(second, level, message string) string {
		return `{"level":"` + level + `","ts":"2026-01-02T03:04:` + second + `.000Z","msg":"` + message + `"}` + "\n"
	}
	at := func(second int) time.Time { return time.Date(2026, 1, 2, 3, 4, second, 0, time.UTC) }
	log := entry("01", "fatal", "denied") + entry("20", "fatal", "denied") + entry("25", "fatal", "denied")
	exit := FirstExit(log, at(10))
	require.Equal(t, "denied", exit.Text)
	require.True(t, at(20).Equal(exit.At), exit.At)
	untimed := FirstExit(entry("20", "info", "starting")+"panic: denied\n", at(10))
	require.True(t, at(20).Equal(untimed.At), untimed)
	require.Zero(t, FirstExit(log, at(30)))
	require.Zero(t, FirstExit(log+entry("28", "info", "ready to serve client requests"), at(10)))
}

func TestLockoutMustLastUntilTheEnd(t *testing.T) {
	written := workload.Op{Kind: workload.Put, Outcome: workload.OK}
	rejected := workload.Op{Return: time.Second, Outcome: workload.Fail, Error: "etcdserver: user name is empty"}
	refused := workload.Op{Outcome: workload.Fail, Error: "connection refused"}
	h := &workload.History{Ops: []workload.Op{written, rejected, rejected, refused}}
	cause, since := LockoutIn(h)
	require.Contains(t, cause, "authentication was enabled")
	require.Equal(t, time.Second, h.Offset(since))
	for _, later := range []workload.Op{written, refused} {
		cause, _ := LockoutIn(&workload.History{Ops: []workload.Op{rejected, later}})
		require.Empty(t, cause)
	}
}

func TestStopIsDatedByItsSignal(t *testing.T) {
	signal := func(second string) string {
		return `{"level":"info","ts":"2026-01-02T03:04:` + second + `.000Z","msg":"received signal; shutting down"}` + "\n"
	}
	at := func(second int) time.Time { return time.Date(2026, 1, 2, 3, 4, second, 0, time.UTC) }
	log := signal("01") + signal("20") + signal("30")
	require.True(t, at(20).Equal(LastSignal(log, at(22))))
	require.Zero(t, LastSignal(log, at(50)), "that signal has ended an earlier process")
}
