package plan_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestEveryFormOfADryRunAgrees(t *testing.T) {
	t.Parallel()
	fails := func(why error) plan.Condition { return func(view.View) error { return why } }
	open := fails(errors.New("not done"))
	for _, tc := range []struct {
		name          string
		need          plan.Safeguard
		waived        []string
		summary, body string
		record        plan.PlanRecord
	}{
		{"holds", plan.Safeguard{Holds: fails(nil)}, nil, "no safeguard refuses it now", "", plan.PlanRecord{}},
		{"refuses", plan.Safeguard{Holds: open}, nil, "REFUSED now, by x", "! x would refuse now", plan.PlanRecord{Refused: []string{"x"}}},
		{"may pass with time", plan.Safeguard{Holds: open, WaitsUpTo: plan.Settling}, nil, "would wait for x", "! x fails now, and a run would wait", plan.PlanRecord{Awaited: []string{"x"}}},
		{"will not pass with time", plan.Safeguard{Holds: fails(&plan.Refusal{Permanent: true}), WaitsUpTo: plan.Settling}, nil, "REFUSED now, by x", "! x would refuse now", plan.PlanRecord{Refused: []string{"x"}}},
		{"waived", plan.Safeguard{Holds: open, Risk: "some"}, []string{"x"}, "only waived safeguards fail", "! x fails, and is waived", plan.PlanRecord{}},
		{"needs root", plan.Safeguard{Holds: fails(&view.Hidden{})}, nil, "the run checks the rest", "? x: ", plan.PlanRecord{NeedRoot: []string{"x"}}},
	} {
		tc.need.Name = "x"
		wait, change := plan.Step{Until: open}, plan.Step{Until: open, Act: plan.EditInventory{}}
		guarded := change
		guarded.Needs = []plan.Safeguard{tc.need}
		for of, p := range map[string]plan.Plan{
			"the plan":         {Needs: guarded.Needs, Stages: []plan.Stage{{Steps: []plan.Step{change}}}},
			"the first change": {Stages: []plan.Stage{{Steps: []plan.Step{wait, guarded}}}},
		} {
			t.Run(tc.name+" for "+of, func(t *testing.T) {
				var v view.View
				v.WaivedSafeguards = tc.waived
				require.Contains(t, p.Summary(v, tc.waived...), tc.summary)
				require.Contains(t, p.Text(v), tc.body)
				rec := p.Record("p", v, tc.waived...)
				require.Equal(t, tc.record, plan.PlanRecord{Refused: rec.Refused, Awaited: rec.Awaited, NeedRoot: rec.NeedRoot})
				require.Len(t, p.Objections(v, tc.waived...), len(rec.Refused))
			})
		}
	}
}

func TestEmptyPlanReportsWhatARunWouldRefuse(t *testing.T) {
	t.Parallel()
	plan := plan.Plan{Reached: []plan.Safeguard{{Name: "x", Holds: func(view.View) error { return errors.New("a host is down") }}}}
	require.Contains(t, plan.Text(view.View{}), "! x would refuse now: a host is down")
	require.NotContains(t, plan.Text(view.View{}), "nothing to do")
	require.Equal(t, "result: a run would be REFUSED now, by x\n  ! a host is down\n", plan.Details(view.View{}))
	require.Len(t, plan.Objections(view.View{}), 1)
}

func TestFullDryRunPredictsTheRefusal(t *testing.T) {
	t.Parallel()
	add := membership.AddMember{Host: fake.Hosts[3]}
	for safeguard, prepare := range map[string]func(*fake.Rig) (undo func()){
		"lock": func(g *fake.Rig) func() {
			kill, _ := g.Hold(g.Other(), add)
			return kill
		},
		"same-hash": func(g *fake.Rig) func() {
			g.Corrupt(fake.Hosts[2])
			return func() {}
		},
	} {
		t.Run(safeguard, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Settle()
				defer prepare(g)()
				before := g.Fingerprint()
				plan, v, err := g.Operator().Runner.ExplainFully(g.T.Context(), add)
				require.NoError(g.T, err)
				require.Contains(g.T, plan.Record("", v).Refused, safeguard)
				require.Equal(g.T, before, g.Fingerprint())
			})
		})
	}
}

func TestRunEndsWithWhatIsLeftToDo(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		ending := func(p plan.Procedure) string {
			res, err := g.Operator().Do(p)
			require.NoError(g.T, err)
			return output.Ending{Procedure: p, Result: res}.Text()
		}
		require.Regexp(g.T, `Safe to walk away.*\nNext: [^:]*:\n +etcdrill rotateCerts -ca=sign\n$`, ending(rotation.RotateAuthority{Phase: view.Trust, Stamp: fake.StampNow()}))
		g.World.Machines[fake.Hosts[3]].PowerOff()
		time.Sleep(6 * time.Second)
		require.Regexp(g.T, `Safe to walk away.*\nNext: [^:]*run\n +etcdrill purgeHost `+fake.Hosts[3], ending(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}))
	})
}

func TestAnUnreachableHostIsReportedOnce(t *testing.T) {
	t.Parallel()
	const problem = "no such host"
	v := view.View{Hosts: []view.HostView{{Name: "node9", Problem: problem}}}
	blank := guard.HostIsBlank("node9")
	disk := plan.Safeguard{Name: "disk", Risk: "some", Holds: func(view.View) error {
		return &plan.Refusal{Host: "node9", Found: "the free space is not known"}
	}}
	other := plan.Safeguard{Name: "other", Risk: "some", Holds: func(view.View) error {
		return errors.New("another cause, with the same words: " + problem)
	}}
	p := plan.Plan{Reached: []plan.Safeguard{other, guard.HostsReachable("node9"), blank, disk}}
	require.Equal(t, []string{"other", "reachable"}, p.Record("p", v).Refused)
	require.NotContains(t, p.Objections(v)[0].Text(), "disk")
}

func TestPlanNamesEachRefusalOnce(t *testing.T) {
	t.Parallel()
	failing := func(name, why string) plan.Safeguard {
		return plan.Safeguard{Name: name, Holds: func(view.View) error { return errors.New(why) }}
	}
	change := plan.Step{Until: failing("", "not done").Holds, Act: plan.EditInventory{}}
	p := plan.Plan{
		Needs:  []plan.Safeguard{failing("first", "one error\nanother error"), failing("second", "too few")},
		Stages: []plan.Stage{{Steps: []plan.Step{change}}},
	}
	const result = `result: a run would be REFUSED now, by these safeguards
  ! first: one error
    another error
  ! second: too few
`
	for _, text := range []string{p.Summary(view.View{}), p.Details(view.View{})} {
		require.True(t, strings.HasSuffix(text, result), text)
		require.Equal(t, 1, strings.Count(text, "too few"), text)
	}
}

func TestRefusalNamesItsWaiverOnce(t *testing.T) {
	t.Parallel()
	r := plan.Refusal{Safeguard: "spare", Hint: advice.Say("add a member, or add -waive=spare"), Risk: "none may fail"}
	require.Equal(t, 1, strings.Count(r.Text(), "-waive="), r.Text())
	require.Contains(t, r.Text(), "-reason=TEXT")
	r.Hint = advice.Say("add -waive=spare:db1")
	require.Contains(t, r.Text(), "-waive=spare -reason=TEXT", "the hint has another waiver")
}

func TestPlanNamesTheRealTLSFile(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Ask("etcd_cert_file: /etc/etcd/member.pem")
		g.UpWith()
		time.Sleep(time.Minute)
		p, v, err := g.Operator().Runner.Explain(g.T.Context(), rotation.RotateCerts{Since: time.Now()})
		require.NoError(g.T, err)
		require.Contains(g.T, p.Summary(v), "write /etc/etcd/member.pem")
		require.NotContains(g.T, p.Summary(v), "server.crt")
	})
}

func TestInventoryThatIsNotEditedIsNotCalledUnchanged(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.Site.Edit = "none"
		remove := membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		p, v, err := op.Runner.Explain(g.T.Context(), remove)
		require.NoError(g.T, err)
		const want = "remove from the inventory (left to you: -inventory=none)"
		require.Contains(g.T, p.Summary(v), want)
		res, err := op.Do(remove)
		require.Contains(g.T, op.Printed(remove, res, err), want)
	})
}

func TestNoProcedureReportsAnUnreachableHostTwice(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, sweep := range fake.Sweeps() {
		t.Run(sweep.Name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, sweep.Hosts, func(g *fake.Rig) {
				sweep.Prepare(g)
				p, v, err := g.Operator().Runner.Explain(g.T.Context(), sweep.Procedure(g)())
				require.NoError(g.T, err)
				for i, h := range v.Hosts {
					const problem = "no route to host"
					without := v
					without.Hosts = slices.Clone(v.Hosts)
					without.Hosts[i] = view.HostView{Name: h.Name, Problem: problem}
					var quoting []string
					for _, r := range p.Objections(without) {
						if strings.Contains(r.Found, problem) {
							quoting = append(quoting, r.Safeguard)
						}
					}
					if slices.Contains(quoting, "reachable") {
						assert.Equal(g.T, []string{"reachable"}, quoting)
					}
				}
			})
		})
	}
}

func TestRecordHasTheValuesThatAPlanSets(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Settle()
		stepOf := func(p plan.Procedure, id plan.StepID) plan.StepRecord {
			planned, v, err := g.Operator().Runner.ExplainFully(g.T.Context(), p)
			require.NoError(g.T, err)
			steps := planned.Record("", v).Steps
			return steps[slices.IndexFunc(steps, func(s plan.StepRecord) bool { return s.ID == id })]
		}
		add := membership.AddMember{Host: fake.Hosts[3]}
		inherited := stepOf(add, plan.StepWriteConfig).Settings
		require.Equal(g.T, "24h", inherited["auto-compaction-retention"])
		require.NotContains(g.T, inherited, "initial-cluster-token", "it is generated")
		require.Equal(g.T, fake.Hosts[:4], stepOf(add, plan.StepRefreshClientEnv).Members)

		g.Write(strings.Replace(g.Read(), "etcd_cluster:", "etcd_extra_config: {max-txn-ops: 256}\n        etcd_cluster:", 1))
		edited := stepOf(rollout.ReloadConfig{Settings: true}, plan.StepEditSettings).Settings
		require.Equal(g.T, map[string]string{"max-txn-ops": "256"}, edited)
	})
}
