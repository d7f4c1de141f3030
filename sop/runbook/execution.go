package runbook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/target"
	"github.com/etcdrill/etcdrill/sop/target/builder"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An execution is one call of a runbook. It is an engine.Sequence: it divides the list into parts, and the
// engine runs each as a procedure.
type execution struct {
	book *definition
	call target.Call
	twinSettings

	site    *observe.Observer
	reads   *reader
	list    *Runbook  // nil until it is open
	outputs []*Output // of the whole list, also if this run takes only its Finally
	first   view.View // the observation that it was opened with

	found   *statedir.Runbook // the record of an earlier run; nil if there is none
	marker  *marker           // nil if the cluster has none, or cannot be asked
	record  statedir.Runbook  // this run's; save adds the steps
	isSaved bool              // the file is the record of this list
	// leftStopped is the host whose member a run has left stopped that is now given up.
	leftStopped string
	leftToUser  []advice.Note // what a run that is given up leaves undone

	forecasts  map[*Step]forecast // of the later built-in procedures
	withOthers view.View          // has the hosts that only later parts are about; zero if there are none
	outline    *outline

	decisive   *part          // see decisivePart
	current    *part          // the part that has its turn, or has had the last one
	last       plan.Procedure // the built-in procedure that has run last, if the last part was one
	parts      engine.Parts   // nil until the steps begin
	changedAt  time.Time      // when the last step ended
	hasActed   bool
	hasResumed bool
}

var (
	_ engine.Sequence       = (*execution)(nil)
	_ plan.HasOutcome       = (*execution)(nil)
	_ target.RunningRunbook = (*execution)(nil)
)

func (e *execution) String() string { return e.call.Title }

// Unwrap gives the last lines of a run the traits of its last part.
func (e *execution) Unwrap() plan.Procedure { return e.last }

func (e *execution) name() string { return e.book.target.Name }

// Open implements engine.Sequence.
func (e *execution) Open(ctx context.Context, site *observe.Observer, v view.View, explain engine.Explainer) (plan.Procedure, error) {
	*e = execution{book: e.book, call: e.call, twinSettings: e.twinSettings, site: site, first: v}
	e.reads = newReader(ctx, site)
	if err := e.readRecord(ctx, v); err != nil {
		return nil, err
	}
	list, err := e.listSteps(v)
	if err != nil {
		return nil, err
	}
	if err := e.restoreProgress(list); err != nil {
		return nil, err
	}
	if err := e.checkHosts(list, v); err != nil {
		return nil, err
	}
	if err := e.resume(list, v); err != nil {
		return nil, err
	}
	e.list = list
	e.decisive = decisivePart(e.remainingParts())
	if e.decisive == nil {
		e.decisive = &part{e: e}
	}
	if err := e.lookAhead(ctx, explain); err != nil {
		return nil, err
	}
	return e.procedureOf(ctx, e.decisive, e.call.Began)
}

// listSteps returns the list that this run takes.
func (e *execution) listSteps(v view.View) (*Runbook, error) {
	list, err := e.listWith(e.record, v)
	e.record.Answers = list.answers.given
	e.outputs = list.outputs
	switch {
	case e.onlyEnds():
		return e.listOfEnding(list, err, v)
	case e.givesUp():
		return list, e.checkStartOver(list, err, v)
	}
	return list, err
}

// listWith calls the user's function, which gets the answers that a record has.
func (e *execution) listWith(record statedir.Runbook, v view.View) (*Runbook, error) {
	given := &answers{given: map[string][]string{}, began: record.Began, view: v, reads: e.reads}
	maps.Copy(given.given, record.Answers)
	list := &Runbook{book: e.book, call: e.call, answers: given}
	return list, list.fill()
}

// procedureOf returns what the engine runs for a part. A built-in procedure begins now, unless it is continued.
func (e *execution) procedureOf(ctx context.Context, p *part, now time.Time) (plan.Procedure, error) {
	if !p.isBuiltIn() {
		return p, nil
	}
	s := p.steps[0]
	if s.isBegun() {
		now = s.progress.Began
	}
	call := s.call
	if s.isSnapshot() {
		call.Args = []string{e.localPath(call.Args[0])}
	}
	built, err := builder.ForRun(ctx, e.site, call, now, e.call.Soak, io.Discard)
	if err != nil {
		return nil, fmt.Errorf("%s: %s: %w", s.line, s.title, err)
	}
	return guarded{built, e.requiredBefore(s)}, nil
}

// guarded is a built-in procedure with the runbook's requirements.
type guarded struct {
	plan.Procedure
	needs []plan.Safeguard
}

func (g guarded) Unwrap() plan.Procedure { return g.Procedure }

func (g guarded) Plan(v view.View) (plan.Plan, error) {
	pl, err := g.Procedure.Plan(v)
	pl.Needs = slices.Concat(g.needs, pl.Needs)
	return pl, err
}

// requiredBefore returns the user's safeguards of some steps.
func (e *execution) requiredBefore(steps ...*Step) (needs []plan.Safeguard) {
	for _, required := range e.list.requirements {
		if slices.ContainsFunc(steps, required.guards) {
			needs = append(needs, e.safeguardOf(required.Check))
		}
	}
	return needs
}

func (e *execution) inventoryDir() string { return filepath.Dir(e.site.Inventory) }

// localPath keeps a rehearsal from reading or writing production's files on the admin host.
func (e *execution) localPath(file string) string {
	if e.isRehearsal {
		return filepath.Join(e.inventoryDir(), filepath.Base(file))
	}
	return file
}

// HasStoppedMember implements engine.Sequence.
func (e *execution) HasStoppedMember() bool { return e.leftStopped != "" || e.openBlock() != nil }

// openBlock returns the block that has begun and not ended, or nil.
func (e *execution) openBlock() *part {
	for _, p := range e.remainingParts() {
		if p.isBlock() && slices.ContainsFunc(p.steps, (*Step).isBegun) {
			return p
		}
	}
	return nil
}

// RunParts implements engine.Sequence.
func (e *execution) RunParts(ctx context.Context, v view.View, parts engine.Parts) error {
	e.parts = parts
	e.reads = newReader(context.WithoutCancel(ctx), e.site) // Finally reads after an interrupt too
	if err := e.checkRecordIsUnchanged(ctx, v); err != nil {
		return err
	}
	parts.Leave(e.leftToUser...)
	failed := e.applyResume(ctx, v)
	if failed == nil {
		failed = e.runSteps(ctx)
	}
	if failed != nil {
		failed = errors.Join(failed, e.restartAfterFailure(ctx, failed))
	}
	if failed == nil || e.hasActed || e.found != nil {
		if err := e.runFinalSteps(ctx); err != nil {
			return e.withWayToForget(errors.Join(failed, err))
		}
		e.record.IsCleanedUp = true
	}
	hasNothingToContinue := e.isSaved && !e.hasProgress()
	if failed == nil || hasNothingToContinue {
		return errors.Join(failed, e.forget(ctx))
	}
	_ = e.update() // otherwise Finally is taken once more, which is safe
	return e.withWayToForget(failed)
}

func (e *execution) runSteps(ctx context.Context) error {
	parts := e.remainingParts()
	for i, p := range parts {
		if len(parts) > 1 {
			if err := e.parts.Note(fmt.Sprintf("%s: part %d of %d", e.name(), i+1, len(parts))); err != nil {
				return err
			}
		}
		if err := e.runPart(ctx, p); err != nil {
			return errors.Join(err, e.update())
		}
		for _, s := range p.steps {
			if !s.isFinished() {
				s.progress.State = statedir.StepDone
			}
		}
		if err := e.update(); err != nil {
			return err
		}
	}
	return nil
}

func (e *execution) runPart(ctx context.Context, p *part) error {
	e.noteChange()
	e.current = p
	e.last = nil
	p.isRunning = true
	if p.isBuiltIn() {
		return e.runBuiltIn(ctx, p)
	}
	if err := e.awaitReboot(ctx, p); err != nil {
		return err
	}
	onlyStarts := p.isBlock() && p.steps[0].isBegun() && len(p.unfinished()) == 0
	if onlyStarts {
		if err := e.awaitCommands(ctx, p.steps[0].host); err != nil { // one that the user has skipped
			return err
		}
	}
	_, err := e.parts.Do(ctx, p)
	return err
}

func (e *execution) runBuiltIn(ctx context.Context, p *part) error {
	s, now := p.steps[0], e.site.Now()
	built, err := e.procedureOf(ctx, p, now)
	if err != nil {
		return err
	}
	before, hadActed := s.progress, e.hasActed
	if !s.isBegun() {
		if err := e.begin(ctx, s, e.site.LastObservation()); err != nil {
			return err
		}
		s.progress.Began = now
	}
	e.last = built
	hasActed, err := e.parts.Do(ctx, built)
	if hasActed {
		return err
	}
	s.progress = before
	e.list.endEarlierRequirements() // those that this step has ended pass on to the next
	if err != nil {
		e.hasActed = hadActed
	}
	return err
}

// awaitReboot waits for a host whose reboot an earlier run has begun, and then looks at its block again.
func (e *execution) awaitReboot(ctx context.Context, p *part) error {
	at := slices.IndexFunc(p.steps, func(s *Step) bool { return s.kind == rebootStep && s.isBegun() })
	if at < 0 {
		return nil
	}
	if _, err := e.parts.Do(ctx, returnOfHost{p, p.steps[at]}); err != nil {
		return err
	}
	p.reconcile(e.site.LastObservation())
	return nil
}

// restartAfterFailure starts the member of a block that cannot go on. The engine has done that if it knows of the
// stop, which it does not after a long break, or if the block was refused before its first step.
func (e *execution) restartAfterFailure(ctx context.Context, failed error) error {
	block := e.openBlock()
	isInterrupted := ctx.Err() != nil || errors.Is(failed, plan.ErrInterrupted)
	if block == nil || isInterrupted || !block.steps[0].isBegun() {
		return nil
	}
	name := block.steps[0].host
	v, err := e.site.Observe(ctx, fact.Scope(fact.Host(name)))
	hadItsTurn := e.current != nil && e.current.steps[0] == block.steps[0]
	hasStartFailed := hadItsTurn && len(block.unfinished()) == 0
	if err != nil || hasStartFailed {
		return err
	}
	if guard.UnitStopped(name)(v) == nil {
		if err := e.startMember(ctx, name, v); err != nil {
			return err
		}
		v = e.site.LastObservation()
	}
	block.reconcile(v)
	return e.update()
}

// awaitCommands comes before the start of a member, because a command may be at work on its files.
func (e *execution) awaitCommands(ctx context.Context, name string) error {
	ctx, stop := context.WithTimeout(ctx, e.site.Deadlines[plan.Installing])
	defer stop()
	return perform.ApplyOnHost(ctx, e.site, name, host.Command{}, e.site.LastObservation())
}

func (e *execution) startMember(ctx context.Context, name string, v view.View) error {
	err := e.awaitCommands(ctx, name)
	if err == nil {
		err = e.parts.CleanUp(ctx, maintenance.StartMember{Hosts: []string{name}})
	}
	if err != nil {
		return fmt.Errorf("etcd on %s is still stopped; to start it, run%s: %w",
			name, plan.CommandLine(v, advice.Run(advice.TargetStartMember, name)), err)
	}
	return nil
}

// runFinalSteps tries each step of Finally as a part of its own.
func (e *execution) runFinalSteps(ctx context.Context) error {
	for _, o := range e.outputs {
		o.isForFinally = true
	}
	var failures []error
	for _, p := range e.finalParts() {
		e.noteChange()
		p.isRunning = true
		if err := e.runFinalStep(ctx, p); err != nil && !hasNothingToUndo(err) {
			failures = append(failures, fmt.Errorf("a step of Finally has failed: %w", err))
		}
	}
	return errors.Join(failures...)
}

// runFinalStep calls a function on the admin host itself if the engine does not get that far. The function needs
// neither the site nor the records, which may be why the run has failed.
func (e *execution) runFinalStep(ctx context.Context, p *part) error {
	s := p.steps[0]
	built, err := e.procedureOf(context.WithoutCancel(ctx), p, e.site.Now())
	if err == nil {
		err = e.parts.CleanUp(ctx, built)
	}
	switch {
	case err == nil, s.isFinished():
		return nil
	case s.kind == localFunctionStep && !s.isBegun():
		ctx, stop := context.WithTimeout(context.WithoutCancel(ctx), s.timeout)
		defer stop()
		return s.action(e).(plan.Call).Func(ctx, e.first)
	}
	return err
}

// noteChange keeps conditions from relying on what was read before.
func (e *execution) noteChange() {
	e.reads.forget()
	e.changedAt = e.site.Now()
}
