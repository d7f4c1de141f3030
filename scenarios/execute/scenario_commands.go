package execute

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

// testSteps returns the command under test, and the commands that follow it.
func (p *scenarioRunner) testSteps(ex *Executor) []Step {
	main := p.mainCommand(ex)
	steps := []Step{main}
	if p.sc.Ending.Reruns {
		again := p.secondRun(p.sameAgain(ex))
		again.Name = "again: " + main.Title()
		again.SkipIf = func() bool { return p.succeeded }
		steps = append(steps, again)
	}
	for i, line := range p.sc.Ending.Then {
		steps = append(steps, p.commandAfter(ex, i+1, line))
	}
	if p.sc.Ending.Diagnosis != nil {
		status := steps[len(steps)-1].(Invocation)
		status.Check = p.followRemedies
		steps[len(steps)-1] = status
	}
	return steps
}

func (p *scenarioRunner) hasLoad() bool {
	return !p.sc.Quiet && !p.sc.Ending.Untouched && !p.sc.Start.Blank && p.twin.Serves()
}

// command returns an invocation with what all commands of the test have in common.
func (p *scenarioRunner) command(ex *Executor, line string) Invocation {
	return Invocation{
		Command:   line,
		UnderLoad: p.hasLoad(),
		LimitGaps: p.twin.Data == nil, // with a snapshot, all members copy the data on one disk
		audited:   ex.Rig.Lab != nil,  // auditing is too slow on the container lab
		goals:     p.goalsOf,
	}
}

func (p *scenarioRunner) goalsOf(args []string) []judge.Goal {
	goals := scenario.ProcedureOf(args[0]).Goals
	if slices.Equal(args, p.mainArgs) {
		return append(goals, p.mainGoals...)
	}
	return goals
}

func (p *scenarioRunner) mainCommand(ex *Executor) Invocation {
	r := p.command(ex, p.sc.Procedure)
	r.Main = true
	r.needsPostgres = true
	r.mayFindDisaster = p.mayBeginWithDisaster()
	r.AfterHealthInterval = p.scope.IsScript // a runbook does not expect the refusals of a cluster that is seconds old

	ending := p.sc.Ending
	// etcd writes a request for its users to the WAL. The checker refusals-harmless applies anyway.
	r.Untouched = ending.Untouched && !scenario.ProcedureOf(p.sc.Procedure).MayReadUsers
	r.Statuses = ending.Statuses
	r.mustBeKilled = ending.Killed
	r.mayBeKilled = ending.MayDie
	r.Output = ex.Rig.Backend.Here(ending.Says)

	if p.sc.Procedure == scenario.WorkloadVerb {
		r.inProcess = ex.workload.outlastFaults
		r.audited = false
	}
	r.Begin = func(ctx context.Context, args []string) error { return p.beginMain(ctx, ex, args) }
	r.Moments = p.injector.atMoment
	r.End = func(ctx context.Context, _ []string) error { return p.removeFaults(ctx, ex) }
	r.Check = func(_ context.Context, _ *Executor, o rig.Outcome) error {
		p.succeeded = hasSucceeded(o)
		return nil
	}
	return r
}

// beginMain starts the user's client and the first faults, and notes what the command then finds.
func (p *scenarioRunner) beginMain(ctx context.Context, ex *Executor, args []string) (err error) {
	p.mainArgs = args
	p.voters = len(ex.Members)
	if ex.workload != nil {
		if err := ex.workload.start(ctx); err != nil {
			return err
		}
	}
	if subject := scenario.SubjectOf(args); subject != "" { // LEADER has been resolved by now
		p.injector.SetSubject(subject)
	}
	if err := p.injector.begin(ctx); err != nil {
		return err
	}
	if p.mayBeginWithDisaster() {
		return p.noteDisaster(ctx, ex)
	}
	if p.scope.IsScript || p.sc.Procedure == scenario.WorkloadVerb {
		return nil // asking a paused member for its term would use up five seconds of the fault
	}
	ex.StartTerm = ex.RaftTerm(ctx)
	if fromStart := scenario.ProcedureOf(args[0]).GoalsFromStart; fromStart != nil {
		p.mainGoals, err = fromStart(ctx, &ex.Evidence, args)
	}
	return err
}

// sameAgain repeats the command under test with its resolved arguments, because the leader may have changed.
func (p *scenarioRunner) sameAgain(ex *Executor) Invocation {
	r := p.command(ex, "")
	r.LateArgs = func() []string { return p.mainArgs }
	return p.withInvariants(ex, r)
}

// commandAfter returns the step for a line of Ending.Then.
func (p *scenarioRunner) commandAfter(ex *Executor, number int, line string) Step {
	gaveUp := func() bool { return ex.GaveUp }
	if script, isShell := strings.CutPrefix(line, scenario.ShellPrefix); isShell {
		a := p.shellAction(fmt.Sprintf("after-%d", number), script, p.hasLoad())
		a.SkipIf = gaveUp
		return a
	}
	command, isElsewhere := strings.CutPrefix(line, rig.ElsewherePrefix)
	r := p.command(ex, command)
	if command == scenario.SameAgain {
		r = p.sameAgain(ex)
	}
	if isElsewhere {
		r = p.onSecondAdmin(ex, r)
	}
	r.Name = fmt.Sprintf("then (%d) %s", number, scenario.InWords(line))
	r.SkipIf = gaveUp
	return r
}

// removeFaults removes the faults that end with the procedure, and waits until the
// members answer again.
func (p *scenarioRunner) removeFaults(ctx context.Context, ex *Executor) error {
	p.linger(ctx, ex)
	if err := p.injector.end(ctx, false); err != nil {
		return err
	}
	if healed := p.injector.healedHosts(); len(healed) > 0 && !p.sc.Ending.Untouched {
		down := slices.Concat(p.injector.affectedHosts(), scenario.HostsLeftStopped(p.mainArgs))
		ex.Rig.WaitForWrites(ctx, append(healed, ex.Members...), down) // the others may have elected another leader
	}
	return p.injector.violation()
}

// withInvariants applies the invariants of the first run to a run that resumes the procedure.
func (p *scenarioRunner) withInvariants(ex *Executor, r Invocation) Invocation {
	r.Begin = func(ctx context.Context, _ []string) error {
		ex.StartTerm = ex.RaftTerm(ctx)
		return nil
	}
	r.Moments = func(ctx context.Context, _ *rig.Held, m moment.Moment) { p.injector.checkInvariants(ctx, m) }
	r.End = func(context.Context, []string) error { return p.injector.violation() }
	return r
}

// onSecondAdmin makes an invocation's command run on another admin host, which has the current inventory and
// keys but no journal.
func (p *scenarioRunner) onSecondAdmin(ex *Executor, r Invocation) Invocation {
	r.inventory = ex.Rig.SecondInventory()
	begin := r.Begin
	r.Begin = func(ctx context.Context, args []string) error {
		if err := ex.Rig.CopyToSecondAdmin(); err != nil {
			return err
		}
		if begin != nil {
			return begin(ctx, args)
		}
		return nil
	}
	r.End = func(context.Context, []string) error {
		return errors.Join(ex.Rig.CopyFromSecondAdmin(), p.injector.violation())
	}
	return r
}
