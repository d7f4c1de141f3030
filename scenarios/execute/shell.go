package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge/quorum"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// runShell runs a command line with bash on the lab's admin host, in a directory of this
// machine. It has etcdctl, with the expected members as endpoints. Addresses of the
// scenario's inventory in the line are replaced by the lab's. The output is kept in
// operators/NAME.out and .err. An error means that the line could not be run.
func (ex *Executor) runShell(ctx context.Context, name, line, dir string) (rig.Outcome, error) {
	out := ex.Dir.Path("operators", result.PortableName(name))
	spec := rig.ShellSpec{Line: ex.Rig.Backend.Here(line), Dir: dir, Traced: ex.isSettingUp}
	if !spec.Traced {
		return ex.AttendShell(ctx, out, spec, nil)
	}
	var traceErr error
	o, err := ex.AttendShell(ctx, out, spec, func(p *rig.ShellProcess) { traceErr = ex.notePasswords(p) })
	return o, errors.Join(err, traceErr)
}

// notePasswords reads the calls of a command until it ends, because it may give root a password.
func (ex *Executor) notePasswords(p *rig.ShellProcess) error {
	calls, err := rig.OpenCalls(p.Tools)
	if errors.Is(err, os.ErrNotExist) { // it has ended without a call
		return nil
	}
	if err != nil {
		_ = p.Signal(syscall.SIGKILL) // its first call would block
		return err
	}
	defer calls.Close()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for hasEnded := false; !hasEnded; {
		select {
		case <-p.Done():
			hasEnded = true
		case <-tick.C:
		}
		for _, line := range calls.Lines() {
			ex.Rig.NoteCall(line)
		}
	}
	return nil
}

// AttendShell runs a command line, with its output in out+".out" and out+".err". If attend
// is not nil, it is called once the process runs, and must return when that has ended.
func (ex *Executor) AttendShell(ctx context.Context, out string, spec rig.ShellSpec, attend func(*rig.ShellProcess)) (o rig.Outcome, err error) {
	if spec.Stdout, err = os.Create(out + ".out"); err != nil {
		return o, err
	}
	defer spec.Stdout.Close()
	if spec.Stderr, err = os.Create(out + ".err"); err != nil {
		return o, err
	}
	defer spec.Stderr.Close()
	if spec, err = ex.completeShell(spec); err != nil {
		return o, err
	}
	o.Began = time.Now()
	p, err := ex.Rig.StartShell(ctx, spec)
	if err != nil {
		return o, fmt.Errorf("%w: start %s: %w", rig.ErrInfrastructure, strings.TrimSpace(spec.Line), err)
	}
	var attending sync.WaitGroup
	var output []result.OutputLine
	attending.Go(p.KillIfUnsupported)
	attending.Go(func() { output = timeOutput(out, p.Done()) })
	if attend != nil {
		attending.Go(func() { attend(p) })
	}
	o.Status, err = p.WaitAndRelease(ctx)
	o.Ended, o.CPU, o.Killed = time.Now(), p.CPU(), o.Status == 128+int(syscall.SIGKILL)
	attending.Wait()
	if spec.Traced {
		err = errors.Join(err, result.WriteJSON(out+result.TimedOutputSuffix, output))
	}
	if err = errors.Join(err, rig.ReadOutput(&o, out)); err != nil {
		return o, fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	limit := ex.limitOf(p, o, output)
	ex.noteLimit(limit)
	if p.Unsupported != "" { // the command was killed, so nothing that follows can be judged
		return o, fmt.Errorf("%w: %s", rig.ErrInfrastructure, limit.reason())
	}
	return o, nil
}

// completeShell gives a user's command the present members and environment.
func (ex *Executor) completeShell(spec rig.ShellSpec) (_ rig.ShellSpec, err error) {
	spec.Env, spec.Members = map[string]string{}, slices.Clone(ex.Members)
	if maps.Copy(spec.Env, ex.Env); ex.userPath != "" {
		spec.Env["PATH"] = ex.userPath
	}
	if spec.Dir != "" {
		spec.Dir, err = filepath.Abs(spec.Dir)
	}
	return spec, err
}

// shellAction runs a shell command before or after the procedure.
func (p *scenarioRunner) shellAction(id, script string, loaded bool) Action {
	return Action{Name: wording.FirstLine(script), UnderLoad: loaded, Do: func(ctx context.Context, ex *Executor) error {
		ex.Progress("%s", wording.FirstLine(script))
		if loaded {
			if err := ex.MonitorMembers(ctx); err != nil {
				return err
			}
		}
		ex.Quorum.Scripts = append(ex.Quorum.Scripts, quorum.Script{Began: time.Now()})
		return ex.MustSucceed(ctx, id, script, p.sc.Dir)
	}}
}

// setupShell runs a shell command of the set-up, on a settled cluster.
func (p *scenarioRunner) setupShell(id, script string) Action {
	r := p.shellAction(id, script, false)
	run := r.Do
	r.AfterHealthInterval = true
	r.needsPostgres = true
	r.isAssertion = true
	r.Do = func(ctx context.Context, ex *Executor) error {
		p.recordKeys(ctx, ex)
		began := time.Now()
		if err := run(ctx, ex); err != nil {
			return err
		}
		if p.scope.IsScript {
			ex.Rig.ReadMembers(ctx, ex.Members)
		}
		ex.noteStartsSince(ctx, began)
		return nil
	}
	return r
}

// MustSucceed runs a shell command, and stops it if it takes too long. The id names the
// files of its output.
func (ex *Executor) MustSucceed(ctx context.Context, id, script, dir string) error {
	const timeout = 5 * time.Minute
	script, err := scenario.WithFailingNegations(script)
	if err != nil {
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	}
	began := time.Now()
	running, stop := ex.Meter.WithTimeout(ctx, timeout)
	defer stop()
	// Without the options, only the last command of several would count.
	o, err := ex.runShell(running, id, "set -e -o pipefail; "+script, dir)
	switch {
	case ctx.Err() == nil && running.Err() != nil:
		return ex.Meter.Excuse(fmt.Errorf("it did not exit within %v", timeout), began, timeout)
	case err != nil:
		return fmt.Errorf("%w: %w", rig.ErrInfrastructure, err)
	case o.Status == 0:
		return nil
	}
	return fmt.Errorf("exit status %d: %s", o.Status, cmp.Or(rig.LastLines(o.Stdout+o.Stderr), "no output"))
}
