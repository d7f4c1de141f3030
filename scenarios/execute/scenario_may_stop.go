package execute

import (
	"context"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// linger keeps the faults active for a moment after the command. Otherwise an outage that its
// last change caused would end before a client could notice it.
func (p *scenarioRunner) linger(ctx context.Context, ex *Executor) {
	if p.sc.Ending.MayStop && len(p.injector.affectedHosts()) > 0 {
		_ = rig.Pause(ctx, 2*time.Second) // the caller notices an interruption
		ex.lastChange = time.Now()
	}
}

// secondRun makes the failure of a second run a warning, if the command may stop.
func (p *scenarioRunner) secondRun(again Invocation) Invocation {
	if !p.sc.Ending.MayStop {
		return again
	}
	// A script need not expect etcd to refuse changes just after a member has returned.
	again.Statuses, again.AfterHealthInterval = p.sc.Ending.Statuses, p.scope.IsScript
	again.Check = func(_ context.Context, ex *Executor, o rig.Outcome) error {
		ex.GaveUp = o.Status != 0
		if ex.GaveUp {
			ex.Summary.Warnings = append(ex.Summary.Warnings, result.Finding{Checker: result.RerunWarning, Verdict: result.Warning,
				Reason: fmt.Sprintf("the command stopped, and a second run without faults ended with status %d\n%s", o.Status, rig.LastLines(o.Stderr))})
		}
		return nil
	}
	return again
}
