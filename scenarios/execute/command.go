package execute

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/output"
)

func (r Invocation) run(ctx context.Context, ex *Executor) result.Finding {
	return ex.runOne(ctx, ex.stepNumber, r).finding()
}

// RunNow runs a command that was not known when the scenario began.
func (ex *Executor) RunNow(ctx context.Context, r Invocation) (rig.Outcome, error) {
	const afterPlanned = 50 // in the names of the output files
	p := ex.runOne(ctx, afterPlanned+len(ex.Results), r)
	if p.Verdict != result.Pass {
		return p.Outcome, fmt.Errorf("%s: %s", r.Title(), p.reason)
	}
	return p.Outcome, nil
}

// runOne prepares a command, runs it, and records its verdict. The number names the files of its output.
func (ex *Executor) runOne(ctx context.Context, number int, r Invocation) invocationResult {
	p := invocationResult{Invocation: r}
	found := ex.prepare(ctx, number, &p)
	if found.Verdict == result.Pass {
		found = ex.runCommand(ctx, &p)
	}
	if found.Verdict == result.Pass {
		found = ex.findingFor(ctx, ex.checkOutcome(ctx, p))
	}
	if found.Verdict == result.Pass {
		found = ex.findingFor(ctx, ex.workload.renewCertificates(ctx))
	}
	if p.suspendsFollowing {
		_ = ex.Rig.Follow(ex.Members) // the checks report a broken inventory
	}
	p.setFinding(found)
	ex.Results = append(ex.Results, p)
	return p
}

// prepare does all that comes before the start of the process.
func (ex *Executor) prepare(ctx context.Context, number int, p *invocationResult) result.Finding {
	if p.Main {
		ex.recordStart(ctx)
	}
	quiet, err := ex.waitBefore(ctx, p.AfterHealthInterval, p.Quiet)
	if err != nil {
		return ex.failure(ctx, result.Unknown, err)
	}
	p.quiet = quiet
	if err := ex.resolve(ctx, number, p); err != nil {
		return ex.failure(ctx, result.Unknown, err)
	}
	ex.Progress("%s", p.Title())
	if ex.Load != nil {
		ex.Load.Mark(p.Title())
	}
	if before := scenario.ProcedureOf(p.args[0]).Before; before != nil && !p.Untouched {
		before(ctx, &ex.Evidence)
	}
	if err := ex.observe(ctx, p); err != nil {
		return ex.failure(ctx, result.Infra, err)
	}
	return ex.callHook(ctx, p.Begin, p.args)
}

// recordStart notes what the end of the run is compared with.
func (ex *Executor) recordStart(ctx context.Context) {
	if ex.Scope.Restarts || ex.Scope.TriesClients {
		ex.RecordClients(ctx)
	}
	if ex.Scope.IsScript {
		ex.RecordMargins(ctx)
	}
	ex.RecordStartState(ctx)
}

// resolve replaces the placeholders of a command.
func (ex *Executor) resolve(ctx context.Context, number int, p *invocationResult) error {
	args, err := ex.Fill(ctx, p.words())
	if err != nil {
		return err
	}
	p.args = args
	p.isScript = scenario.IsScript(args)
	p.before = slices.Clone(ex.Members)
	p.after = slices.Clone(ex.Members)
	if p.inProcess == nil {
		p.out = filepath.Join("operators", result.PortableName(fmt.Sprintf("%02d-%s", number, args[0])))
	}
	return nil
}

// observe makes the lab follow the members during a script. During a procedure, it relies on the journal
// and the inventory.
func (ex *Executor) observe(ctx context.Context, p *invocationResult) error {
	if p.isScript {
		return errors.Join(ex.Rig.Follow(ex.Members), ex.MonitorMembers(ctx))
	}
	ex.Quorum.StopMonitor()
	p.suspendsFollowing = ex.Rig.TrustInventory()
	return nil
}

// runCommand runs the process, checks its goals while its faults are still active, and then removes those.
func (ex *Executor) runCommand(ctx context.Context, p *invocationResult) result.Finding {
	var err error
	switch {
	case p.Untouched:
		p.Outcome, err = ex.runUntouched(ctx, p)
	case p.audited:
		p.Outcome, err = ex.runAudited(ctx, p)
	default:
		p.Outcome, err = ex.runProcess(ctx, p)
	}
	err = errors.Join(err, ex.saveJournals(p.Outcome))
	ex.noteEffects(p, err)
	found := p.finding()
	if err != nil {
		found = ex.failure(ctx, result.Infra, err)
	}
	if found.Verdict == result.Pass && hasSucceeded(p.Outcome) && p.goals != nil {
		found = ex.findingFor(ctx, ex.CheckGoals(ctx, ex.completed(*p), p.goals(p.args)))
	}
	ended := ex.callHook(ctx, p.End, p.args)
	if found.Verdict == result.Pass {
		return ended
	}
	if ended.Verdict != result.Pass && err == nil { // a further reason
		result.Blame(ex.Summary, ended.Verdict, "%s: %s", p.Title(), ended.Reason)
	}
	return found
}

func hasSucceeded(o rig.Outcome) bool { return o.Status == output.ExitOK && !o.Killed }

// runProcess runs an invocation's command, and gives it the verdict on how that has exited.
func (ex *Executor) runProcess(ctx context.Context, p *invocationResult) (rig.Outcome, error) {
	if p.isScript {
		return ex.runScript(ctx, p)
	}
	if p.inProcess != nil {
		o := rig.Outcome{Began: time.Now()}
		p.inProcess(ctx)
		o.Ended = time.Now()
		p.setFinding(procedureVerdict(p.Invocation, exit{Outcome: o, isInterrupted: ctx.Err() != nil}))
		return o, nil
	}
	fill := func(ctx context.Context, words []string) ([]string, error) { // for a fault's command
		return ex.Fill(ctx, ex.Rig.TwinLayout().Renamed.ReplaceEach(words))
	}
	disconnect := ex.connectToEachMember(ctx, p.args)
	defer disconnect()
	r := *ex.Rig
	r.Executable = cmp.Or(p.Program, r.Executable)
	o, err := r.Command(ctx, rig.Command{
		Args: p.args, Kill: p.Kill, Out: ex.Dir.Path(p.out), Moments: p.Moments, Fill: fill,
		Inventory: p.inventory, Env: ex.Env,
	})
	p.setFinding(procedureVerdict(p.Invocation, exit{Outcome: o, isInterrupted: ctx.Err() != nil}))
	return o, err
}

func (ex *Executor) saveJournals(o rig.Outcome) error {
	err := ex.Dir.AppendJournal(o.Journal)
	for _, other := range o.Others {
		err = errors.Join(err, ex.Dir.AppendJournal(other.Journal))
	}
	return err
}

// noteEffects updates what the checks expect. err is that of updateMembers.
func (ex *Executor) noteEffects(p *invocationResult, err error) {
	if p.Main && ex.MainBegan.IsZero() {
		ex.MainBegan = p.Outcome.Began
	}
	if ex.unreachable != nil {
		p.unreachable = ex.unreachable(result.Window{From: p.Outcome.Began, To: p.Outcome.Ended})
	}
	p.unreachable = append(p.unreachable, ex.Damage.Unreachable...)
	ex.updateMembers(*p, err)
	p.after = slices.Clone(ex.Members)
}

// checkOutcome makes the checks of a command that follow the removal of its faults.
func (ex *Executor) checkOutcome(ctx context.Context, p invocationResult) error {
	if after := scenario.ProcedureOf(p.args[0]).After; after != nil && p.Outcome.Status == output.ExitOK {
		if err := after(ctx, &ex.Evidence, ex.completed(p)); err != nil {
			return err
		}
	}
	if p.Check == nil {
		return nil
	}
	return p.Check(ctx, ex, p.Outcome)
}

// callHook calls Begin or End, which may be nil.
func (ex *Executor) callHook(ctx context.Context, hook func(context.Context, []string) error, args []string) result.Finding {
	if hook == nil {
		return passed()
	}
	if err := hook(ctx, args); err != nil {
		return ex.failure(ctx, faultVerdict(err), err)
	}
	return passed()
}

// findingFor converts the result of a check.
func (ex *Executor) findingFor(ctx context.Context, err error) result.Finding {
	if err == nil {
		return passed()
	}
	return ex.failure(ctx, ex.VerdictFor(ctx, err), err)
}

func (ex *Executor) failure(ctx context.Context, v result.Verdict, err error) result.Finding {
	return finding(ex.UnlessInterrupted(ctx, v), "%v", err)
}
