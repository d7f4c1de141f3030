package cli

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/runs/interactive"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/command"
	"github.com/etcdrill/etcdrill/sop/output"
)

// labInventory finds the inventory of the lab that a call is about: the one that -name
// names, else INVENTORY, else that of the only lab.
func labInventory(ctx context.Context, c command.Call) (string, error) {
	if _, set := os.LookupEnv(envInventory); set && !c.Has("name") {
		path, err := inventoryPath()
		return path, failed(err)
	}
	lab, err := chooseLab(ctx, c.Text("name"))
	switch {
	case err != nil:
		return "", err
	case lab == nil:
		return "", exitf(output.ExitUsage, "there is no lab: create one with lab:up")
	case lab.inventory == "":
		return "", exitf(output.ExitInfrastructure, "lab %s is not running: lab:heal removes what is left of it", lab.name)
	}
	return lab.inventory, nil
}

// withLab opens the lab of an inventory for use, and gives an error its exit status.
func withLab(ctx context.Context, inventory string, use func(*interactive.RunningLab) error) error {
	exe, err := os.Executable()
	if err != nil {
		return infrastructure(err)
	}
	lab, err := interactive.OpenRunningLab(ctx, interactive.RunningLabSpec{
		Inventory: inventory, Group: os.Getenv(envCluster), Executable: exe, User: os.Getenv(envUser), Password: os.Getenv(envPassword),
	})
	if errors.Is(err, interactive.ErrNotInLab) {
		return exitf(output.ExitUsage, "%w, and this command works on labs only: use -name=, or set INVENTORY to the path that lab:up prints", err)
	}
	if err == nil {
		err = errors.Join(use(lab), lab.Close())
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, context.Canceled):
		return exitText(output.ExitInterrupted, "interrupted")
	case errors.Is(err, interactive.ErrNotInLab), errors.Is(err, scenario.ErrScenario):
		return exit(output.ExitUsage, err)
	case errors.Is(err, fault.ErrNoRole):
		return exit(output.ExitFailed, err)
	}
	return exit(output.ExitInfrastructure, err)
}

// inLab is withLab for the lab that a call is about.
func inLab(ctx context.Context, c command.Call, use func(*interactive.RunningLab) error) error {
	inventory, err := labInventory(ctx, c)
	if err != nil {
		return err
	}
	return withLab(ctx, inventory, use)
}

func (p Program) labShell(ctx context.Context, c command.Call) error { return p.labRun(ctx, c, "") }

func (p Program) labExec(ctx context.Context, c command.Call) error {
	if strings.TrimSpace(c.Args[0]) == "" {
		return exitf(output.ExitUsage, "lab:exec: the command is empty; lab:shell opens a shell")
	}
	return p.labRun(ctx, c, c.Args[0])
}

// labRun runs a command line, or else a shell, and passes on its exit status.
func (p Program) labRun(ctx context.Context, c command.Call, line string) error {
	run := interactive.LabCommand{Line: line, Host: c.Text("host"), Env: map[string]string{}}
	run.Stdin, _ = p.Stdin.(*os.File)
	run.Stdout, _ = p.Stdout.(*os.File)
	run.Stderr, _ = p.Stderr.(*os.File)
	if run.Stdin == nil || run.Stdout == nil || run.Stderr == nil {
		return exitf(output.ExitUsage, "%s needs files as its standard streams", c.Target)
	}
	// The rest of the environment may lead to production, as SSH_AUTH_SOCK does.
	for _, name := range []string{"PATH", "TERM", "NO_COLOR", "TZ"} {
		if value := os.Getenv(name); value != "" {
			run.Env[name] = value
		}
	}
	var status int
	err := inLab(ctx, c, func(lab *interactive.RunningLab) (err error) {
		if run.Dir, err = os.Getwd(); err != nil {
			return err
		}
		status, err = lab.Run(ctx, run)
		return errors.Join(err, ctx.Err())
	})
	if err == nil && status != 0 {
		return exitf(status, "the command exited with status %d", status)
	}
	return err
}

func (p Program) labFault(ctx context.Context, c command.Call) error {
	return inLab(ctx, c, func(lab *interactive.RunningLab) error { return lab.Inject(ctx, c.Args[0], rand.Int64(), p.Stdout) })
}

func (p Program) labLogs(ctx context.Context, c command.Call) error {
	return inLab(ctx, c, func(lab *interactive.RunningLab) error {
		return lab.Logs(ctx, c.Text("host"), c.Int("lines"), p.Stdout)
	})
}
