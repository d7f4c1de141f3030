package scenarios

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/internal/hosttools"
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
func (r *Rig) installHostTools(c *embedded.Confined, spec shellSpec) (*hosttools.Installed, error) {
	tools, err := hosttools.Install(hosttools.Settings{
		Tools: c.Tools, Executable: c.Executable, Program: c.Program, Addresses: r.layout.Addresses(), Began: time.Now(), ByHand: spec.byHand,
	}, r.Lab.Info().Socket)
	if spec.host != "" {
		onHost := tools.Confined(spec.host, "root")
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

// killIfUnsupported ends a command as soon as it has used what the embedded lab cannot
// simulate, because nothing that follows can be judged.
func (p *shellProcess) killIfUnsupported() {
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for p.hostTools != nil {
		select {
		case <-p.Done():
			return
		case <-tick.C:
			if p.hostTools.Recorded() != "" {
				_ = p.Signal(os.Kill) // it may have ended
			}
		}
	}
}

// voidIfUnsupported replaces the verdict of a run in which a command was not simulated. What
// the checks found may be the lab's doing.
func (s *executor) voidIfUnsupported() {
	if s.script.unsupported != "" {
		s.summary.Verdict, s.summary.Blamed, s.summary.Reasons, s.summary.Warnings = Pass, nil, nil, nil
		for i, p := range s.results {
			if p.verdict == Infra { // attendShell has returned the same as an error
				s.results[i].verdict, s.results[i].reason = Unknown, s.script.unsupported
			}
		}
		s.summary.blame(Unknown, "%s", s.script.unsupported)
	}
}
