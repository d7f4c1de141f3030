package scenarios_test

import (
	"go/ast"
	"path"
	"regexp"
	"strings"
	"testing"
)

// --- the gate runs every test ---

func TestSlowIsTheOnlyMarker(t *testing.T) {
	const why = "call testenv.Slow(t): a second marker once kept sixty tests out of every check"
	excused := exceptions{
		"internal/testenv/testenv.go":         "it is the marker",
		"lab/container/postgres/main_test.go": "it skips as the marker does",
	}
	v := violations{}
	for _, f := range sources(t) {
		f.uses(func(n ast.Node, name string) {
			if name == "testing.Short" && !excused.use(f.path) {
				v.add(f, n, "%s: %s", name, why)
			}
		})
	}
	shortCondition := regexp.MustCompile(`\[!?short\]`)
	for _, name := range tracked(t) {
		if path.Ext(name) == ".txtar" && shortCondition.MatchString(readFile(t, name)) {
			v = append(v, name+": the condition short: "+why)
		}
	}
	v.report(t)
	excused.allUsed(t)
}

func TestGateLeavesOutNoSlowTest(t *testing.T) {
	leavesOut := regexp.MustCompile(`(?m)^[^#\n]*(\s-short\b|\s-skip\b|mage test\b)`)
	for _, name := range tracked(t) {
		if path.Dir(name) != ".ci" {
			continue
		}
		if line := leavesOut.FindString(readFile(t, name)); line != "" {
			t.Errorf("%s: %q leaves tests out, and what no check runs fails unnoticed", name, line)
		}
	}
}

func TestFewTestsWaitForAFlag(t *testing.T) {
	excused := exceptions{
		"TestStory":           "the stories take a quarter of an hour; check runs them",
		"TestKnownEtcdBugs":   "it tests old releases of etcd, and builds each; nightly runs it",
		"TestRecordDatabases": "it writes test data, and checks nothing",
	}
	v := violations{}
	for _, f := range sources(t) {
		for _, d := range f.ast.Decls {
			fn, isFunc := d.(*ast.FuncDecl)
			if f.test && isFunc && skipsByFlag(fn) && !excused.use(fn.Name.Name) {
				v.add(f, fn, "%s is skipped because of a flag, so .ci/run never runs it", fn.Name.Name)
			}
		}
	}
	v.report(t)
	excused.allUsed(t)
}

// skipsByFlag reports whether a function skips under a condition that reads a pointer, as flags are.
func skipsByFlag(fn *ast.FuncDecl) bool {
	isFlag := func(n ast.Node) bool {
		_, is := n.(*ast.StarExpr)
		return is
	}
	isSkip := func(n ast.Node) bool {
		s, is := n.(*ast.SelectorExpr)
		return is && strings.HasPrefix(s.Sel.Name, "Skip")
	}
	return containsNode(fn, func(n ast.Node) bool {
		s, is := n.(*ast.IfStmt)
		return is && containsNode(s.Cond, isFlag) && containsNode(s.Body, isSkip)
	})
}

func containsNode(root ast.Node, matches func(ast.Node) bool) bool {
	for n := range ast.Preorder(root) {
		if matches(n) {
			return true
		}
	}
	return false
}
