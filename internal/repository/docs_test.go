package repository

import (
	"go/ast"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/target"
)

// Every link within the repository points to an existing file and, if it has an anchor, to an
// existing heading.
func TestLinksLeadSomewhere(t *testing.T) { checkLinks(t, Root(t), Pages(t)) }

// The same holds in the manual that the packages and archives contain.
func TestPackagedManualHasNoDeadLink(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "bash")
	dir := t.TempDir()
	out, err := exec.CommandContext(t.Context(), filepath.Join(Root(t), ".ci", "manual"), dir).CombinedOutput()
	require.NoError(t, err, "%s", out)
	packaged := slices.DeleteFunc(Pages(t), func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err != nil
	})
	require.Subset(t, packaged, []string{"README.md", "README.zh.md", "docs/README.md", "docs/lab/ci.md"})
	checkLinks(t, dir, packaged)
}

func checkLinks(t *testing.T, root string, pages []string) {
	read := func(name string) string {
		content, err := os.ReadFile(filepath.Join(root, name))
		require.NoError(t, err)
		return string(content)
	}
	heading := regexp.MustCompile("(?m)^#+ (.+)$")
	punctuation := regexp.MustCompile(`[^\pL\d _-]`) // GitHub drops it from anchors
	for _, name := range pages {
		found := regexp.MustCompile(`\]\(([^)#:]*)(?:#([^)]*))?\)`).FindAllStringSubmatch(read(name), -1)
		for _, link := range found {
			to := name
			if link[1] != "" {
				to = path.Join(path.Dir(name), link[1])
			}
			if path.Ext(to) != ".md" {
				_, err := os.Stat(filepath.Join(root, to))
				require.NoError(t, err, "%s: %s", name, link[0])
				continue
			}
			text := read(to)
			anchors := []string{""}
			for _, h := range heading.FindAllStringSubmatch(text, -1) {
				anchors = append(anchors, strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(h[1]), ""), " ", "-"))
			}
			require.Contains(t, anchors, link[2], "%s: %s", name, link[0])
		}
	}
}

// The manual's table of safeguards is generated from target.Safeguards.
func TestEverySafeguardIsDescribed(t *testing.T) {
	var described []string
	for _, s := range target.Safeguards() {
		described = append(described, s.Name)
	}
	require.ElementsMatch(t, safeguards(t), described, "list A is what package sop refuses with, list B is sop/plan/safeguard/table.go")
}

// safeguards returns the declared names that code other than the declarations uses for a refusal: in
// literals of Safeguard, Refusal and their Spec types, and as the first argument of plan.Check.
func safeguards(t *testing.T) []string {
	t.Helper()
	nameOf, used := map[string]string{}, map[string]bool{}
	var names []ast.Expr
	for _, f := range sources(t) {
		if f.test || !(isLayered("sop", f.dir) || f.dir == "sop/runbook") {
			continue
		}
		ast.Inspect(f.ast, func(n ast.Node) bool {
			switch n := n.(type) {
			case *ast.CallExpr:
				if unqualified(n.Fun) == "Check" && len(n.Args) > 0 {
					names = append(names, n.Args[0])
				}
			case *ast.CompositeLit:
				literal := strings.TrimSuffix(unqualified(n.Type), "Spec")
				if key, ok := map[string]string{"Safeguard": "Name", "Refusal": "Safeguard"}[literal]; ok {
					names = append(names, valueOfKey(n, key))
				}
			case *ast.ValueSpec:
				if f.dir == "sop/plan/safeguard" && path.Base(f.path) == "names.go" {
					nameOf[n.Names[0].Name] = unquote(n.Values[0].(*ast.BasicLit))
				}
			}
			return true
		})
	}
	for _, name := range names {
		switch name := name.(type) {
		case *ast.BasicLit:
			used[unquote(name)] = true
		case *ast.SelectorExpr:
			if unqualified(name.X) == "safeguard" {
				used[nameOf[name.Sel.Name]] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(used))
}

// valueOfKey returns the value of a field in a struct literal, or nil.
func valueOfKey(literal *ast.CompositeLit, key string) ast.Expr {
	for _, e := range literal.Elts {
		if kv, ok := e.(*ast.KeyValueExpr); ok && unqualified(kv.Key) == key {
			return kv.Value
		}
	}
	return nil
}

// Every command line in a code block is one that etcdrill accepts.
func TestPagesGiveValidCommands(t *testing.T) {
	shown := ShownCommands(t)
	require.Greater(t, len(shown), 100, "command lines were found at all")
	for _, c := range shown {
		isRunbook := c.Program == "mage" && command.Line(c.Words, target.All()) == nil // the tests of cmd/targets run those
		if err := command.Check(c.Words, target.All()); err != nil && !isRunbook {
			t.Errorf("%s: %s %s: %v", c.Page, c.Program, strings.Join(c.Words, " "), err)
		}
	}
}

// A command in a sentence may have placeholders, or lack its arguments. So only its options are checked.
func TestSentencesGiveValidOptions(t *testing.T) {
	options := map[string][]string{}
	for _, target := range target.All() {
		for _, flag := range target.Flags {
			options[target.Name] = append(options[target.Name], flag.Name)
		}
		if target.ReadsInventory() {
			options[target.Name] = append(options[target.Name], "i")
		}
	}
	codeSpan := regexp.MustCompile("`(?:etcdrill )?([^`\n]+)`")
	option := regexp.MustCompile(` -(\w+)`)
	for _, name := range Pages(t) {
		for _, span := range codeSpan.FindAllStringSubmatch(ReadFile(t, name), -1) {
			text := span[1]
			if strings.Contains(text, "-waive=") && !strings.Contains(text, "-reason") && !isGenerated(t, name) {
				t.Errorf("%s: %s needs -reason", name, span[0])
			}
			target, _, _ := strings.Cut(text, " ")
			for _, found := range option.FindAllStringSubmatch(text, -1) {
				if known, isTarget := options[target]; isTarget && !slices.Contains(known, found[1]) {
					t.Errorf("%s: %s: %s has no option -%s", name, span[0], target, found[1])
				}
			}
		}
	}
}

// isGenerated is true for the pages that define the options one by one.
func isGenerated(t *testing.T, page string) bool {
	return strings.HasPrefix(ReadFile(t, page), "<!-- Code generated")
}

func TestReadmeIsShort(t *testing.T) {
	require.LessOrEqual(t, strings.Count(ReadFile(t, "README.md"), "\n"), 150, "details belong in docs/")
}

func TestEveryPageIsInTheIndex(t *testing.T) {
	index := ReadFile(t, "docs/README.md")
	for _, name := range Pages(t) {
		if page, inManual := strings.CutPrefix(name, "docs/"); inManual && page != "README.md" {
			require.Contains(t, index, "("+page+")")
		}
	}
}

// A reader under stress finds the same parts on each task page, before its rarer cases.
func TestTaskPagesHaveTheSameParts(t *testing.T) {
	parts := []string{"## What you need", "## Steps", "## Verify", "## If it stops"}
	heading := regexp.MustCompile("(?m)^## .*$")
	for _, name := range Pages(t) {
		if path.Dir(name) == "docs/tasks" {
			require.Equal(t, parts, heading.FindAllString(ReadFile(t, name), len(parts)), name)
		}
	}
}

// Messages and comments name pages that exist.
func TestCodeNamesCurrentPages(t *testing.T) {
	page := regexp.MustCompile(`\bdocs/[a-z/-]+\.md`)
	for _, name := range Files(t) {
		if path.Ext(name) != ".go" {
			continue
		}
		for _, named := range page.FindAllString(ReadFile(t, name), -1) {
			require.FileExists(t, filepath.Join(Root(t), named), "%s names it", name)
		}
	}
}
