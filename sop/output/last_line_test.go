package output_test

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

func linesOf(text string) []string { return strings.Split(strings.TrimSuffix(text, "\n"), "\n") }

func TestLastLineIsTheResultOrTheCommandToRunNow(t *testing.T) {
	prose := advice.NewNote("check the proxy")
	command := advice.NewNote("when the host is back").Advise(", run %s", advice.ReloadConfig())
	row := func(name string, err error, want string, followUps ...advice.Note) {
		t.Run(name, func(t *testing.T) {
			res := engine.Result{Plan: fake.Add(fake.Hosts[3]), View: fake.ClusterView(3, 0, 0), Changed: true}
			res.Plan.GiveUp = advice.Command{}
			plan.WarnOfFollowUp(&res.Plan, res.View, followUps...)
			text := output.Ending{Procedure: planned{res.Plan}, Err: err, Result: res, Command: "etcdrill addMember"}.Text()
			lines := linesOf(text)
			require.Equal(t, want, strings.TrimSpace(lines[len(lines)-1]), text)
			for _, note := range followUps {
				require.Equal(t, 1, strings.Count(text, note.Details), text)
			}
		})
	}
	const result = "Safe to walk away: the goal is reached."
	row("a follow-up without a command", nil, result, prose)
	row("one with a command", nil, "etcdrill reloadConfig", command)
	row("the last one has the command", nil, "etcdrill reloadConfig", prose, command)
	row("the last one has none", nil, result, command, prose)
	row("the command is for after an unfinished run", context.Canceled, "Go on:   etcdrill addMember", command)
}

func TestLossIsNamedBeforeTheCommandToGiveUp(t *testing.T) {
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.UpWith()
		remove := membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()}
		ctx, interrupt := context.WithCancel(g.T.Context())
		defer interrupt()
		op := g.Operator()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepSetAsideData && at.State == journal.Answered {
				interrupt()
			}
		}
		res, err := op.DoCtx(ctx, remove)
		require.ErrorIs(g.T, err, context.Canceled)
		require.Regexp(g.T, `\nGiving up does not bring back .*(\n  .*)*\nGo on: .*\nGive up: .*\n$`, op.Printed(remove, res, err))
	})
}

func TestSuccessOfAMembershipChangeHasOneLineForEachFact(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		require.Equal(g.T, []string{
			"Next: 4 voters tolerate no more failures than 3: add another member",
			"Safe to walk away: the goal is reached.",
		}, linesOf(g.Ending(membership.AddMember{Host: fake.Hosts[3]})))
		text := g.Ending(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
		require.Len(g.T, linesOf(text), 3, text)
	})
}

func TestHeadingOfARefusalFitsOnALine(t *testing.T) {
	r := &plan.Refusal{Safeguard: safeguard.PostgresLeader, Host: "192.168.100.100", Changed: true}
	heading := "Error: " + linesOf(r.Text())[0]
	require.LessOrEqual(t, len(heading), textfmt.LineWidth, heading)
}
