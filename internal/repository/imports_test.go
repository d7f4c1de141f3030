package repository

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// A border forbids the packages under one path to import certain other packages.
type border struct {
	from  string   // a path in the module, including its subpackages
	never []string // forbidden import paths, including their subpackages
	but   []string // exceptions to never
	why   string
	tests bool // tests are exempt: they compare our code with the real thing
}

func borders() []border {
	const server, mage = "go.etcd.io/etcd/server/v3", "github.com/magefile/mage"
	const lab, scenarios, cmd = module + "/lab", module + "/scenarios", module + "/cmd"
	const leaves = module + "/sop/internal"
	return []border{
		{"sop", []string{lab, scenarios, cmd}, nil,
			"a procedure cannot tell a lab from production: that is why a rehearsal proves anything", false},
		{"sop", []string{server}, nil,
			"procedures look at etcd from outside, as an administrator does, and must work with every version of it", true},
		{"sop", []string{mage}, nil,
			"procedures are called by tests, labs and other programs too; only the magefile knows how it was called", false},
		{"sop", []string{"testing"}, nil,
			"what runs on production carries no test code", true},
		{"sop/inventory", []string{module + "/sop"}, []string{module + "/sop/inventory", leaves}, "the inventory is a noun: labs use it, and it knows no procedure", false},
		{"sop/host", []string{module + "/sop"}, []string{module + "/sop/host", module + "/sop/inventory", leaves}, "a host is a noun: labs implement it, and it knows no procedure", false},
		{"sop/config", []string{module + "/sop"}, []string{module + "/sop/inventory", leaves}, "files are nouns: labs use them, and they know no procedure", false},
		{"sop/pki", []string{module + "/sop"}, []string{leaves}, "certificates are nouns: labs use them, and they know no procedure", false},
		{"lab", []string{module + "/sop"}, []string{module + "/sop/host", module + "/sop/inventory", module + "/sop/config", module + "/sop/pki"},
			"a lab knows no procedure: one that did could be kind to it", false},
		{"lab", []string{scenarios, cmd}, nil, "a lab is hurt by scenarios and does not know which", false},
		{"lab", []string{mage}, nil, "labs are made by tests too; only the magefile knows how it was called", false},
		{"lab", []string{"testing"}, nil, "lab:up and rehearse are commands, not tests; tests and commands share one lab", true},
		{"scenarios", []string{mage, cmd}, nil, "scenarios are played by tests too; only the magefile knows how it was called", false},
		{"scenarios", []string{"testing"}, nil, "rehearse is a command, not a test; both play the same scenarios", true},
	}
}

func (b border) forbids(imported string) bool {
	return within(imported, b.never) && !within(imported, b.but)
}

func within(p string, roots []string) bool {
	return slices.ContainsFunc(roots, func(r string) bool { return p == r || strings.HasPrefix(p, r+"/") })
}

func TestImportsGoOneWay(t *testing.T) {
	v := violations{}
	for _, f := range sources(t) {
		for _, b := range borders() {
			if !within(f.dir, []string{b.from}) || f.test && b.tests {
				continue
			}
			for _, imp := range f.ast.Imports {
				p := unquote(imp.Path)
				if p == module+"/"+f.dir { // an external test imports its own package
					continue
				}
				if b.forbids(p) {
					v.add(f, imp, "%s imports %s: %s", b.from, p, b.why)
				}
			}
		}
	}
	v.report(t)
}

// The import rules also apply to transitive dependencies.
func TestDependenciesGoOneWay(t *testing.T) {
	testenv.Slow(t)
	const besides = "its own helpers for tests are in the package that makes containers; nothing of ours can reach them"
	const byTestify = "those helpers import testify, which imports it"
	excused := exceptions{
		"lab: net/http/httptest imports testing":                                     byTestify,
		"scenarios: net/http/httptest imports testing":                               byTestify,
		"lab: github.com/testcontainers/testcontainers-go imports testing":           besides,
		"lab: github.com/testcontainers/testcontainers-go/log imports testing":       besides,
		"scenarios: github.com/testcontainers/testcontainers-go imports testing":     besides,
		"scenarios: github.com/testcontainers/testcontainers-go/log imports testing": besides,
	}
	all, listed := packages(t), map[string]map[string][]string{}
	for _, b := range borders() {
		if listed[b.from] == nil {
			listed[b.from] = dependencies(t, all, b.from)
		}
		var v violations
		for p, importers := range listed[b.from] {
			if within(p, []string{module}) || !b.forbids(p) {
				continue
			}
			for _, by := range importers {
				if !excused.use(b.from + ": " + by + " imports " + p) {
					v = append(v, fmt.Sprintf("%s depends on %s, by %s: %s (go list -deps ./%s/...)", b.from, p, by, b.why, b.from))
				}
			}
		}
		v.report(t)
	}
	excused.allUsed(t)
}

// dependencies maps each direct or indirect dependency of the product's packages under root to
// its importers.
func dependencies(t *testing.T, all map[string][]source, root string) map[string][]string {
	t.Helper()
	args := []string{"list", "-deps", "-f", "{{.ImportPath}} {{join .Imports \" \"}}"}
	for dir, files := range all {
		if within(dir, []string{root}) && slices.ContainsFunc(files, func(f source) bool { return !f.test }) {
			args = append(args, "./"+dir)
		}
	}
	cmd := exec.CommandContext(t.Context(), "go", args...)
	cmd.Dir = Root(t)
	out, err := cmd.Output()
	require.NoError(t, err, "go list -deps of %s", root)
	importers := map[string][]string{}
	for line := range strings.Lines(string(out)) {
		words := strings.Fields(line)
		for _, imported := range words[1:] {
			importers[imported] = append(importers[imported], words[0])
		}
	}
	return importers
}

func TestOnlyTestsImportTestSupport(t *testing.T) {
	v := violations{}
	for _, f := range sources(t) {
		for _, imp := range f.ast.Imports {
			imported := strings.TrimPrefix(unquote(imp.Path), module+"/")
			if !f.test && slices.Contains(testSupport, imported) {
				v.add(f, imp, "imports %s, which is exempt from the rules for the product", imported)
			}
		}
	}
	v.report(t)
}
