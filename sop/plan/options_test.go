package plan_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// otherSubjects overrides the subjects of the procedure that it wraps.
type otherSubjects struct{ fake.Wrapped }

func (otherSubjects) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{Subjects: []string{"a", "b"}}
}

// spy records which of its traits were used.
type spy struct{ called map[string]bool }

var errSpy = errors.New("refused by the spy")

func (spy) String() string                    { return "spy" }
func (spy) Plan(view.View) (plan.Plan, error) { return plan.Plan{}, nil }
func (s spy) Asks(*view.Scope)                { s.called["Asks"] = true }

func (s spy) Traits() plan.ProcedureTraits {
	return plan.ProcedureTraits{
		IsDestructive:      true,
		Precheck:           func(view.View) error { s.called["Precheck"] = true; return errSpy },
		Awaits:             func(view.View) error { s.called["Awaits"] = true; return nil },
		NeedsStoredMembers: func(view.View) bool { s.called["NeedsStoredMembers"] = true; return false },
	}
}

func TestRunnerUsesTheTraitsInsideWrappers(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		s, op := spy{map[string]bool{}}, g.Operator()
		op.Runner.Journal = op.Journal(s)
		res, err := op.Runner.Do(context.Background(), fake.Wrapped{Procedure: fake.Wrapped{Procedure: s}})
		require.ErrorIs(g.T, err, errSpy)
		require.Equal(g.T, map[string]bool{"Precheck": true, "Awaits": true, "Asks": true, "NeedsStoredMembers": true}, s.called)
		require.True(g.T, slices.ContainsFunc(res.View.Looks, func(l view.Look) bool { return l.Dependents != nil }),
			"the users of the cluster are observed for a destructive procedure")
	})
}

func TestProcedureAs(t *testing.T) {
	p := fake.Wrapped{Procedure: maintenance.Upgrade{Version: "3.6.5"}}
	u, ok := plan.ProcedureAs[maintenance.Upgrade](p)
	require.True(t, ok)
	require.Equal(t, "3.6.5", u.Version)
	_, ok = plan.ProcedureAs[plan.ScopeWidener](p)
	require.False(t, ok, "a wrapper adds nothing")
	_, ok = plan.ProcedureAs[plan.ScopeWidener](fake.Wrapped{})
	require.False(t, ok, "there is no inner procedure")

	add := fake.Wrapped{Procedure: membership.AddMember{Host: "c"}}
	require.Equal(t, []string{"c"}, plan.TraitsOf(add).Subjects)
	require.Equal(t, []string{"a", "b"}, plan.TraitsOf(otherSubjects{add}).Subjects, "the outermost one wins")
}
