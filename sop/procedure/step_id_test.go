package procedure_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// checkPlanIdentified is applied to the plan of every transcript in testdata/plan.
func checkPlanIdentified(t testing.TB, p plan.Plan) {
	t.Helper()
	for _, s := range p.Steps() {
		assert.True(t, s.ID.Known(), "step %q has the unknown ID %q", s.Title, s.ID)
		assert.Equal(t, s.Act != nil, plan.KindOf(s.Act) != "", "kind of the action of step %q", s.Title)
	}
}

func inspectSources(t *testing.T, visit func(at token.Position, n ast.Node)) {
	t.Helper()
	names := repository.LayerSources(t)
	files := token.NewFileSet()
	for _, name := range names {
		f, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		require.NoError(t, err)
		for n := range ast.Preorder(f) {
			visit(files.Position(n.Pos()), n)
		}
	}
}

// Some steps are planned only in states that no test builds, so the source is checked too.
func TestEveryStepLiteralHasAnID(t *testing.T) {
	steps := 0
	inspectSources(t, func(at token.Position, n ast.Node) {
		lit, ok := n.(*ast.CompositeLit)
		if !ok {
			return
		}
		has := func(field string) bool {
			return slices.ContainsFunc(lit.Elts, func(e ast.Expr) bool {
				kv, ok := e.(*ast.KeyValueExpr)
				if !ok {
					return false
				}
				key, ok := kv.Key.(*ast.Ident)
				return ok && key.Name == field
			})
		}
		if has("Title") && has("Until") {
			steps++
			assert.True(t, has("ID"), "%s: the step has no ID", at)
		}
	})
	require.NotZero(t, steps)
}
