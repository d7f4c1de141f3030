package execute

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
)

// Phases are what happens on a lab, in order. After a step that does not pass, the others are skipped.
type Phases struct {
	// SetUp builds what the test starts from. If it fails, nothing was tested, and there is no violation.
	SetUp []Step
	Test  []Step
	// recovery, if not nil, removes the faults and checks the cluster while the load still runs.
	recovery func(ctx context.Context, ex *Executor) error
}

// A Step is an Invocation or an Action.
type Step interface {
	Title() string
	conditions() stepConditions
	run(ctx context.Context, ex *Executor) result.Finding
}

// stepConditions say when a step runs, and what has to run beside it. Invocation describes the fields.
type stepConditions struct {
	skipIf                                                         func() bool
	underLoad, isMain, mayFindDisaster, needsPostgres, isAssertion bool
}

// Steps converts invocations.
func Steps(invocations ...Invocation) (steps []Step) {
	for _, r := range invocations {
		steps = append(steps, r)
	}
	return steps
}

// runPhases runs the steps, and makes the checks that every run has.
func (ex *Executor) runPhases(ctx context.Context, phases Phases) {
	ex.isSettingUp = true
	ex.runSteps(ctx, phases.SetUp)
	ex.isSettingUp = false
	ex.runSteps(ctx, phases.Test)
	if phases.recovery != nil && ex.Summary.Verdict == result.Pass {
		if err := phases.recovery(ctx, ex); err != nil {
			result.Blame(ex.Summary, ex.VerdictFor(ctx, err), "wait for the cluster to recover: %v", err)
		}
	}
	ex.stopObserving()
	ex.ListChanges(ctx)
	ex.RunChecks(ctx, judge.CommandsEnded)
	ex.stopAndCheckLoad(ctx)
	if ctx.Err() == nil {
		ex.checkCommands(ctx)
	} else if ex.Summary.Verdict == result.Pass {
		result.Blame(ex.Summary, result.Unknown, "interrupted before the commands were checked")
	}
}

func (ex *Executor) stopObserving() {
	ex.Quorum.StopMonitor()
	ex.StopRecordingKeys()
	_ = ex.adoptLoad() // an earlier command has failed if the clients did not start
}

func (ex *Executor) runSteps(ctx context.Context, steps []Step) {
	for _, s := range steps {
		ex.stepNumber++
		c := s.conditions()
		if c.skipIf != nil && c.skipIf() {
			continue
		}
		if why := ex.getReadyFor(ctx, s); why != "" {
			if r, isCommand := s.(Invocation); isCommand {
				ex.Results = append(ex.Results, invocationResult{Invocation: r, Verdict: result.Skipped, reason: why})
			}
			continue
		}
		if found := s.run(ctx, ex); found.Verdict != result.Pass {
			ex.blameStep(found.Verdict, s.Title()+": "+found.Reason, ex.isSettingUp && !c.isAssertion)
		}
	}
}

// getReadyFor starts or stops the load. It returns why the step cannot run, or "".
func (ex *Executor) getReadyFor(ctx context.Context, s Step) string {
	if ex.Summary.Verdict != result.Pass {
		return "skipped because an earlier command did not pass"
	}
	if ctx.Err() != nil {
		result.Blame(ex.Summary, result.Unknown, "interrupted before %s", s.Title())
		return "interrupted"
	}
	c := s.conditions()
	if err := ex.setLoadFor(ctx, c); err != nil {
		precedesTest := ex.isSettingUp || (c.isMain && ex.MainBegan.IsZero())
		ex.blameStep(ex.VerdictFor(ctx, err), err.Error(), precedesTest)
		return "the load did not start"
	}
	return ""
}

func (ex *Executor) blameStep(v result.Verdict, reason string, isSetUp bool) {
	result.Blame(ex.Summary, v, "%s", reason)
	if isSetUp {
		ex.setUpFailure = reason
	}
}

// voidIfSetUpFailed takes back the violations of a run that never came to its test.
func (ex *Executor) voidIfSetUpFailed() {
	if ex.setUpFailure != "" && ex.Summary.Verdict == result.Violation {
		ex.replaceVerdict(result.Infra, "the lab could not be set up: "+ex.setUpFailure)
	}
}

// waitBefore waits for etcd's health interval if asked, and lets the load run alone. It returns the
// window in which only the load ran.
func (ex *Executor) waitBefore(ctx context.Context, forHealth bool, quiet time.Duration) (result.Window, error) {
	began := time.Now()
	if forHealth {
		if err := ex.awaitHealthInterval(ctx); err != nil {
			return result.Window{}, errInterrupted
		}
		ex.Summary.Time.Health += result.Seconds(time.Since(began))
	}
	if ex.Load == nil {
		return result.Window{}, nil
	}
	settled := time.Now()
	if err := rig.Pause(ctx, cmp.Or(quiet, ex.Quiet)-time.Since(began)); err != nil {
		return result.Window{}, errInterrupted
	}
	ex.Summary.Time.Quiet += result.Seconds(time.Since(settled))
	return result.Window{From: began, To: time.Now()}, nil
}

var errInterrupted = errors.New("interrupted")
