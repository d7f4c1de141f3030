package sop

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// Preflight ends as the real run begins, and changes nothing.
func TestPreflightPredictsTheRun(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.stopEtcd(hosts[2])
		g.settle()
		before := g.fingerprint()
		add, remove := AddMember{Host: hosts[3]}, RemoveMember{Host: hosts[2], Stamp: stampNow()}

		_, err := g.operator().Runner.Preflight(g.t.Context(), add)
		var predicted *Refusal
		require.ErrorAs(g.t, err, &predicted)
		res, err := g.operator().Runner.Preflight(g.t.Context(), remove)
		require.NoError(g.t, err)
		require.False(g.t, res.Plan.Empty())
		require.Equal(g.t, before, g.fingerprint())

		g.refused(g.operator(), add, predicted.Safeguard)
		g.must(remove)
	})
}

func TestPreflightSeesTheLock(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.settle()
		kill, _ := g.hold(g.other(), AddMember{Host: hosts[3]})
		defer kill()
		_, err := g.operator().Runner.Preflight(g.t.Context(), AddMember{Host: hosts[3]})
		var refusal *Refusal
		require.ErrorAs(g.t, err, &refusal)
		require.Equal(g.t, "lock", refusal.Safeguard)
	})
}

// A new member that dies after its promotion fails the run, and each rerun until it is back.
func TestDeadNewMemberFailsTheRun(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.settle()
		p, op := AddMember{Host: hosts[3]}, g.operator()
		op.Runner.Point = func(at Point) {
			if at.StepID == StepRemoveDropIn && at.State == Began {
				g.stopEtcd(p.Host)
			}
		}
		res, err := op.do(p)
		require.ErrorContains(g.t, err, "the new member counts for the quorum, but is down", op.story())
		require.Equal(g.t, ExitFailed, ExitStatus(err, res.Changed))
		_, err = g.operator().do(p)
		require.Error(g.t, err)

		g.must(StartMember{Hosts: []string{p.Host}})
		g.settle()
		g.nothingToDo(p)
	})
}
