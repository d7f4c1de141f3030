package scenarios

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/backend"
	"github.com/etcdrill/etcdrill/scenarios/internal/hosttools"
)

// A shellSpec describes a user's command line that bash runs in a lab.
type shellSpec struct {
	line    string // empty is an interactive shell
	host    string // of an embedded lab; empty is the admin host
	dir     string // absolute; empty is the lab's directory, or /root on a host
	env     map[string]string
	members []string // hosts whose client URLs are etcdctl's endpoints

	stdin, stdout, stderr *os.File
	terminal              bool // stdin is a pseudo-terminal
	traced                bool // etcdctl and ssh announce their calls to a scriptMonitor
	byHand                bool // no verdict depends on the command
	gated                 bool // etcdctl and ssh wait for a scriptMonitor
}

// A shellProcess is a running command line. Signals reach its children too.
type shellProcess struct {
	*embedded.Process
	tools   string // its tools directory on this machine
	release func() error

	hostTools   *hosttools.Installed // nil on a container lab
	unsupported string               // what hostTools could not simulate; set by wait
}

// Signal implements backend.Process.
func (p *shellProcess) Signal(sig os.Signal) error { return p.SignalGroup(sig.(syscall.Signal)) }

// startShell starts a command line that can reach the lab and nothing else. The caller
// must call wait.
func (r *Rig) startShell(ctx context.Context, spec shellSpec) (_ *shellProcess, err error) {
	if r.Executable == "" {
		return nil, ErrNoExecutable
	}
	tools, err := os.MkdirTemp(r.backend.Dir(), "shell-")
	if err != nil {
		return nil, err
	}
	lab, closeLab, files := r.Lab, func() error { return nil }, &standIns{}
	p := &shellProcess{tools: tools, release: func() error {
		files.release()
		return errors.Join(closeLab(), os.RemoveAll(tools))
	}}
	defer func() {
		if err != nil {
			err = errors.Join(err, p.release())
		}
	}()
	c := embedded.Confined{
		Host: cmp.Or(spec.host, embedded.Admin), Argv: []string{"bash", "--rcfile", toolPath(shellRC)},
		Dir: cmp.Or(spec.dir, r.backend.Dir()), Writable: []string{r.backend.Dir()},
		Tools: tools, Executable: r.Executable, Program: shellProgram, Terminal: spec.terminal,
	}
	if spec.host != "" {
		c.Dir = "/root"
	} else if files, err = r.standIns(tools, c.Dir, spec.line); err != nil {
		return nil, fmt.Errorf("hide production's files: %w", err)
	}
	c.Replace = files.replace
	if r.layout != nil {
		c.HostsFile = filepath.Join(tools, shellHosts)
	}
	if !spec.terminal {
		c.Argv = []string{"bash", "--norc", "-c", ". " + toolPath(shellRC) + "; " + cmp.Or(spec.line, "exec bash --norc -s")}
	}
	if c.Env, err = r.writeTools(tools, spec); err != nil {
		return nil, err
	}
	if g, ok := r.backend.(*backend.Container); ok {
		relay, err := r.openRelay(ctx, g.Lab.Info())
		if err != nil {
			return nil, err
		}
		lab, closeLab = relay.lab, relay.close
	} else if p.hostTools, err = r.installHostTools(&c, spec); err != nil {
		return nil, err
	}
	p.Process, err = lab.Confine(ctx, c, spec.stdin, spec.stdout, spec.stderr)
	return p, err
}

// wait returns the exit status and releases what the process used. When ctx ends first,
// the process gets SIGTERM, and SIGKILL five seconds later.
func (p *shellProcess) wait(ctx context.Context) (int, error) {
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
		p.unsupported = p.hostTools.Unsupported()
	}
	return status, errors.Join(append(errs, err, p.release())...)
}

// shell runs a command line with bash on the lab's admin host, in a directory of this
// machine. It has etcdctl, with the expected members as endpoints. Addresses of the
// scenario's inventory in the line are replaced by the lab's. The output is kept in
// operators/NAME.out and .err. An error means that the line could not be run.
func (s *executor) shell(ctx context.Context, name, line, dir string) (Outcome, error) {
	return s.attendShell(ctx, s.dir.path("operators", portableName(name)), shellSpec{line: s.rig.backend.Here(line), dir: dir}, nil)
}

// attendShell runs a command line, with its output in out+".out" and out+".err". If attend
// is not nil, it is called once the process runs, and must return when that has ended.
func (s *executor) attendShell(ctx context.Context, out string, spec shellSpec, attend func(*shellProcess)) (o Outcome, err error) {
	if spec.stdout, err = os.Create(out + ".out"); err != nil {
		return o, err
	}
	defer spec.stdout.Close()
	if spec.stderr, err = os.Create(out + ".err"); err != nil {
		return o, err
	}
	defer spec.stderr.Close()
	if spec.dir != "" {
		if spec.dir, err = filepath.Abs(spec.dir); err != nil {
			return o, err
		}
	}
	spec.env, spec.members = map[string]string{}, s.intended
	if maps.Copy(spec.env, s.env); s.userPath != "" {
		spec.env["PATH"] = s.userPath
	}
	o.Began = time.Now()
	p, err := s.rig.startShell(ctx, spec)
	if err != nil {
		return o, fmt.Errorf("%w: start %s: %w", errLab, strings.TrimSpace(spec.line), err)
	}
	var attending sync.WaitGroup
	attending.Go(p.killIfUnsupported)
	if attend != nil {
		attending.Go(func() { attend(p) })
	}
	o.Status, err = p.wait(ctx)
	o.Ended, o.CPU, o.Killed = time.Now(), p.CPU(), o.Status == 128+int(syscall.SIGKILL)
	attending.Wait()
	if p.unsupported != "" {
		s.script.unsupported = cmp.Or(s.script.unsupported, "the embedded lab does not support "+p.unsupported+"; use the container lab: add lab: container, and run with -lab=container")
		err = errors.Join(err, errors.New(s.script.unsupported))
	}
	if err = errors.Join(err, o.read(out)); err != nil {
		return o, fmt.Errorf("%w: %w", errLab, err)
	}
	return o, nil
}
