package interactive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"time"

	"github.com/creack/pty"
	"golang.org/x/term"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/sop/host/ssh"
)

// A LabCommand is a command line for bash in a running lab.
type LabCommand struct {
	Line string // empty starts a shell that reads from Stdin
	Host string // empty is the admin host
	// Dir and Env are for the admin host. Env is added to the lab's own variables.
	Dir string
	Env map[string]string

	Stdin, Stdout, Stderr *os.File
}

// Run runs a command in the lab and returns its exit status. When ctx ends, the command
// is terminated.
func (l *RunningLab) Run(ctx context.Context, c LabCommand) (status int, err error) {
	spec := rig.ShellSpec{ByHand: true, Line: c.Line, Dir: c.Dir, Env: maps.Clone(l.env), Stdin: c.Stdin, Stdout: c.Stdout, Stderr: c.Stderr}
	spec.Terminal = c.Line == "" && term.IsTerminal(int(c.Stdin.Fd()))
	maps.Copy(spec.Env, c.Env)
	if c.Host != "" {
		if spec.Host, err = l.host(c.Host); err != nil {
			return 0, err
		}
		if g, ok := l.rig.Backend.(*backend.Container); ok {
			return runOverSSH(ctx, g.Lab.Info().SSHConfig, spec)
		}
		delete(spec.Env, "PATH")
	}
	if spec.Members, err = l.rig.Hosts(); err != nil {
		return 0, err
	}
	run := func(spec rig.ShellSpec) (int, error) {
		p, err := l.rig.StartShell(ctx, spec)
		if err != nil {
			return 0, err
		}
		return p.WaitAndRelease(ctx)
	}
	if spec.Terminal {
		return runOnTerminal(spec, run)
	}
	return run(spec)
}

// runOverSSH runs a command as root on a machine of a container lab, in a login shell.
func runOverSSH(ctx context.Context, config string, spec rig.ShellSpec) (int, error) {
	args := []string{"-F", config, "-o", "ConnectTimeout=10", "-l", "root", spec.Host}
	if spec.Line != "" {
		args = append(args, "bash -lc "+ssh.Quote(spec.Line))
	} else if !spec.Terminal {
		args = append(args, "bash -ls")
	}
	cmd := exec.CommandContext(ctx, "ssh", args...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = spec.Stdin, spec.Stdout, spec.Stderr
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) } // ssh restores the terminal
	if err := cmd.Run(); cmd.ProcessState == nil {
		return 0, err
	}
	return cmd.ProcessState.ExitCode(), nil
}

// runOnTerminal gives a shell a pseudo-terminal of its own, so that it has job control,
// and joins that to the user's terminal.
func runOnTerminal(spec rig.ShellSpec, run func(rig.ShellSpec) (int, error)) (status int, err error) {
	in, out := spec.Stdin, spec.Stdout
	outer, inner, err := pty.Open()
	if err != nil {
		return 0, fmt.Errorf("open a terminal: %w", err)
	}
	defer outer.Close()
	defer inner.Close()
	resized := make(chan os.Signal, 1)
	signal.Notify(resized, syscall.SIGWINCH)
	defer close(resized)
	defer signal.Stop(resized)
	_ = pty.InheritSize(in, outer) // without a size, the shell assumes one
	go func() {
		for range resized {
			_ = pty.InheritSize(in, outer)
		}
	}()
	before, err := term.MakeRaw(int(in.Fd()))
	if err != nil {
		return 0, fmt.Errorf("set up the terminal: %w", err)
	}
	defer func() { err = errors.Join(err, term.Restore(int(in.Fd()), before)) }()
	shown := make(chan struct{})
	go func() { _, _ = io.Copy(outer, in) }()
	go func() {
		defer close(shown)
		_, _ = io.Copy(out, outer) // it ends with an error when the other side is closed
	}()
	spec.Stdin, spec.Stdout, spec.Stderr = inner, inner, inner
	status, err = run(spec)
	_ = inner.Close()
	select {
	case <-shown:
	case <-time.After(time.Second): // a background job still has the terminal
	}
	return status, err
}
