package procedure_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
)

func TestTraitsPassThroughWrappersOnly(t *testing.T) {
	type embedding struct{ procedure.Restore }
	for _, c := range []struct {
		p    plan.Procedure
		want bool
	}{
		{procedure.Restore{}, true},
		{fake.Wrapped{Procedure: fake.Wrapped{Procedure: procedure.Restore{}}}, true},
		{embedding{}, false},
		{fake.Wrapped{Procedure: embedding{}}, false},
		{&procedure.Restore{}, false},
		{procedure.Upgrade{}, false},
		{nil, false},
	} {
		if got := plan.TraitsOf(c.p).Restores; got != c.want {
			t.Errorf("%T: restores = %v, want %v", c.p, got, c.want)
		}
	}
}

func TestDeclaredTraitsAreRegistered(t *testing.T) {
	var declared, registered []string
	for typ := range plan.TraitsByType {
		registered = append(registered, typ.Name())
	}
	names, _ := filepath.Glob("*.go")
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.Name == "traits" {
				declared = append(declared, types.ExprString(f.Recv.List[0].Type))
			}
		}
	}
	slices.Sort(declared)
	slices.Sort(registered)
	if !slices.Equal(declared, registered) {
		t.Errorf("traits are declared by %v, and registered for %v", declared, registered)
	}
}
