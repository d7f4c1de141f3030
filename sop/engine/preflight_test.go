package engine_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// Preflight ends as the real run begins, and changes nothing.
func TestPreflightPredictsTheRun(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.StopEtcd(fake.Hosts[2])
		g.Settle()
		before := g.Fingerprint()
		add, remove := membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}

		_, err := g.Operator().Runner.Preflight(g.T.Context(), add)
		var predicted *plan.Refusal
		require.ErrorAs(g.T, err, &predicted)
		res, err := g.Operator().Runner.Preflight(g.T.Context(), remove)
		require.NoError(g.T, err)
		require.False(g.T, res.Plan.Empty())
		require.Equal(g.T, before, g.Fingerprint())

		g.Refused(g.Operator(), add, predicted.Safeguard)
		g.Must(remove)
	})
}

func TestPreflightSeesTheLock(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Settle()
		kill, _ := g.Hold(g.Other(), membership.AddMember{Host: fake.Hosts[3]})
		defer kill()
		_, err := g.Operator().Runner.Preflight(g.T.Context(), membership.AddMember{Host: fake.Hosts[3]})
		var refusal *plan.Refusal
		require.ErrorAs(g.T, err, &refusal)
		require.Equal(g.T, "lock", refusal.Safeguard)
	})
}

// A new member that dies after its promotion fails the run, and each rerun until it is back.
func TestDeadNewMemberFailsTheRun(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Settle()
		p, op := membership.AddMember{Host: fake.Hosts[3]}, g.Operator()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepRemoveDropIn && at.State == journal.Began {
				g.StopEtcd(p.Host)
			}
		}
		res, err := op.Do(p)
		require.ErrorContains(g.T, err, "the new member counts for the quorum, but is down", op.Transcript())
		require.Equal(g.T, output.ExitFailed, output.ExitStatus(err, res.Changed))
		_, err = g.Operator().Do(p)
		require.Error(g.T, err)

		g.Must(maintenance.StartMember{Hosts: []string{p.Host}})
		g.Settle()
		g.NothingToDo(p)
	})
}
