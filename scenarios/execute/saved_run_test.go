package execute

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// saveRun saves a run as a scenario does, and returns its directory. The run has a workload on
// three real members, and the journal of one etcdrill process that added the third member.
func saveRun(t *testing.T, spoil func(t *testing.T, ex *Executor)) string {
	t.Helper()
	c, err := loopback.Start(t.Context(), t.TempDir(), loopback.Host(), t.Name(), 3)
	require.NoError(t, err)
	defer c.Close()
	dir, err := result.MakeDir(t.TempDir(), time.Now())
	require.NoError(t, err)
	sum := &result.Summary{Verdict: result.Pass, Name: "test", Seed: 4, Began: time.Now(), Dir: string(dir), Procedures: []result.Procedure{}, Checks: []result.Finding{}, Unknown: []string{}}
	require.NoError(t, dir.Begin(*sum))
	log, err := workload.CreateLog(dir.Path(result.HistoryFile))
	require.NoError(t, err)
	dial := workload.Dialer{}.Dial
	profile := workload.Everything()
	profile.LeaseTTL, profile.Rate = time.Second, 200 // an unlimited rate starves other tests
	load, err := workload.Start(t.Context(), workload.Spec{Profile: profile, Seed: 4, Prefix: judge.LoadPrefix, Endpoints: workload.Fixed(c.Endpoints()...), Dial: dial}, log)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return load.Acked() >= 100 }, time.Minute, 10*time.Millisecond, "there is something to judge")
	ex := &Executor{Evidence: judge.Evidence{Summary: sum, Dir: dir}}
	ex.History, err = load.Stop()
	require.NoError(t, err)
	e, err := check.Collect(t.Context(), check.Query{Endpoints: c.Endpoints(), Dial: dial, History: ex.History, Intended: c.PeerURLs(), Log: true, Hash: true})
	require.NoError(t, err)

	began := time.Now()
	host := loopback.Host() // the host of all three members
	journal := []journal.Record{
		{Time: began, Seq: 1, State: journal.Began},
		{Time: began, Seq: 2, Step: 1, State: journal.Recorded, Act: plan.Promote{Host: host}.String(), ActKind: plan.ActPromote, ActHost: host},
		{Time: began, Seq: 3, Step: 1, State: journal.Answered, Act: plan.Promote{Host: host}.String(), ActKind: plan.ActPromote, ActHost: host},
		{Time: began, Seq: 4, Step: 1, State: journal.Done},
		{Time: began, Seq: 5, State: journal.Finished},
	}
	require.NoError(t, dir.AppendJournal(journal))
	ex.Results = []invocationResult{{Invocation: Invocation{Name: "addMember"}, args: []string{"addMember", host}, Verdict: result.Pass,
		Outcome: rig.Outcome{Journal: journal, Began: began, Ended: time.Now()}, before: []string{}, after: []string{host}}}
	e.Taken = time.Now()
	ex.Collected = e
	if spoil != nil {
		spoil(t, ex)
	}
	ex.RunCheckers(t.Context(), ex.Collected, check.ForLoad(ex.Collected)...)
	ex.checkCommands(t.Context())
	ex.summarize()
	require.NoError(t, result.WriteSummary(sum))
	require.NoError(t, dir.SaveEvidence(ex.Collected))
	return string(dir)
}

// Checking a saved run gives the same result as the live run.
func TestCheckComesToTheSame(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, row := range map[string]struct {
		spoil  func(t *testing.T, ex *Executor)
		want   result.Verdict
		reason string
	}{
		"pass": {nil, result.Pass, ""},
		"a key is gone": {func(t *testing.T, ex *Executor) {
			final := ex.Collected.Views[1].Final
			i := slices.IndexFunc(ex.History.Ops, func(o workload.Op) bool {
				return o.Acked() && final[o.Key].ModRevision == o.Revision
			})
			require.GreaterOrEqual(t, i, 0)
			delete(final, ex.History.Ops[i].Key)
		}, result.Violation, "1 acknowledged write is missing"},
		"a voter did not answer": {func(t *testing.T, ex *Executor) { ex.Collected.Views[2].Err = "no answer" }, result.Unknown, "no answer"},
		"an operator failed": {func(t *testing.T, ex *Executor) {
			result.Blame(ex.Summary, result.Violation, "addMember: exit status 1")
		}, result.Violation, "addMember: exit status 1"},
		"the lab failed": {func(t *testing.T, ex *Executor) { result.Blame(ex.Summary, result.Infra, "take the lab down: no") }, result.Infra, "take the lab down: no"},
		"the lab's own check failed": {func(t *testing.T, ex *Executor) {
			f := result.Finding{Checker: "inventory-agrees", Verdict: result.Violation, Reason: "it lists others"}
			ex.Summary.Checks = append(ex.Summary.Checks, f)
			result.BlameFinding(ex.Summary, f)
		}, result.Violation, "inventory-agrees: it lists others"},
		"the journal has a hole": {func(t *testing.T, ex *Executor) { ex.Results[0].Outcome.Journal[3].Seq = 9; rewriteJournal(t, ex) }, result.Violation, "journal-truthful"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := saveRun(t, row.spoil)
			var live result.Summary
			b, err := os.ReadFile(filepath.Join(dir, result.SummaryFile))
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(b, &live))
			require.Equal(t, row.want, live.Verdict, "%v", live.Reasons)

			again, err := judge.Check(t.Context(), dir)
			require.NoError(t, err)
			require.Equal(t, row.want, again.Verdict, "%v", again.Reasons)
			require.Equal(t, live.LostWrites, again.LostWrites)
			require.ElementsMatch(t, live.Checks, again.Checks)
			require.ElementsMatch(t, live.Reasons, again.Reasons)
			if row.reason != "" {
				require.Contains(t, strings.Join(again.Reasons, "\n"), row.reason)
			}
			names := []string{}
			for _, f := range again.Checks {
				names = append(names, f.Checker)
			}
			require.Subset(t, names, []string{"watches", "leases", "second-opinion", "votes-kept"})
		})
	}
}

func rewriteJournal(t *testing.T, ex *Executor) {
	t.Helper()
	require.NoError(t, os.Remove(ex.Dir.Path(result.JournalFile)))
	require.NoError(t, ex.Dir.AppendJournal(ex.Results[0].Outcome.Journal))
}

// A directory that is not a run, has another schema, or is truncated, corrupt or modified
// gives a clear error and never passes.
func TestCheckNeverPassesWhatIsNoRun(t *testing.T) {
	t.Parallel()
	good := saveRun(t, nil)
	edit := func(name string, change func(b []byte) []byte) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) {
			path := filepath.Join(dir, name)
			b, err := os.ReadFile(path)
			require.NoError(t, err)
			changed := change(slices.Clone(b))
			require.NotEqual(t, b, changed)
			require.NoError(t, os.WriteFile(path, changed, 0o644))
		}
	}
	replace := func(old, new string) func([]byte) []byte {
		return func(b []byte) []byte { return bytes.Replace(b, []byte(old), []byte(new), 1) }
	}
	cut := func(n int) func([]byte) []byte { return func(b []byte) []byte { return b[:len(b)-n] } }
	remove := func(name string) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) { require.NoError(t, os.Remove(filepath.Join(dir, name))) }
	}
	// resum changes a file and updates its checksum in evidence.json.
	resum := func(name string, change func([]byte) []byte) func(t *testing.T, dir string) {
		return func(t *testing.T, dir string) {
			was, err := result.Dir(dir).Sum(name)
			require.NoError(t, err)
			edit(name, change)(t, dir)
			now, err := result.Dir(dir).Sum(name)
			require.NoError(t, err)
			edit(result.EvidenceFile, replace(was, now))(t, dir)
		}
	}
	for name, row := range map[string]struct {
		spoil    func(t *testing.T, dir string)
		sentinel error // nil if Check returns a verdict
		want     string
	}{
		"no run.json":                {remove(result.RunFile), result.ErrNoRun, "there is no run.json in it"},
		"passed among several":       {func(t *testing.T, dir string) { remove(result.RunFile)(t, dir); remove(result.HistoryFile)(t, dir) }, result.ErrNoRun, "run the scenario alone"},
		"run of another schema":      {edit(result.RunFile, replace(`"etcdrill_run": 1`, `"etcdrill_run": 2`)), result.ErrNoRun, "schema 2 in run.json, this program reads 1"},
		"run.json is no JSON":        {edit(result.RunFile, cut(5)), result.ErrDamaged, "run.json"},
		"evidence of another schema": {edit(result.EvidenceFile, replace(`"etcdrill_evidence": 1`, `"etcdrill_evidence": 7`)), result.ErrNoRun, "schema 7 in evidence.json, this program reads 1"},
		"evidence truncated":         {edit(result.EvidenceFile, cut(40)), result.ErrDamaged, "evidence.json: unexpected end of JSON input"},
		"evidence without files":     {edit(result.EvidenceFile, replace(`"summary.json"`, `"summary"`)), result.ErrDamaged, "does not list summary.json"},
		"history truncated":          {edit(result.HistoryFile, cut(40)), result.ErrDamaged, "history.jsonl has changed since the run ended"},
		"history changed":            {edit(result.HistoryFile, replace(`"outcome":"ok"`, `"outcome":"no"`)), result.ErrDamaged, "history.jsonl has changed"},
		"history gone":               {remove(result.HistoryFile), result.ErrDamaged, "history.jsonl"},
		"events gone":                {remove(result.EventsFile), result.ErrDamaged, "events.jsonl"},
		"journal truncated":          {edit(result.JournalFile, cut(40)), result.ErrDamaged, "journal.jsonl has changed"},
		"summary changed":            {edit(result.SummaryFile, replace(`"seed": 4`, `"seed": 5`)), result.ErrDamaged, "summary.json has changed"},
		"history of another schema":  {resum(result.HistoryFile, replace(`"etcdrill_history":2`, `"etcdrill_history":1`)), result.ErrNoRun, "schema 1, this program reads 2"},
		"events of another schema":   {resum(result.EventsFile, replace(`"etcdrill_events":1`, `"etcdrill_events":3`)), result.ErrNoRun, "schema 3, this program reads 1"},
		"history corrupt":            {resum(result.HistoryFile, replace(`"outcome":"ok"`, `"outcome":"no"`)), result.ErrDamaged, "history is corrupt"},
		"journal of fewer":           {resum(result.JournalFile, func([]byte) []byte { return nil }), result.ErrDamaged, "journal.jsonl ends before the records of addMember"},
		"cut off":                    {remove(result.EvidenceFile), nil, "the run was interrupted before its evidence was collected"},
		"cut off, history truncated": {func(t *testing.T, dir string) {
			remove(result.EvidenceFile)(t, dir)
			edit(result.HistoryFile, cut(40))(t, dir)
		}, nil, "history is truncated"},
		"cut off before any load": {func(t *testing.T, dir string) {
			remove(result.EvidenceFile)(t, dir)
			remove(result.HistoryFile)(t, dir)
		}, nil, "interrupted"},
		"cut off, history corrupt": {func(t *testing.T, dir string) {
			remove(result.EvidenceFile)(t, dir)
			edit(result.HistoryFile, replace(`"outcome":"ok"`, `"outcome":"no"`))(t, dir)
		}, result.ErrDamaged, "history is corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "run")
			require.NoError(t, os.CopyFS(dir, os.DirFS(good)))
			row.spoil(t, dir)
			sum, err := judge.Check(t.Context(), dir)
			require.NotEqual(t, result.Pass, sum.Verdict)
			if row.sentinel == nil {
				require.NoError(t, err)
				require.Equal(t, result.Unknown, sum.Verdict)
				require.Contains(t, strings.Join(sum.Reasons, "\n"), row.want)
				return
			}
			require.ErrorIs(t, err, row.sentinel)
			require.ErrorContains(t, err, row.want)
			require.NotEqual(t, errors.Is(err, result.ErrNoRun), errors.Is(err, result.ErrDamaged), "one or the other")
		})
	}
	_, err := judge.Check(t.Context(), t.TempDir())
	require.ErrorIs(t, err, result.ErrNoRun)
	_, err = judge.Check(t.Context(), filepath.Join(t.TempDir(), "nowhere"))
	require.ErrorIs(t, err, result.ErrNoRun)
	require.ErrorContains(t, err, "there is no such directory")
	_, err = judge.Check(t.Context(), filepath.Join(good, result.SummaryFile))
	require.ErrorIs(t, err, result.ErrNoRun)
	require.ErrorContains(t, err, "it is a file")
}

// A violation is also detected in the files of an interrupted run.
func TestCutOffRunCanBeAViolation(t *testing.T) {
	t.Parallel()
	dir := saveRun(t, nil)
	require.NoError(t, os.Remove(filepath.Join(dir, result.EvidenceFile)))
	h, err := workload.ReadHistory(filepath.Join(dir, result.HistoryFile))
	require.NoError(t, err)
	i := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Kind == workload.Txn && o.Done })
	h.Ops[i].Expect++
	f, err := os.Create(filepath.Join(dir, result.HistoryFile))
	require.NoError(t, err)
	_, err = h.WriteTo(f)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	sum, err := judge.Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, result.Violation, sum.Verdict)
	require.Contains(t, strings.Join(sum.Reasons, "\n"), "had the wrong result")
}
