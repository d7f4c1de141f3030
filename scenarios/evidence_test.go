package scenarios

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

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/lab/workload/loopback"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/host"
)

// stored writes records to a journal and reads them again.
func stored(t *testing.T, records ...sop.Record) []sop.Record {
	dir := runDir(t.TempDir())
	require.NoError(t, dir.journal(records))
	read, err := readJournal(dir.path(journalFile))
	require.NoError(t, err)
	return read
}

// An action has the same effect whether a journal has its kind, or only its old wording.
func TestEffects(t *testing.T) {
	asReleased := strings.NewReplacer("enable a downgrade to", "let the cluster go down to",
		"transfer the leadership", "move the leadership", "update the endpoints", "refresh the endpoints")
	for _, row := range []struct {
		act  sop.Act
		want check.Effect
		host string
	}{
		{sop.AddLearner{Host: "10.10.10.13"}, check.AddsLearner, "10.10.10.13"},
		{sop.Promote{Host: "10.10.10.13"}, check.Promotes, "10.10.10.13"},
		{sop.Expel{ID: 0xabc, Host: "fd00::12"}, check.RemovesMember, "fd00::12"},
		{sop.Downgrade{To: "3.5"}, check.TurnsVersion, ""},
		{sop.MoveLeader{From: "10.10.10.10"}, check.MovesLeader, ""},
		{sop.CancelDowngrade{}, check.TurnsVersion, ""},
		{sop.On{Host: "10.10.10.12", Act: host.SetAside{Path: "/data/etcd"}}, check.TakesData, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Delete{Path: "/data/etcd"}}, check.TakesData, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Delete{Path: "/data/etcd/.removed-replay"}}, check.Other, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Stop, Unit: "etcd.service"}}, check.StopsMember, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Start, Unit: "etcd.service"}}, check.StartsMember, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Restart, Unit: "etcd.service", NoBlock: true}}, check.RestartsMember, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Stop, Unit: "patroni.service"}}, check.Other, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.Systemctl{Verb: host.Restart, Unit: "vip-manager.service"}}, check.Other, "10.10.10.12"},
		{sop.On{Host: "10.10.10.12", Act: host.WriteFile{Path: "/etc/etcd/etcd.conf"}}, check.Other, "10.10.10.12"},
		{sop.SaveSnapshot{}, check.SavesSnapshot, ""},
		{sop.Refresh{Host: "10.10.10.12", File: sop.Conf}, check.NamesMembers, "10.10.10.12"},
		{sop.MakeCA{}, check.Other, ""},
		{sop.ChangeAuth{Verb: sop.DropRootUser}, check.DropsUser, ""},
		{sop.ChangeAuth{Verb: sop.AddRootUser}, check.MakesUser, ""},
		{sop.ChangeAuth{Verb: sop.GrantRoot}, check.MakesUser, ""},
		{sop.ChangeAuth{Verb: sop.AddRootRole}, check.Other, ""},
	} {
		old := sop.Record{Step: 1, Act: asReleased.Replace(row.act.String())}
		reworded := sop.Record{Step: 1, Act: "other words", ActKind: sop.KindOf(row.act), ActHost: sop.HostOfAct(row.act)}
		for _, r := range recordsOf(stored(t, old, reworded)) {
			require.Equal(t, row.want, r.Effect, "%s: %s", row.act, r.Act)
			require.Equal(t, row.host, r.Host, "%s: %s", row.act, r.Act)
		}
	}
	records := recordsOf(stored(t,
		sop.Record{Seq: 1, State: sop.Warned, Detail: "waived spare: nothing may fail afterwards"},
		sop.Record{Seq: 2, State: sop.Warned, Detail: "an even number of members"},
		sop.Record{Seq: 3, State: sop.Recorded, Step: 4, Title: "promote", Act: sop.Promote{Host: "h"}.String()},
		sop.Record{Seq: 4, State: sop.Done, Step: 4, Title: "promote"},
	))
	require.Equal(t, "spare", records[0].Waived)
	require.Empty(t, records[1].Waived)
	require.Equal(t, check.Record{Seq: 3, Step: 4, Title: "promote", Host: "h", State: check.Recorded, Effect: check.Promotes, Act: "promote the learner on h"}, records[2])
}

func TestAudit(t *testing.T) {
	before := map[string]string{"10.10.10.10:/etc/a": "1", "10.10.10.10:/etc/b": "1", "fd00::1:/c": "1", "inventory": "1"}
	after := map[string]string{"10.10.10.10:/etc/a": "1", "fd00::1:/c": "2", "inventory": "2", "10.10.10.10:/etc/d": "1"}
	require.Equal(t, &check.Audit{Changes: []check.FileChange{
		{Host: "fd00::1", Path: "/c", What: check.Changed},
		{Host: "10.10.10.10", Path: "/etc/b", What: check.Gone},
		{Host: "10.10.10.10", Path: "/etc/d", What: check.New},
		{Path: "inventory", What: check.Changed},
	}}, auditOf(before, after))
	require.Equal(t, &check.Audit{}, auditOf(before, before))
}

// The actions of a second etcdrill process that runs during the first are also checked.
func TestOtherOperatorsAreJudged(t *testing.T) {
	three := []string{"10.10.10.10", "10.10.10.11", "10.10.10.12"}
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	did := func(act sop.Act) []sop.Record {
		var all []sop.Record
		for i, state := range []sop.State{sop.Recorded, sop.Answered, sop.Done} {
			all = append(all, sop.Record{Time: at.Add(time.Duration(i) * time.Second), Seq: i + 1, Step: 1, State: state, Act: act.String(), ActKind: sop.KindOf(act), ActHost: sop.HostOfAct(act)})
		}
		return all
	}
	first := Outcome{Began: at, Ended: at.Add(time.Minute), Journal: did(sop.SaveSnapshot{})}
	second := Outcome{Began: at, Ended: at.Add(5 * time.Second), Journal: did(sop.Expel{ID: 0xabc, Host: three[2]})}
	judged := func(o Outcome) *Summary {
		s := &executor{evidence: evidence{summary: &Summary{Verdict: Pass}}, results: []invocationResult{{invocation: invocation{command: "restart"}, args: []string{"restart"}, outcome: o, before: three, after: three}}}
		s.judgeOperators(t.Context())
		return s.summary
	}
	require.Equal(t, Pass, judged(first).Verdict)
	first.Others = []Other{{[]string{"removeMember", three[2]}, second}}
	sum := judged(first)
	require.Equal(t, Violation, sum.Verdict)
	require.Contains(t, strings.Join(sum.Reasons, "\n"), "removeMember 10.10.10.12, during restart: after \"remove member abc on 10.10.10.12\" there are 2 voters, 0 of them dead")
}

// An outage is attributed to the run if it can have no other cause.
func TestOutageIsBlamed(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(s int) time.Time { return base.Add(time.Duration(s) * time.Second) }
	h := &workload.History{Header: workload.Header{Base: base, Clients: 1, Prefix: loadPrefix}, Complete: true}
	for s := range 40 {
		if s > 10 && s < 25 {
			continue // no write succeeds
		}
		h.Ops = append(h.Ops, workload.Op{Call: time.Duration(s) * time.Second, Return: time.Duration(s)*time.Second + 1, Kind: workload.Put, Outcome: workload.OK, Revision: int64(s + 2)})
	}
	three := []string{"10.10.10.10", "10.10.10.11", "10.10.10.12"}
	for name, c := range map[string]struct {
		change func(p *invocationResult)
		fault  check.Fault
		blamed bool
	}{
		"undisturbed":                  {func(*invocationResult) {}, check.Fault{}, true},
		"its own death is no excuse":   {func(*invocationResult) {}, check.Fault{Name: "kill the operator", Injected: at(8)}, true},
		"a host was hurt long before":  {func(*invocationResult) {}, check.Fault{Hosts: three[:1], Injected: at(1), Healed: at(2)}, true},
		"a host was hurt":              {func(*invocationResult) {}, check.Fault{Hosts: three[:1], Injected: at(8), Healed: at(9)}, false},
		"a host is hurt still":         {func(*invocationResult) {}, check.Fault{Hosts: three[:1], Injected: at(1)}, false},
		"two members":                  {func(p *invocationResult) { p.before = three[:2] }, check.Fault{}, false},
		"a row that says otherwise":    {func(p *invocationResult) { p.available = false }, check.Fault{}, false},
		"no load":                      {func(p *invocationResult) { p.loaded = false }, check.Fault{}, false},
		"all clients have to log in":   {func(p *invocationResult) { p.args = []string{"enableAuth"} }, check.Fault{}, false},
		"it was over when they waited": {func(p *invocationResult) { p.outcome.Ended = at(10) }, check.Fault{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := invocationResult{invocation: invocation{command: "restart", loaded: true, available: true}, args: []string{"restart"}, before: three, after: three,
				quiet: window{at(0), at(5)}, outcome: Outcome{Began: at(5), Ended: at(30)}}
			c.change(&p)
			s := &executor{evidence: evidence{summary: &Summary{Verdict: Pass}, taken: check.Evidence{History: h}}, results: []invocationResult{p}, hurt: func() []check.Fault { return []check.Fault{c.fault} }}
			s.judgeOperators(t.Context())
			if !c.blamed {
				require.Equal(t, Pass, s.summary.Verdict, "%v", s.summary.Reasons)
				return
			}
			require.Equal(t, Violation, s.summary.Verdict)
			require.Contains(t, strings.Join(s.summary.Reasons, "\n"), "available: violation: restart: no write succeeded for 15s")
		})
	}
}

// Linearizable reads must stay available too, and writes must resume after the last fault is
// removed.
func TestReadsAndRecoveryAreJudged(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(s int) time.Time { return base.Add(time.Duration(s) * time.Second) }
	hosts := []string{"10.10.10.10", "10.10.10.11", "10.10.10.12"}
	hurt := func(name string, from, to int) check.Fault {
		return check.Fault{Name: name, Hosts: hosts[:1], Injected: at(from), Healed: at(to)}
	}
	for name, c := range map[string]struct {
		kind     workload.Kind // has no replies between 10 s and 45 s; the other kind always does
		faults   []check.Fault
		end      int
		verdicts string
	}{
		"no reads":               {workload.Get, nil, 60, "no linearizable read succeeded for 35s"},
		"no writes after a cut":  {workload.Put, []check.Fault{hurt("the cut", 8, 12)}, 60, "the cut was removed at 12s, and no write was acknowledged within 30s"},
		"another cut lasts":      {workload.Put, []check.Fault{hurt("the cut", 8, 12), hurt("another", 11, 40)}, 60, ""},
		"another comes":          {workload.Put, []check.Fault{hurt("the cut", 8, 12), hurt("another", 14, 40)}, 60, ""},
		"the load ended earlier": {workload.Put, []check.Fault{hurt("the cut", 8, 12)}, 30, ""},
	} {
		t.Run(name, func(t *testing.T) {
			h := &workload.History{Header: workload.Header{Base: base, Clients: 1, Prefix: loadPrefix}, Complete: true}
			for s := range c.end {
				for _, kind := range []workload.Kind{workload.Put, workload.Get} {
					if kind != c.kind || s <= 10 || s >= 45 {
						h.Ops = append(h.Ops, workload.Op{Call: time.Duration(s) * time.Second, Return: time.Duration(s)*time.Second + 1, Kind: kind, Outcome: workload.OK, Revision: int64(s + 2)})
					}
				}
			}
			p := invocationResult{invocation: invocation{command: "restart", loaded: true, available: true}, args: []string{"restart"}, before: hosts, after: hosts,
				quiet: window{at(0), at(5)}, outcome: Outcome{Began: at(5), Ended: at(c.end - 1)}}
			s := &executor{evidence: evidence{summary: &Summary{Verdict: Pass}, taken: check.Evidence{History: h}}, results: []invocationResult{p}, hurt: func() []check.Fault { return c.faults }}
			s.judgeOperators(t.Context())
			if c.verdicts == "" {
				require.NotEqual(t, Violation, s.summary.Verdict, "%v", s.summary.Reasons)
				return
			}
			require.Equal(t, Violation, s.summary.Verdict)
			require.Contains(t, strings.Join(s.summary.Reasons, "\n"), c.verdicts)
		})
	}
}

// saveRun saves a run as a scenario does, and returns its directory. The run has a workload on
// three real members, and the journal of one etcdrill process that added the third member.
func saveRun(t *testing.T, spoil func(t *testing.T, s *executor)) string {
	t.Helper()
	c, err := loopback.Start(t.Context(), t.TempDir(), loopback.Host(), t.Name(), 3)
	require.NoError(t, err)
	defer c.Close()
	dir, err := makeRunDir(t.TempDir(), time.Now())
	require.NoError(t, err)
	sum := &Summary{Verdict: Pass, Name: "test", Seed: 4, Began: time.Now(), Dir: string(dir), Procedures: []Procedure{}, Checks: []Finding{}, Unknown: []string{}}
	require.NoError(t, dir.begin(*sum))
	log, err := workload.CreateLog(dir.path(historyFile))
	require.NoError(t, err)
	dial := workload.Dialer{}.Dial
	profile := workload.Everything()
	profile.LeaseTTL, profile.Rate = time.Second, 200 // an unlimited rate starves other tests
	load, err := workload.Start(t.Context(), workload.Spec{Profile: profile, Seed: 4, Prefix: loadPrefix, Endpoints: workload.Fixed(c.Endpoints()...), Dial: dial}, log)
	require.NoError(t, err)
	require.Eventually(t, func() bool { return load.Acked() >= 100 }, time.Minute, 10*time.Millisecond, "there is something to judge")
	s := &executor{evidence: evidence{summary: sum, dir: dir}}
	s.history, err = load.Stop()
	require.NoError(t, err)
	e, err := check.Collect(t.Context(), check.Query{Endpoints: c.Endpoints(), Dial: dial, History: s.history, Intended: c.PeerURLs(), Log: true, Hash: true})
	require.NoError(t, err)

	began := time.Now()
	host := loopback.Host() // the host of all three members
	journal := []sop.Record{
		{Time: began, Seq: 1, State: sop.Began},
		{Time: began, Seq: 2, Step: 1, State: sop.Recorded, Act: sop.Promote{Host: host}.String(), ActKind: sop.ActPromote, ActHost: host},
		{Time: began, Seq: 3, Step: 1, State: sop.Answered, Act: sop.Promote{Host: host}.String(), ActKind: sop.ActPromote, ActHost: host},
		{Time: began, Seq: 4, Step: 1, State: sop.Done},
		{Time: began, Seq: 5, State: sop.Finished},
	}
	require.NoError(t, dir.journal(journal))
	s.results = []invocationResult{{invocation: invocation{name: "addMember"}, args: []string{"addMember", host}, verdict: Pass,
		outcome: Outcome{Journal: journal, Began: began, Ended: time.Now()}, before: []string{}, after: []string{host}}}
	e.Taken = time.Now()
	s.taken = e
	if spoil != nil {
		spoil(t, s)
	}
	s.findings(t.Context(), s.taken, check.ForLoad(s.taken)...)
	s.judgeOperators(t.Context())
	s.account()
	require.NoError(t, sum.write())
	require.NoError(t, dir.keep(s.taken))
	return string(dir)
}

// Checking a saved run gives the same result as the live run.
func TestCheckComesToTheSame(t *testing.T) {
	if testing.Short() {
		t.Skip("NOT TESTED: a slow test; go test without -short runs it")
	}
	t.Parallel()
	for name, row := range map[string]struct {
		spoil  func(t *testing.T, s *executor)
		want   Verdict
		reason string
	}{
		"pass": {nil, Pass, ""},
		"a key is gone": {func(t *testing.T, s *executor) {
			final := s.taken.Views[1].Final
			i := slices.IndexFunc(s.history.Ops, func(o workload.Op) bool {
				return o.Acked() && final[o.Key].ModRevision == o.Revision
			})
			require.GreaterOrEqual(t, i, 0)
			delete(final, s.history.Ops[i].Key)
		}, Violation, "1 acknowledged write is missing"},
		"a voter did not answer": {func(t *testing.T, s *executor) { s.taken.Views[2].Err = "no answer" }, Unknown, "no answer"},
		"an operator failed":     {func(t *testing.T, s *executor) { s.summary.blame(Violation, "addMember: exit status 1") }, Violation, "addMember: exit status 1"},
		"the lab failed":         {func(t *testing.T, s *executor) { s.summary.blame(Infra, "take the lab down: no") }, Infra, "take the lab down: no"},
		"the lab's own check failed": {func(t *testing.T, s *executor) {
			f := Finding{Checker: "inventory-agrees", Verdict: Violation, Reason: "it lists others"}
			s.summary.Checks = append(s.summary.Checks, f)
			s.summary.blamed(f)
		}, Violation, "inventory-agrees: it lists others"},
		"the journal has a hole": {func(t *testing.T, s *executor) { s.results[0].outcome.Journal[3].Seq = 9; rewriteJournal(t, s) }, Violation, "journal-truthful"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir := saveRun(t, row.spoil)
			var live Summary
			b, err := os.ReadFile(filepath.Join(dir, summaryFile))
			require.NoError(t, err)
			require.NoError(t, json.Unmarshal(b, &live))
			require.Equal(t, row.want, live.Verdict, "%v", live.Reasons)

			again, err := Check(t.Context(), dir)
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

func rewriteJournal(t *testing.T, s *executor) {
	t.Helper()
	require.NoError(t, os.Remove(s.dir.path(journalFile)))
	require.NoError(t, s.dir.journal(s.results[0].outcome.Journal))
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
			was, err := runDir(dir).sum(name)
			require.NoError(t, err)
			edit(name, change)(t, dir)
			now, err := runDir(dir).sum(name)
			require.NoError(t, err)
			edit(evidenceFile, replace(was, now))(t, dir)
		}
	}
	for name, row := range map[string]struct {
		spoil    func(t *testing.T, dir string)
		sentinel error // nil if Check returns a verdict
		want     string
	}{
		"no run.json":                {remove(runFile), ErrNoRun, "there is no run.json in it"},
		"passed among several":       {func(t *testing.T, dir string) { remove(runFile)(t, dir); remove(historyFile)(t, dir) }, ErrNoRun, "run the scenario alone"},
		"run of another schema":      {edit(runFile, replace(`"etcdrill_run": 1`, `"etcdrill_run": 2`)), ErrNoRun, "schema 2 in run.json, this program reads 1"},
		"run.json is no JSON":        {edit(runFile, cut(5)), ErrDamaged, "run.json"},
		"evidence of another schema": {edit(evidenceFile, replace(`"etcdrill_evidence": 1`, `"etcdrill_evidence": 7`)), ErrNoRun, "schema 7 in evidence.json, this program reads 1"},
		"evidence truncated":         {edit(evidenceFile, cut(40)), ErrDamaged, "evidence.json: unexpected end of JSON input"},
		"evidence without files":     {edit(evidenceFile, replace(`"summary.json"`, `"summary"`)), ErrDamaged, "does not list summary.json"},
		"history truncated":          {edit(historyFile, cut(40)), ErrDamaged, "history.jsonl has changed since the run ended"},
		"history changed":            {edit(historyFile, replace(`"outcome":"ok"`, `"outcome":"no"`)), ErrDamaged, "history.jsonl has changed"},
		"history gone":               {remove(historyFile), ErrDamaged, "history.jsonl"},
		"events gone":                {remove(eventsFile), ErrDamaged, "events.jsonl"},
		"journal truncated":          {edit(journalFile, cut(40)), ErrDamaged, "journal.jsonl has changed"},
		"summary changed":            {edit(summaryFile, replace(`"seed": 4`, `"seed": 5`)), ErrDamaged, "summary.json has changed"},
		"history of another schema":  {resum(historyFile, replace(`"etcdrill_history":2`, `"etcdrill_history":1`)), ErrNoRun, "schema 1, this program reads 2"},
		"events of another schema":   {resum(eventsFile, replace(`"etcdrill_events":1`, `"etcdrill_events":3`)), ErrNoRun, "schema 3, this program reads 1"},
		"history corrupt":            {resum(historyFile, replace(`"outcome":"ok"`, `"outcome":"no"`)), ErrDamaged, "history is corrupt"},
		"journal of fewer":           {resum(journalFile, func([]byte) []byte { return nil }), ErrDamaged, "journal.jsonl ends before the records of addMember"},
		"cut off":                    {remove(evidenceFile), nil, "the run was interrupted before its evidence was collected"},
		"cut off, history truncated": {func(t *testing.T, dir string) { remove(evidenceFile)(t, dir); edit(historyFile, cut(40))(t, dir) }, nil, "history is truncated"},
		"cut off before any load":    {func(t *testing.T, dir string) { remove(evidenceFile)(t, dir); remove(historyFile)(t, dir) }, nil, "interrupted"},
		"cut off, history corrupt": {func(t *testing.T, dir string) {
			remove(evidenceFile)(t, dir)
			edit(historyFile, replace(`"outcome":"ok"`, `"outcome":"no"`))(t, dir)
		}, ErrDamaged, "history is corrupt"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := filepath.Join(t.TempDir(), "run")
			require.NoError(t, os.CopyFS(dir, os.DirFS(good)))
			row.spoil(t, dir)
			sum, err := Check(t.Context(), dir)
			require.NotEqual(t, Pass, sum.Verdict)
			if row.sentinel == nil {
				require.NoError(t, err)
				require.Equal(t, Unknown, sum.Verdict)
				require.Contains(t, strings.Join(sum.Reasons, "\n"), row.want)
				return
			}
			require.ErrorIs(t, err, row.sentinel)
			require.ErrorContains(t, err, row.want)
			require.NotEqual(t, errors.Is(err, ErrNoRun), errors.Is(err, ErrDamaged), "one or the other")
		})
	}
	_, err := Check(t.Context(), t.TempDir())
	require.ErrorIs(t, err, ErrNoRun)
	_, err = Check(t.Context(), filepath.Join(t.TempDir(), "nowhere"))
	require.ErrorIs(t, err, ErrNoRun)
	require.ErrorContains(t, err, "there is no such directory")
	_, err = Check(t.Context(), filepath.Join(good, summaryFile))
	require.ErrorIs(t, err, ErrNoRun)
	require.ErrorContains(t, err, "it is a file")
}

// A violation is also detected in the files of an interrupted run.
func TestCutOffRunCanBeAViolation(t *testing.T) {
	t.Parallel()
	dir := saveRun(t, nil)
	require.NoError(t, os.Remove(filepath.Join(dir, evidenceFile)))
	h, err := workload.ReadHistory(filepath.Join(dir, historyFile))
	require.NoError(t, err)
	i := slices.IndexFunc(h.Ops, func(o workload.Op) bool { return o.Kind == workload.Txn && o.Done })
	h.Ops[i].Expect++
	f, err := os.Create(filepath.Join(dir, historyFile))
	require.NoError(t, err)
	_, err = h.WriteTo(f)
	require.NoError(t, err)
	require.NoError(t, f.Close())
	sum, err := Check(t.Context(), dir)
	require.NoError(t, err)
	require.Equal(t, Violation, sum.Verdict)
	require.Contains(t, strings.Join(sum.Reasons, "\n"), "had the wrong result")
}
