package repository

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	module = "github.com/etcdrill/etcdrill"
	fakes  = "sop/internal/fake"
)

// A source is one Go file of the module.
type source struct {
	path string // slash-separated, relative to the root
	dir  string
	test bool
	ast  *ast.File
	fset *token.FileSet
}

// parsedSources is filled by the first call of sources. The tests that call it do not run in parallel.
var parsedSources []source

// sources returns every Go file of the module, regardless of build tags. Do not change the result.
func sources(t *testing.T) []source {
	t.Helper()
	if parsedSources == nil {
		parsedSources = parseSources(t)
	}
	return parsedSources
}

func parseSources(t *testing.T) []source {
	t.Helper()
	var all []source
	for _, name := range Files(t) {
		isUsersCode := strings.HasPrefix(name, "docs/") // a module of its own
		if path.Ext(name) != ".go" || strings.Contains(name, "testdata/") || isUsersCode {
			continue
		}
		fset := token.NewFileSet()
		parsed, err := parser.ParseFile(fset, filepath.Join(Root(t), name), nil, parser.ParseComments|parser.SkipObjectResolution)
		require.NoError(t, err)
		all = append(all, source{path: name, dir: path.Dir(name), test: isTestCode(name), ast: parsed, fset: fset})
	}
	require.Greater(t, len(all), 50, "Go files were found at all")
	return all
}

// testSupport lists the packages that only tests import; see TestOnlyTestsImportTestSupport.
var testSupport = []string{fakes, "sop/internal/fake/viewtest", "internal/repository", "scenarios/e2e/internal/labtest"}

// isTestCode reports whether only tests compile a file.
func isTestCode(name string) bool {
	return strings.HasSuffix(name, "_test.go") || slices.Contains(testSupport, path.Dir(name))
}

// packages groups the sources by directory.
func packages(t *testing.T) map[string][]source {
	t.Helper()
	dirs := map[string][]source{}
	for _, f := range sources(t) {
		dirs[f.dir] = append(dirs[f.dir], f)
	}
	return dirs
}

var majorVersion = regexp.MustCompile(`^v[0-9]+$`)

// uses calls found for every identifier of another package that f refers to. The name is
// qualified by import path, as in "os.Exit" or "math/rand/v2.IntN".
func (f source) uses(found func(n ast.Node, name string)) {
	imported := map[string]string{}
	for _, imp := range f.ast.Imports {
		p := unquote(imp.Path)
		name := path.Base(p)
		if majorVersion.MatchString(name) {
			name = path.Base(path.Dir(p))
		}
		if imp.Name != nil {
			name = imp.Name.Name
		}
		imported[name] = p
	}
	ast.Inspect(f.ast, func(n ast.Node) bool {
		if s, ok := n.(*ast.SelectorExpr); ok {
			if id, ok := s.X.(*ast.Ident); ok && imported[id.Name] != "" {
				found(n, imported[id.Name]+"."+s.Sel.Name)
			}
		}
		return true
	})
}

func selector(x ast.Expr) string {
	if s, ok := x.(*ast.SelectorExpr); ok {
		if id, ok := s.X.(*ast.Ident); ok {
			return id.Name + "." + s.Sel.Name
		}
	}
	return ""
}

func unquote(l *ast.BasicLit) string {
	s, err := strconv.Unquote(l.Value)
	if err != nil {
		return l.Value
	}
	return s
}

// violations are messages that report where a rule is broken, how, and the reason for the
// rule.
type violations []string

func (v *violations) add(f source, n ast.Node, format string, args ...any) {
	*v = append(*v, fmt.Sprintf("%s:%d: %s", f.path, f.fset.Position(n.Pos()).Line, fmt.Sprintf(format, args...)))
}

func (v violations) report(t *testing.T) {
	t.Helper()
	slices.Sort(v)
	for _, line := range slices.Compact(v) {
		t.Error(line)
	}
}

// exceptions maps each exception to its reason.
type exceptions map[string]string

// use reports whether there is an exception for what, and marks it as used.
func (e exceptions) use(what string) bool {
	if _, ok := e[what]; !ok {
		return false
	}
	e[what] = ""
	return true
}

func (e exceptions) allUsed(t *testing.T) {
	t.Helper()
	for what, reason := range e {
		if reason != "" {
			t.Errorf("nothing needs the exception for %q any more: take it out", what)
		}
	}
}
