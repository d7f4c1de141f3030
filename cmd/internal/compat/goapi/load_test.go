package goapi

import (
	"bytes"
	"encoding/json"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A module type-checks the declarations of its packages from their source, and compiles nothing.
type module struct {
	fset         *token.FileSet
	files        map[string][]*ast.File // by import path
	checked      map[string]*types.Package
	dependencies types.Importer
}

func newModule() *module {
	return &module{fset: token.NewFileSet(), files: map[string][]*ast.File{}, checked: map[string]*types.Package{}}
}

func (m *module) add(t *testing.T, importPath, name string, source []byte) {
	t.Helper()
	file, err := parser.ParseFile(m.fset, name, source, parser.SkipObjectResolution)
	require.NoError(t, err)
	m.files[importPath] = append(m.files[importPath], file)
}

func (m *module) Import(path string) (*types.Package, error) {
	if m.files[path] == nil {
		return m.dependencies.Import(path)
	}
	if m.checked[path] == nil {
		pkg, err := (&types.Config{Importer: m, IgnoreFuncBodies: true}).Check(path, m.fset, m.files[path], nil)
		if err != nil {
			return nil, err
		}
		m.checked[path] = pkg
	}
	return m.checked[path], nil
}

// public returns the packages that another module can import.
func (m *module) public(t *testing.T) (all []*types.Package) {
	t.Helper()
	for _, path := range slices.Sorted(maps.Keys(m.files)) {
		if !isInternal(path) && m.files[path][0].Name.Name != "main" {
			pkg, err := m.Import(path)
			require.NoError(t, err)
			all = append(all, pkg)
		}
	}
	return all
}

func isInternal(path string) bool { return slices.Contains(strings.Split(path, "/"), "internal") }

// load reads the module in dir. The types of its dependencies come from Go's build cache.
func load(t *testing.T, dir string) *module {
	t.Helper()
	m := newModule()
	var imports []string
	for _, p := range list(t, dir, "-json=ImportPath,Dir,GoFiles,Imports", "./...") {
		imports = append(imports, p.Imports...)
		for _, name := range p.GoFiles {
			path := filepath.Join(p.Dir, name)
			source, err := os.ReadFile(path)
			require.NoError(t, err)
			m.add(t, p.ImportPath, path, source)
		}
	}
	imports = slices.DeleteFunc(imports, func(path string) bool { return m.files[path] != nil })
	slices.Sort(imports)
	compiled := map[string]string{}
	for _, p := range list(t, dir, append([]string{"-json=ImportPath,Export", "-export", "-deps"}, slices.Compact(imports)...)...) {
		compiled[p.ImportPath] = p.Export
	}
	m.dependencies = importer.ForCompiler(m.fset, "gc", func(path string) (io.ReadCloser, error) {
		if compiled[path] == "" {
			return nil, fmt.Errorf("package %s is neither in the module nor one of its dependencies", path)
		}
		return os.Open(compiled[path])
	})
	return m
}

type listedPackage struct {
	ImportPath, Dir, Export string
	GoFiles, Imports        []string
}

func list(t *testing.T, dir string, args ...string) (all []listedPackage) {
	t.Helper()
	var stderr strings.Builder
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list"}, args...)...)
	cmd.Dir, cmd.Stderr = dir, &stderr
	cmd.Env = append(os.Environ(), "GOOS=linux") // the labs export less on other systems
	out, err := cmd.Output()
	require.NoError(t, err, stderr.String())
	for d := json.NewDecoder(bytes.NewReader(out)); d.More(); {
		var p listedPackage
		require.NoError(t, d.Decode(&p))
		all = append(all, p)
	}
	return all
}
