package sop

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// wrapped forwards nothing but the methods of Procedure.
type wrapped struct{ Procedure }

func (w wrapped) Unwrap() Procedure { return w.Procedure }

// otherSubjects overrides the subjects of the procedure that it wraps.
type otherSubjects struct{ wrapped }

func (otherSubjects) Subjects() []string { return []string{"a", "b"} }

// spy implements the optional interfaces and records which of them were used.
type spy struct{ called map[string]bool }

var errSpy = errors.New("refused by the spy")

func (spy) String() string          { return "spy" }
func (spy) Plan(View) (Plan, error) { return Plan{}, nil }
func (spy) Lossy()                  {}
func (s spy) Refuses(View) error    { s.called["Refuses"] = true; return errSpy }
func (s spy) Awaits(View) error     { s.called["Awaits"] = true; return nil }
func (s spy) Asks(*Scope)           { s.called["Asks"] = true }
func (s spy) Deep(View) bool        { s.called["Deep"] = true; return false }
func (s spy) Target() string        { s.called["Target"] = true; return "" }
func (s spy) Subject() string       { s.called["Subject"] = true; return hosts[0] }

func TestRunnerUsesTheOptionalInterfacesInsideWrappers(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		s, op := spy{map[string]bool{}}, g.operator()
		op.Runner.Journal = op.journal(s)
		res, err := op.Runner.Do(context.Background(), wrapped{wrapped{s}})
		require.ErrorIs(g.t, err, errSpy)
		require.Equal(g.t, map[string]bool{"Refuses": true, "Awaits": true, "Asks": true, "Deep": true, "Target": true, "Subject": true}, s.called)
		require.True(g.t, slices.ContainsFunc(res.View.Looks, func(l Look) bool { return l.Dependents != nil }),
			"the users of the cluster are observed for a destructive procedure")
	})
}

func TestProcedureAs(t *testing.T) {
	p := wrapped{Upgrade{Version: "3.6.5"}}
	u, ok := ProcedureAs[Upgrade](p)
	require.True(t, ok)
	require.Equal(t, "3.6.5", u.Version)
	_, ok = ProcedureAs[Destructive](p)
	require.False(t, ok, "a wrapper adds nothing")
	_, ok = ProcedureAs[Destructive](wrapped{})
	require.False(t, ok, "there is no inner procedure")

	add := wrapped{AddMember{Host: "c"}}
	require.Equal(t, []string{"c"}, SubjectsOf(add))
	require.Equal(t, []string{"a", "b"}, SubjectsOf(otherSubjects{add}), "the outermost one wins")
}
