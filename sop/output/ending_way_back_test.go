package output_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A former member that still runs Patroni is observed as a client, without its disk space and its packages.
func TestWayBackOntoADatabaseHostIsOffered(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithPostgresOnMembers()
		migrate := membership.Migrate{Hosts: fake.Hosts[3:6], Stamp: fake.StampNow()}
		ctx, interrupt := context.WithCancel(g.T.Context())
		defer interrupt()
		op := g.Operator()
		op.Runner.Point = func(at engine.Point) {
			if at.StepID == plan.StepRemoveFromInventory && at.State == journal.Answered {
				interrupt()
			}
		}
		result, failed := op.DoCtx(ctx, migrate)
		require.ErrorIs(g.T, failed, context.Canceled)

		scope := plan.ScopeOf(migrate, view.Scope{AllHosts: true, Subjects: migrate.Hosts})
		var err error
		result.View, err = op.Site.AsLastRun().Observe(g.T.Context(), scope)
		require.NoError(g.T, err)
		require.Regexp(g.T, `Give up: \S+ migrate `, op.Printed(migrate, result, failed))
	})
}
