package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/cmd/internal/testjson"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

func (p Program) test(ctx context.Context, c command.Call) error {
	// Many tests mostly wait, so more run at once than there are processors. Vet is part of lint.
	// The slowest packages come first, so that the others run beside them.
	goTest := []string{
		"go", "test", "-short", "-json", "-vet=off", "-ldflags=-s -w", "-parallel=4", "-timeout=30m",
		fmt.Sprint("-p=", runtime.GOMAXPROCS(0)+2),
		"./sop/procedure", "./lab/embedded/...", "./sop/host/ssh", "./sop/engine", "./...",
	}
	if err := p.summarizeTests(ctx, c, goTest); err != nil {
		return err
	}
	fmt.Fprintln(p.Stderr, "NOT TESTED here: container labs, PostgreSQL under Patroni, other etcd versions and the slow tests; .ci/run full runs them")
	if embedded.Namespaces(ctx, "") != nil {
		fmt.Fprintln(p.Stderr, "NOT TESTED here: everything that needs a lab with namespaces; go tool mage lab:doctor says how to allow them")
	}
	return nil
}

// summarizeTests runs go test -json, and prints each package as it ends.
func (p Program) summarizeTests(ctx context.Context, c command.Call, goTest []string) error {
	if err := checkCanDevelop(c); err != nil {
		return err
	}
	events, out := io.Pipe()
	piped := p
	piped.Stdout = out
	ended := make(chan error, 1)
	go func() {
		defer out.Close()
		ended <- piped.develop(ctx, c, goTest...)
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
	return p.develop(ctx, c, ".ci/lint")
}

func (p Program) check(ctx context.Context, c command.Call) error {
	return p.develop(ctx, c, ".ci/run")
}

func checkCanDevelop(c command.Call) error {
	const needs = "%s is for developing etcdrill, and needs Go and the source tree"
	if _, err := exec.LookPath("go"); err != nil {
		return exitf(output.ExitFailed, needs+" (%v)", c.Target, err)
	}
	if _, err := os.Stat("magefile.go"); err != nil {
		return exitf(output.ExitFailed, needs+"; run it in the directory of magefile.go", c.Target)
	}
	return nil
}

// develop runs a command in etcdrill's source tree.
func (p Program) develop(ctx context.Context, c command.Call, args ...string) error {
	if err := checkCanDevelop(c); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = p.Stdout, p.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }
	cmd.WaitDelay = 4 * time.Second // less than mage leaves
	err := cmd.Run()
	switch {
	case ctx.Err() != nil:
		return exitf(output.ExitInterrupted, "%s: interrupted", c.Target)
	case err != nil:
		return exitf(output.ExitFailed, "%s: %v", strings.Join(args, " "), err)
	}
	return nil
}
