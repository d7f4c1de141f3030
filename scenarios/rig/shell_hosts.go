package rig

import (
	"context"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig/hosttools"
)

// RunTool runs a program of an embedded lab, such as ssh or systemctl, if the lab has started
// this binary as one. It takes the arguments and the environment of the process.
func RunTool(ctx context.Context, args, env []string) (status int, ran bool) {
	if len(args) == 0 || filepath.Base(args[0]) != hosttools.Name {
		return 0, false
	}
	return hosttools.Main(ctx, args[1:], env), true
}

// installHostTools gives a command on an embedded lab its ssh, sudo and systemctl.
func (r *Rig) installHostTools(ctx context.Context, c *embedded.Confined, spec ShellSpec) (*hosttools.Installed, error) {
	tools, err := hosttools.Install(ctx, hosttools.Settings{
		Tools: c.Tools, Executable: c.Executable, Program: c.Program, Addresses: r.Layout.Addresses(), Began: time.Now(), ByHand: spec.ByHand,
	}, r.Lab)
	if spec.Host != "" {
		onHost := tools.Confined(spec.Host, "root")
		c.Programs, c.Env = onHost.Programs, slices.Concat(c.Env, onHost.Env)
		return tools, err
	}
	for _, name := range []string{"ssh", "scp", "sftp"} { // for a script that gives the full path
		if file, err := filepath.EvalSymlinks("/usr/bin/" + name); err == nil {
			c.Replace[file] = filepath.Join(c.Tools, "bin", name)
		}
	}
	return tools, err
}

// KillIfUnsupported ends a command as soon as it has used what the embedded lab cannot
// simulate, because nothing that follows can be judged. It sends SIGTERM first: the script may
// run again on the container lab, and must not find its own lock file then.
func (p *ShellProcess) KillIfUnsupported() {
	const timeToCleanUp = 3 * time.Second
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	signal := syscall.SIGTERM
	for p.hostTools != nil {
		select {
		case <-p.Done():
			return
		case <-tick.C:
		}
		if p.hostTools.Recorded() != "" {
			_ = p.Signal(signal) // it may have ended
			signal = syscall.SIGKILL
			tick.Reset(timeToCleanUp)
		}
	}
}
