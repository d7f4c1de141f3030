package sop

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEveryFormOfADryRunAgrees(t *testing.T) {
	t.Parallel()
	fails := func(why error) Condition { return func(View) error { return why } }
	open := fails(errors.New("not done"))
	for _, tc := range []struct {
		name          string
		need          Safeguard
		waived        []string
		summary, body string
		record        PlanRecord
	}{
		{"holds", Safeguard{Holds: fails(nil)}, nil, "no safeguard refuses it now", "", PlanRecord{}},
		{"refuses", Safeguard{Holds: open}, nil, "REFUSED now, by x", "! x would refuse now", PlanRecord{Refused: []string{"x"}}},
		{"may pass with time", Safeguard{Holds: open, Passing: Settling}, nil, "would wait for x", "! x fails now, and a run would wait", PlanRecord{Awaited: []string{"x"}}},
		{"will not pass with time", Safeguard{Holds: fails(&Refusal{certain: true}), Passing: Settling}, nil, "REFUSED now, by x", "! x would refuse now", PlanRecord{Refused: []string{"x"}}},
		{"waived", Safeguard{Holds: open, Risk: "some"}, []string{"x"}, "only waived safeguards fail", "! x fails, and is waived", PlanRecord{}},
		{"needs root", Safeguard{Holds: fails(&Hidden{})}, nil, "some need root", "? x: ", PlanRecord{NeedRoot: []string{"x"}}},
	} {
		tc.need.Name = "x"
		wait, change := Step{Until: open}, Step{Until: open, Act: EditInventory{}}
		guarded := change
		guarded.Needs = []Safeguard{tc.need}
		for of, plan := range map[string]Plan{
			"the plan":         {Needs: guarded.Needs, Stages: []Stage{{Steps: []Step{change}}}},
			"the first change": {Stages: []Stage{{Steps: []Step{wait, guarded}}}},
		} {
			t.Run(tc.name+" for "+of, func(t *testing.T) {
				v := View{waived: tc.waived}
				require.Contains(t, plan.Summary(v, tc.waived...), tc.summary)
				require.Contains(t, plan.Verdict(v, tc.waived...), tc.summary)
				require.Contains(t, plan.Text(v), tc.body)
				rec := plan.Record("p", v, tc.waived...)
				require.Equal(t, tc.record, PlanRecord{Refused: rec.Refused, Awaited: rec.Awaited, NeedRoot: rec.NeedRoot})
				require.Len(t, plan.Objections(v, tc.waived...), len(rec.Refused))
			})
		}
	}
}

func TestEmptyPlanReportsWhatARunWouldRefuse(t *testing.T) {
	t.Parallel()
	plan := Plan{Reached: []Safeguard{{Name: "x", Holds: func(View) error { return errors.New("a host is down") }}}}
	require.Contains(t, plan.Text(View{}), "! x would refuse now: a host is down")
	require.Len(t, plan.Objections(View{}), 1)
}

func TestFullDryRunPredictsTheRefusal(t *testing.T) {
	t.Parallel()
	add := AddMember{Host: hosts[3]}
	for safeguard, prepare := range map[string]func(*ground) (undo func()){
		"lock": func(g *ground) func() {
			kill, _ := g.hold(g.other(), add)
			return kill
		},
		"same-hash": func(g *ground) func() {
			g.corrupt(hosts[2])
			return func() {}
		},
	} {
		t.Run(safeguard, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.settle()
				defer prepare(g)()
				before := g.fingerprint()
				plan, v, err := g.operator().Runner.ExplainFully(g.t.Context(), add)
				require.NoError(g.t, err)
				require.Contains(g.t, plan.Record("", v).Refused, safeguard)
				require.Equal(g.t, before, g.fingerprint())
			})
		})
	}
}

func TestRunEndsWithWhatIsLeftToDo(t *testing.T) {
	t.Parallel()
	bubble(t, 4, func(g *ground) {
		g.up()
		ending := func(p Procedure) string {
			res, err := g.operator().do(p)
			require.NoError(g.t, err)
			return Ending{Procedure: p, Result: res}.Text()
		}
		require.Regexp(g.t, `Safe to walk away.*\nNext: [^:]*:\s+rotateCerts\s+-ca=sign\n$`, ending(RotateAuthority{Stride: Trust, Stamp: stampNow()}))
		g.w.machines[hosts[3]].powerOff()
		time.Sleep(6 * time.Second)
		require.Regexp(g.t, `Safe to walk away.*\nNext: [^:]*run\s+purgeHost\s+`+hosts[3], ending(RemoveMember{Host: hosts[3], Stamp: stampNow()}))
	})
}
