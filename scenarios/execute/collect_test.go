package execute

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// The actions of a second etcdrill process that runs during the first are also checked.
func TestOtherOperatorsAreJudged(t *testing.T) {
	three := []string{"10.10.10.10", "10.10.10.11", "10.10.10.12"}
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	did := func(act plan.Act) []journal.Record {
		var all []journal.Record
		for i, state := range []journal.State{journal.Recorded, journal.Answered, journal.Done} {
			all = append(all, journal.Record{Time: at.Add(time.Duration(i) * time.Second), Seq: i + 1, Step: 1, State: state, Act: act.String(), ActKind: plan.KindOf(act), ActHost: plan.HostOfAct(act)})
		}
		return all
	}
	first := rig.Outcome{Began: at, Ended: at.Add(time.Minute), Journal: did(plan.SaveSnapshot{})}
	second := rig.Outcome{Began: at, Ended: at.Add(5 * time.Second), Journal: did(plan.Expel{ID: 0xabc, Host: three[2]})}
	judged := func(o rig.Outcome) *result.Summary {
		ex := &Executor{Evidence: judge.Evidence{Summary: &result.Summary{Verdict: result.Pass}}, Results: []invocationResult{{Invocation: Invocation{Command: "restart"}, args: []string{"restart"}, Outcome: o, before: three, after: three}}}
		ex.checkCommands(t.Context())
		return ex.Summary
	}
	require.Equal(t, result.Pass, judged(first).Verdict)
	first.Others = []rig.Other{{Args: []string{"removeMember", three[2]}, Outcome: second}}
	sum := judged(first)
	require.Equal(t, result.Violation, sum.Verdict)
	require.Contains(t, strings.Join(sum.Reasons, "\n"), "removeMember 10.10.10.12, during restart: after \"remove member abc on 10.10.10.12\" there are 2 voters, 0 of them dead")
}

// An outage is attributed to the run if it can have no other cause.
func TestOutageIsBlamed(t *testing.T) {
	base := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	at := func(s int) time.Time { return base.Add(time.Duration(s) * time.Second) }
	h := &workload.History{Header: workload.Header{Base: base, Clients: 1, Prefix: judge.LoadPrefix}, Complete: true}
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
		"a row that says otherwise":    {func(p *invocationResult) { p.LimitGaps = false }, check.Fault{}, false},
		"no load":                      {func(p *invocationResult) { p.UnderLoad = false }, check.Fault{}, false},
		"all clients have to log in":   {func(p *invocationResult) { p.args = []string{"enableAuth"} }, check.Fault{}, false},
		"it was over when they waited": {func(p *invocationResult) { p.Outcome.Ended = at(10) }, check.Fault{}, false},
	} {
		t.Run(name, func(t *testing.T) {
			p := invocationResult{Invocation: Invocation{Command: "restart", UnderLoad: true, LimitGaps: true}, args: []string{"restart"}, before: three, after: three,
				quiet: result.Window{From: at(0), To: at(5)}, Outcome: rig.Outcome{Began: at(5), Ended: at(30)}}
			c.change(&p)
			ex := &Executor{Evidence: judge.Evidence{Summary: &result.Summary{Verdict: result.Pass}, Collected: check.Evidence{History: h}}, Results: []invocationResult{p}, injectedFaults: func() []check.Fault { return []check.Fault{c.fault} }}
			ex.checkCommands(t.Context())
			if !c.blamed {
				require.Equal(t, result.Pass, ex.Summary.Verdict, "%v", ex.Summary.Reasons)
				return
			}
			require.Equal(t, result.Violation, ex.Summary.Verdict)
			require.Contains(t, strings.Join(ex.Summary.Reasons, "\n"), "available: violation: restart: no write succeeded for 15s")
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
			h := &workload.History{Header: workload.Header{Base: base, Clients: 1, Prefix: judge.LoadPrefix}, Complete: true}
			for s := range c.end {
				for _, kind := range []workload.Kind{workload.Put, workload.Get} {
					if kind != c.kind || s <= 10 || s >= 45 {
						h.Ops = append(h.Ops, workload.Op{Call: time.Duration(s) * time.Second, Return: time.Duration(s)*time.Second + 1, Kind: kind, Outcome: workload.OK, Revision: int64(s + 2)})
					}
				}
			}
			p := invocationResult{Invocation: Invocation{Command: "restart", UnderLoad: true, LimitGaps: true}, args: []string{"restart"}, before: hosts, after: hosts,
				quiet: result.Window{From: at(0), To: at(5)}, Outcome: rig.Outcome{Began: at(5), Ended: at(c.end - 1)}}
			ex := &Executor{Evidence: judge.Evidence{Summary: &result.Summary{Verdict: result.Pass}, Collected: check.Evidence{History: h}}, Results: []invocationResult{p}, injectedFaults: func() []check.Fault { return c.faults }}
			ex.checkCommands(t.Context())
			if c.verdicts == "" {
				require.NotEqual(t, result.Violation, ex.Summary.Verdict, "%v", ex.Summary.Reasons)
				return
			}
			require.Equal(t, result.Violation, ex.Summary.Verdict)
			require.Contains(t, strings.Join(ex.Summary.Reasons, "\n"), c.verdicts)
		})
	}
}
