package scenarios

import (
	"cmp"
	"context"
	"fmt"
	"time"
)

// shellCheck passes if a shell command exits with status 0 on the lab's admin host.
func shellCheck(name, dir, script string) Inspection {
	return Inspection{name, func(ctx context.Context, ev *evidence) error {
		return ev.admin.mustSucceed(ctx, fmt.Sprintf("check-%d", len(ev.summary.Checks)+1), script, dir)
	}}
}

// shellInvocation runs a shell command before or after the procedure.
func (p *scenarioRunner) shellInvocation(id, script string, loaded bool) invocation {
	return invocation{name: firstLine(script), loaded: loaded, check: func(ctx context.Context, s *executor, _ Outcome) error {
		s.progress("%s", firstLine(script))
		if loaded {
			if err := s.monitorMembers(ctx); err != nil {
				return err
			}
		}
		return s.mustSucceed(ctx, id, script, p.sc.Dir)
	}}
}

// mustSucceed runs a shell command, and stops it if it takes too long. The id names the
// files of its output.
func (s *executor) mustSucceed(ctx context.Context, id, script, dir string) error {
	const timeout = 5 * time.Minute
	running, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	// Without the options, only the last command of several would count.
	o, err := s.shell(running, id, "set -e -o pipefail; "+script, dir)
	switch {
	case ctx.Err() == nil && running.Err() != nil:
		return fmt.Errorf("it did not exit within %v", timeout)
	case err != nil:
		return fmt.Errorf("%w: %w", errLab, err)
	case o.Status == 0:
		return nil
	}
	return fmt.Errorf("exit status %d: %s", o.Status, cmp.Or(lastLines(o.Stdout+o.Stderr), "no output"))
}
