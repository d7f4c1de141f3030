package plan_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/view"
)

// otherSubjects overrides the subjects of the procedure that it wraps.
type otherSubjects struct{ fake.Wrapped }

func (otherSubjects) Subjects() []string { return []string{"a", "b"} }

// spy implements the optional interfaces and records which of them were used.
type spy struct{ called map[string]bool }

var errSpy = errors.New("refused by the spy")

func (spy) String() string                    { return "spy" }
func (spy) Plan(view.View) (plan.Plan, error) { return plan.Plan{}, nil }
func (spy) Lossy()                            {}
func (s spy) Refuses(view.View) error         { s.called["Refuses"] = true; return errSpy }
func (s spy) Awaits(view.View) error          { s.called["Awaits"] = true; return nil }
func (s spy) Asks(*view.Scope)                { s.called["Asks"] = true }
func (s spy) Deep(view.View) bool             { s.called["Deep"] = true; return false }
func (s spy) Target() string                  { s.called["Target"] = true; return "" }
func (s spy) Subject() string                 { s.called["Subject"] = true; return fake.Hosts[0] }

func TestRunnerUsesTheOptionalInterfacesInsideWrappers(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		s, op := spy{map[string]bool{}}, g.Operator()
		op.Runner.Journal = op.Journal(s)
		res, err := op.Runner.Do(context.Background(), fake.Wrapped{Procedure: fake.Wrapped{Procedure: s}})
		require.ErrorIs(g.T, err, errSpy)
		require.Equal(g.T, map[string]bool{"Refuses": true, "Awaits": true, "Asks": true, "Deep": true, "Target": true, "Subject": true}, s.called)
		require.True(g.T, slices.ContainsFunc(res.View.Looks, func(l view.Look) bool { return l.Dependents != nil }),
			"the users of the cluster are observed for a destructive procedure")
	})
}

func TestProcedureAs(t *testing.T) {
	p := fake.Wrapped{Procedure: procedure.Upgrade{Version: "3.6.5"}}
	u, ok := plan.ProcedureAs[procedure.Upgrade](p)
	require.True(t, ok)
	require.Equal(t, "3.6.5", u.Version)
	_, ok = plan.ProcedureAs[plan.Destructive](p)
	require.False(t, ok, "a wrapper adds nothing")
	_, ok = plan.ProcedureAs[plan.Destructive](fake.Wrapped{})
	require.False(t, ok, "there is no inner procedure")

	add := fake.Wrapped{Procedure: procedure.AddMember{Host: "c"}}
	require.Equal(t, []string{"c"}, procedure.SubjectsOf(add))
	require.Equal(t, []string{"a", "b"}, procedure.SubjectsOf(otherSubjects{add}), "the outermost one wins")
}
