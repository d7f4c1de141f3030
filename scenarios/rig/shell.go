package rig

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig/backend"
	"github.com/etcdrill/etcdrill/scenarios/rig/hosttools"
)

// A ShellSpec describes a user's command line that bash runs in a lab.
type ShellSpec struct {
	Line string // empty is an interactive shell
	Host string // of an embedded lab; empty is the admin host
	Dir  string // absolute; empty is the lab's directory, or /root on a host
	Env  map[string]string
	// Instance is the host of a user's client. The command has its network, and the files of the admin host.
	// On a container lab it has the admin host's network too.
	Instance string
	Members  []string // hosts whose client URLs are etcdctl's endpoints

	Stdin, Stdout, Stderr *os.File
	Terminal              bool // stdin is a pseudo-terminal
	Traced                bool // etcdctl and ssh announce their calls to a execute.scriptMonitor
	ByHand                bool // no verdict depends on the command
	Gated                 bool // etcdctl and ssh wait for a execute.scriptMonitor
}

// A ShellProcess is a running command line. Signals reach its children too.
type ShellProcess struct {
	*embedded.Process
	Tools   string // its tools directory on this machine
	release func() error

	hostTools   *hosttools.Installed // nil on a container lab
	Unsupported string               // what hostTools could not simulate; set by WaitAndRelease
}

// Signal implements backend.Process.
func (p *ShellProcess) Signal(sig os.Signal) error { return p.SignalGroup(sig.(syscall.Signal)) }

// StartShell starts a command line that can reach the lab and nothing else. The caller
// must call WaitAndRelease.
func (r *Rig) StartShell(ctx context.Context, spec ShellSpec) (_ *ShellProcess, err error) {
	if r.Executable == "" {
		return nil, ErrNoExecutable
	}
	tools, err := os.MkdirTemp(r.Backend.Dir(), "shell-")
	if err != nil {
		return nil, err
	}
	lab, closeLab, files := r.Lab, func() error { return nil }, &standIns{}
	p := &ShellProcess{Tools: tools, release: func() error {
		files.release()
		return errors.Join(closeLab(), os.RemoveAll(tools))
	}}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.release())
		}
	}()
	c := embedded.Confined{
		Host: cmp.Or(spec.Host, embedded.Admin), Argv: []string{"bash", "--rcfile", toolPath(shellRC)},
		Dir: cmp.Or(spec.Dir, r.Backend.Dir()), Writable: []string{r.Backend.Dir()},
		Tools: tools, Executable: r.Executable, Program: shellProgram, Terminal: spec.Terminal,
	}
	if spec.Instance != "" && r.Lab != nil {
		c.Host = spec.Instance
	}
	if spec.Host != "" {
		c.Dir = "/root"
	} else if files, err = r.standIns(tools, c.Dir, spec.Line); err != nil {
		return nil, fmt.Errorf("hide production's files: %w", err)
	}
	c.Replace = files.replace
	if r.Layout != nil {
		c.HostsFile = filepath.Join(tools, shellHosts)
	}
	if !spec.Terminal {
		c.Argv = []string{"bash", "--norc", "-c", ". " + toolPath(shellRC) + "; " + cmp.Or(spec.Line, "exec bash --norc -s")}
	}
	if c.Env, err = r.writeTools(ctx, tools, spec); err != nil {
		return nil, err
	}
	if g, ok := r.Backend.(*backend.Container); ok {
		relay, err := r.openRelay(ctx, g.Lab.Info())
		if err != nil {
			return nil, err
		}
		lab, closeLab = relay.lab, relay.close
	} else if p.hostTools, err = r.installHostTools(ctx, &c, spec); err != nil {
		return nil, err
	}
	p.Process, err = lab.Confine(ctx, c, spec.Stdin, spec.Stdout, spec.Stderr)
	return p, err
}

// WaitAndRelease returns the exit status and releases what the process used. When ctx ends first,
// the process gets SIGTERM, and SIGKILL five seconds later.
func (p *ShellProcess) WaitAndRelease(ctx context.Context) (int, error) {
	var errs []error
	for _, sig := range []syscall.Signal{syscall.SIGTERM, syscall.SIGKILL} {
		select {
		case <-p.Done():
		case <-ctx.Done():
			if err := p.SignalGroup(sig); !errors.Is(err, os.ErrProcessDone) {
				errs = append(errs, err)
			}
			var stop context.CancelFunc
			ctx, stop = context.WithTimeout(context.WithoutCancel(ctx), 5*time.Second)
			defer stop()
		}
	}
	status, err := p.Wait()
	if p.hostTools != nil {
		p.Unsupported = p.hostTools.Unsupported(context.WithoutCancel(ctx))
	}
	return status, errors.Join(append(errs, err, p.release())...)
}

// ScriptWord matches what may stand for a host in a script's command line, as in
// "./add.sh HOST" or "-e new=HOST".
var ScriptWord = regexp.MustCompile(`[^\s=,;'"]+`)
