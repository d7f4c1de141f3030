package backend

import (
	"context"
	"os"
	"os/exec"
	"syscall"
	"time"
)

// Operate starts an etcdrill process on this machine.
func (g *Container) Operate(ctx context.Context, argv, env []string, dir string, stdout, stderr *os.File) (Process, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	cmd := exec.Command(argv[0], argv[1:]...) // no context: the caller stops the process
	cmd.Env, cmd.Dir, cmd.Stdout, cmd.Stderr = env, dir, stdout, stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // the caller forwards Ctrl-C
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &localProcess{cmd: cmd, done: make(chan struct{})}
	go func() {
		defer close(p.done)
		if err := cmd.Wait(); err != nil && cmd.ProcessState == nil {
			p.err = err
		}
	}()
	return p, nil
}

// localProcess is a process on this machine.
type localProcess struct {
	cmd  *exec.Cmd
	done chan struct{}
	err  error
}

func (p *localProcess) Done() <-chan struct{}      { return p.done }
func (p *localProcess) Signal(sig os.Signal) error { return p.cmd.Process.Signal(sig) }

// Wait returns the exit status. For a process that a signal killed, it is 128 plus the signal
// number.
func (p *localProcess) Wait() (int, error) {
	<-p.done
	if p.err != nil {
		return 0, p.err
	}
	if w, ok := p.cmd.ProcessState.Sys().(syscall.WaitStatus); ok && w.Signaled() {
		return 128 + int(w.Signal()), nil
	}
	return p.cmd.ProcessState.ExitCode(), nil
}

// CPU includes the CPU time of child processes, such as ssh.
func (p *localProcess) CPU() time.Duration {
	<-p.done
	if p.cmd.ProcessState == nil {
		return 0
	}
	return p.cmd.ProcessState.UserTime() + p.cmd.ProcessState.SystemTime()
}
