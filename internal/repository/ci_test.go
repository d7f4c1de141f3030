package repository

import (
	"go/ast"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
)

// outputOf runs a command in the root of the repository, and returns the words that it prints.
func outputOf(t *testing.T, program string, args ...string) []string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), program, args...)
	cmd.Dir, cmd.Stderr = Root(t), t.Output()
	out, err := cmd.Output()
	require.NoError(t, err, "%s", cmd)
	return strings.Fields(string(out))
}

// A quick test belongs to the gate, which runs them all. A slow test belongs to the part that tests its package.
func TestEveryTestIsInOneTier(t *testing.T) {
	testenv.Slow(t)
	testenv.NeedPrograms(t, "bash")
	module := outputOf(t, "go", "list", "-m")[0]
	var tested []string
	for _, s := range Steps(t) {
		switch s.Verb {
		case "test", "race":
			for _, dir := range s.Args {
				tested = append(tested, module+"/"+dir)
			}
		case "test-the-rest":
			tested = append(tested, outputOf(t, ".ci/step", "list-the-rest")...)
		}
	}
	all := outputOf(t, "go", "list", "-find", "./...")
	require.ElementsMatch(t, all, tested, "list A has the packages, and list B what .ci/parts tests")
}

func TestGateRunsTheCommandsOfTheREADME(t *testing.T) {
	var commands []string
	for _, s := range Steps(t) {
		if s.Part == "gate" && s.Verb == "run" {
			commands = append(commands, strings.Join(s.Args, " "))
		}
	}
	require.Subset(t, commands, []string{"go tool mage rehearse -seed=1", "go tool mage test", "go tool mage lint"})
	require.Contains(t, ReadFile(t, "README.md"), "    go tool mage test ")
}

func TestWorkflowsRunEveryPart(t *testing.T) {
	testenv.NeedPrograms(t, "bash")
	require.Regexp(t, `run: .*\.ci/run\n`, ReadFile(t, ".github/workflows/ci.yml"))
	matrix := "part: [" + strings.Join(outputOf(t, ".ci/run", "list"), ", ") + "]\n"
	require.Contains(t, ReadFile(t, ".github/workflows/nightly.yml"), matrix)
}

func TestManualSaysWhenToRunEachPart(t *testing.T) {
	page := ReadFile(t, "docs/development/testing.md")
	for _, s := range Steps(t) {
		if s.Part != "gate" {
			require.Contains(t, page, "| `"+s.Part+"` |")
		}
	}
}

func TestNightlyFuzzesEveryTarget(t *testing.T) {
	testenv.NeedPrograms(t, "bash")
	var declared []string
	for _, f := range sources(t) {
		for _, d := range f.ast.Decls {
			if fn, isFunc := d.(*ast.FuncDecl); isFunc && f.test && strings.HasPrefix(fn.Name.Name, "Fuzz") {
				declared = append(declared, "./"+f.dir, fn.Name.Name)
			}
		}
	}
	require.NotEmpty(t, declared)
	require.ElementsMatch(t, declared, outputOf(t, ".ci/fuzz", "list"))
	require.Regexp(t, `run: \.ci/fuzz \w+\n`, ReadFile(t, ".github/workflows/nightly.yml"))
}

// go test passes if -run matches nothing, so a command would not notice that its test has moved.
func TestCommandsNameExistingTests(t *testing.T) {
	selection := regexp.MustCompile(`\./([\w/]+)(?: -v)? -run '?(Test\w+)`)
	all := packages(t)
	checked := 0
	for _, name := range append(Pages(t), ".github/workflows/nightly.yml") {
		for _, m := range selection.FindAllStringSubmatch(ReadFile(t, name), -1) {
			checked++
			dir, prefix := m[1], m[2]
			declaresTest := func(f source) bool { return strings.Contains(ReadFile(t, f.path), "\nfunc "+prefix) }
			if !slices.ContainsFunc(all[dir], declaresTest) {
				t.Errorf("%s: %s selects no test", name, m[0])
			}
		}
	}
	require.Greater(t, checked, 10, "commands were found at all")
}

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
	for _, name := range Files(t) {
		if path.Ext(name) == ".txtar" && shortCondition.MatchString(ReadFile(t, name)) {
			v = append(v, name+": the condition short: "+why)
		}
	}
	v.report(t)
	excused.allUsed(t)
}

func TestNoPartLeavesOutATest(t *testing.T) {
	leavesOut := regexp.MustCompile(`(?m)^[^#\n]*\s-(short|skip)\b`)
	for _, name := range Files(t) {
		if path.Dir(name) != ".ci" {
			continue
		}
		if line := leavesOut.FindString(ReadFile(t, name)); line != "" {
			t.Errorf("%s: %q leaves tests out, and what no check runs fails unnoticed", name, line)
		}
	}
}

func TestFewTestsWaitForAFlag(t *testing.T) {
	excused := exceptions{
		"TestStory":           "the stories take a quarter of an hour, and have a part of their own",
		"TestKnownEtcdBugs":   "it tests old releases of etcd, and builds each; nightly runs it",
		"newSiteWalkthrough":  "its tests rehearse thirty times, and reboot a site under Patroni; nightly runs them",
		"TestRecordDatabases": "it writes test data, and checks nothing",
		"TestTimers":          "it needs the package, whose build takes minutes; the release workflow runs it",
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
