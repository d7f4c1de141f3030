package engine_test

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Every golden plan is searched for undeclared reads. This shows that the search finds one.
func TestUndeclaredReadIsFound(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		_, err := g.Operator().Do(g.Create())
		require.NoError(g.T, err)
		v, err := g.Operator().Site.Observe(context.Background(), fact.Scope(fact.EveryHost))
		require.NoError(g.T, err)
		undeclared := func(s plan.Step) []string {
			return fake.UndeclaredReads(plan.Plan{Stages: []plan.Stage{{Steps: []plan.Step{s}}}}, v)
		}

		compare := plan.Step{ID: "compare", Until: guard.SameHash().Holds}
		require.Equal(g.T, []string{"step compare reads fact.Hashes"}, undeclared(compare))
		require.Empty(g.T, undeclared(compare.Reading(fact.Hashes)))

		own := plan.Safeguard{Name: "own", Holds: guard.SameHash().Holds}
		guarded := plan.Step{Until: func(view.View) error { return nil }, Needs: []plan.Safeguard{own}}
		require.Equal(g.T, []string{"safeguard own reads fact.Hashes"}, undeclared(guarded))
		require.Empty(g.T, undeclared(guarded.Reading(fact.Hashes)))
	})
}
