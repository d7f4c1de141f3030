package judge

import (
	"context"
	"fmt"
	"slices"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
)

// A WorkloadEnd is what the user's own client has done in a run.
type WorkloadEnd struct {
	rules.WorkloadRecord
	// Doubts say, by check, why the lab has given up waiting for its evidence.
	Doubts map[string]error
}

const workloadEndedEarly notRun = "the run has ended early, because of another failure"

// checkWorkload records the checks of the user's own client.
func (ev *Evidence) checkWorkload(ctx context.Context) error {
	end, wasRunning := ev.Executor.StopWorkload(ctx)
	if !wasRunning {
		return nil
	}
	found := end.Failures(ev.Scope.Workload)
	isCutShort := end.Recovered.IsZero() || slices.ContainsFunc(ev.Scope.Workload, func(name string) bool { return IsViolation(found[name]) })
	for _, name := range ev.Scope.Workload {
		switch failure := found[name]; {
		case IsViolation(failure):
			ev.noteMoment(name, failure.At)
			ev.recordHarm(name, failure)
		case failure != nil:
			ev.Record(ctx, name, fmt.Errorf("%w: %w", check.ErrUnknown, failure))
		case end.Doubts[name] != nil:
			ev.Record(ctx, name, fmt.Errorf("%w: %w", check.ErrUnknown, end.Doubts[name]))
		case isCutShort && name != WorkloadCheck:
			ev.noteNotRun(workloadEndedEarly, name)
		default:
			ev.Record(ctx, name, nil)
		}
	}
	return nil
}

// Failures applies the rules of some checks. A check that has found nothing so far is nil.
func (end WorkloadEnd) Failures(checks []string) map[string]*rules.WorkloadFailure {
	ruleOf := map[string]func() *rules.WorkloadFailure{
		WorkloadCheck: end.FirstCrash, OneLeaderCheck: end.TwoLeaders, LeaderReturnsCheck: end.NoLeader, SeesLatestCheck: end.StaleValue,
	}
	found := map[string]*rules.WorkloadFailure{}
	for _, name := range checks {
		found[name] = ruleOf[name]()
	}
	return found
}

// IsViolation reports whether a rule has found a failure that a busy machine cannot explain.
func IsViolation(f *rules.WorkloadFailure) bool { return f != nil && !f.IsExcused }
