package cli

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/cmd/internal/testjson"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

// goTest is the start of every test command. Tests in labs mostly wait for etcd, so more
// run at once than there are processors. Results are not cached, because
// go test would take up to two minutes to check the files that they opened.
// Vet is part of lint.
func goTest(args ...string) []string {
	return append([]string{"go", "test", "-vet=off", "-parallel=4", "-count=1", "-timeout=50m"}, args...)
}

// testBinaries is the directory in which the target test keeps the test binaries. Go then links only those
// that have changed. Linking all of them takes more than half as long as running them.
const testBinaries = ".testbin"

// withDistinctNames divides packages into groups whose test binaries fit into one directory each.
func withDistinctNames(packages []string) (groups [][]string) {
	seen := map[string]int{}
	for _, pkg := range packages {
		n := seen[path.Base(pkg)]
		seen[path.Base(pkg)]++
		if n == len(groups) {
			groups = append(groups, nil)
		}
		groups[n] = append(groups[n], pkg)
	}
	return groups
}

// testedPackages lists the packages that have tests. The slowest come first, so that the others run beside them.
func (p Program) testedPackages(ctx context.Context, c command.Call) ([]string, error) {
	var listed strings.Builder
	p.Stdout = &listed
	err := p.develop(ctx, c, []string{
		"go", "list", "-f", "{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}",
		"./sop/procedure", "./lab/embedded/...", "./sop/host/ssh", "./sop/engine", "./...",
	})
	return strings.Fields(listed.String()), err
}

func (p Program) test(ctx context.Context, c command.Call) error {
	packages, err := p.testedPackages(ctx, c)
	if err != nil {
		return err
	}
	// Many packages mostly wait, so two more run at once than there are processors.
	atOnce := fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+2)
	var commands [][]string
	for n, group := range withDistinctNames(packages) {
		keep := fmt.Sprintf("-o=%s/%d/", testBinaries, n)
		commands = append(commands, slices.Concat(goTest("-short", "-json", "-ldflags=-s -w", atOnce, keep), group))
	}
	if err := p.summarizeTests(ctx, c, commands); err != nil {
		return err
	}
	fmt.Fprintln(p.Stderr, "NOT TESTED here: container labs, PostgreSQL under Patroni, other etcd versions and the slow tests; .ci/run runs them")
	if embedded.Namespaces(ctx, "") != nil {
		fmt.Fprintln(p.Stderr, "NOT TESTED here: everything that needs a lab with namespaces; go tool mage lab:doctor says how to allow them")
	}
	return nil
}

// summarizeTests runs go test -json, and prints each package as it ends.
func (p Program) summarizeTests(ctx context.Context, c command.Call, commands [][]string) error {
	events, out := io.Pipe()
	piped := p
	piped.Stdout = out
	ended := make(chan error, 1)
	go func() {
		defer out.Close()
		var first error
		for _, args := range commands { // also after a failure, so that one run shows all
			first = cmp.Or(first, piped.develop(ctx, c, args))
		}
		ended <- first
	}()
	failure := testjson.SummarizeBriefly(events, p.Stdout)
	events.Close()
	err := <-ended
	if failure != nil && ctx.Err() == nil {
		return exitf(output.ExitFailed, "%w", failure)
	}
	return err
}

func (p Program) lint(ctx context.Context, c command.Call) error {
	return p.develop(ctx, c, []string{".ci/lint"})
}

func (p Program) check(ctx context.Context, c command.Call) error {
	// Members are too slow under the race detector, and the simulation then runs fewer seeds,
	// so those packages also run without it. They run one after the other: the kill
	// sweeps would starve the members of CPU, and labs would starve PostgreSQL of disk.
	return p.develop(ctx, c,
		[]string{".ci/lint"},
		[]string{".ci/vuln"},
		[]string{".ci/race", "all"},
		goTest("./sop/...", "./cmd/...", "./internal/..."),
		goTest("./sop/engine", "./sop/procedure", "./sop/internal/step", "-sweep.points=3", "-sweep.seed=0"),
		goTest("./scenarios", "./scenarios/execute/...", "./scenarios/internal/...", "./scenarios/judge/...", "./scenarios/moment/...",
			"./scenarios/result/...", "./scenarios/rig/...", "./scenarios/runs/...", "./scenarios/scenario/..."),
		goTest("-p=1", "./scenarios/e2e/..."), // each fills the machine with labs
		goTest("./scenarios/e2e/containers", "-run=^TestStory$", "-stories"),
		[]string{"go", "tool", "mage", "scenario:run", "smoke"},
	)
}

// develop runs commands in etcdrill's source tree, up to the first that fails.
func (p Program) develop(ctx context.Context, c command.Call, commands ...[]string) error {
	const needs = "%s is for developing etcdrill, and needs Go and the source tree"
	if _, err := exec.LookPath("go"); err != nil {
		return exitf(output.ExitFailed, needs+" (%v)", c.Target, err)
	}
	if _, err := os.Stat("magefile.go"); err != nil {
		return exitf(output.ExitFailed, needs+"; run it in the directory of magefile.go", c.Target)
	}
	for _, args := range commands {
		cmd := exec.CommandContext(ctx, args[0], args[1:]...)
		cmd.Stdout, cmd.Stderr = p.Stdout, p.Stderr
		cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
		cmd.WaitDelay = 4 * time.Second // less than mage leaves
		if err := cmd.Run(); ctx.Err() != nil {
			return exitf(output.ExitInterrupted, "%s: interrupted", c.Target)
		} else if err != nil {
			return exitf(output.ExitFailed, "%s: %v", strings.Join(args, " "), err)
		}
	}
	return nil
}
