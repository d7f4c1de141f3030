package scenarios

import (
	"context"
	"fmt"
	"time"
)

// rerunWarning names the warning that a command which has stopped cannot be run again.
const rerunWarning = "can-run-again"

// mayStop completes the expectation may-stop: the command may end in any way, as long as it
// does no harm.
func (f *scenarioFile) mayStop() {
	e := &f.sc.Ending
	if !e.mayStop {
		return
	}
	for _, key := range []string{"exit-status", "output", "refusal", "rerun"} {
		if f.at[key] != nil {
			f.fail(f.at[key], "may-stop accepts any ending of the command; remove %s or may-stop", key)
		}
	}
	e.rerun, e.MayDie, e.Statuses = true, true, nil
	for status := range 256 {
		e.Statuses = append(e.Statuses, status)
	}
}

// linger keeps the faults active for a moment after the command. Otherwise an outage that its
// last change caused would end before a client could notice it.
func (p *scenarioRunner) linger(ctx context.Context, s *executor) {
	if p.sc.Ending.mayStop && len(p.injector.felt()) > 0 {
		_ = pause(ctx, 2*time.Second) // the caller notices an interruption
		s.changed = time.Now()
	}
}

// secondRun makes the failure of a second run a warning, if the command may stop.
func (p *scenarioRunner) secondRun(again invocation) invocation {
	if !p.sc.Ending.mayStop {
		return again
	}
	// A script need not expect etcd to refuse changes just after a member has returned.
	again.statuses, again.settled = p.sc.Ending.Statuses, isScript(commandWords(p.sc.Procedure))
	again.check = func(_ context.Context, s *executor, o Outcome) error {
		if p.unfinished = o.Status != 0; p.unfinished {
			s.summary.Warnings = append(s.summary.Warnings, Finding{Checker: rerunWarning, Verdict: Warning,
				Reason: fmt.Sprintf("the command stopped, and a second run without faults ended with status %d\n%s", o.Status, lastLines(o.Stderr))})
		}
		return nil
	}
	return again
}
