package engine

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/engine/runnotes"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/fact"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Sequence is a procedure that consists of other procedures, its parts. A runbook is one. The whole is
// reviewed, guarded, confirmed and locked once. Each part is then an ordinary run, in the same journal.
type Sequence interface {
	plan.Procedure
	// Open finds out what remains, and changes nothing. It returns the part that decides whether a run can begin.
	Open(ctx context.Context, s *observe.Observer, v view.View, explain Explainer) (plan.Procedure, error)
	// Outline returns the plan of the whole, given the plan of that part.
	Outline(decisive plan.Plan, v view.View) plan.Plan
	// Outlook returns what a dry run says besides the last Outline.
	Outlook() plan.Outlook
	// FirstDigest returns the digest with which the unfinished run began. It is empty if there is none, or if
	// that review does not cover what remains.
	FirstDigest(v view.View) string
	// Redact returns a text without the secrets that the parts have learned.
	Redact(text string) string
	// HasStoppedMember reports whether an earlier run has left a member stopped. No safeguard of a later part
	// may then keep the run from beginning.
	HasStoppedMember() bool
	// RunParts runs what remains. The run holds the lock, and has made the observation v since it took it.
	RunParts(ctx context.Context, v view.View, parts Parts) error
}

// An Explainer makes the dry run of one part.
type Explainer func(ctx context.Context, p plan.Procedure) (plan.Plan, view.View, error)

// DigestOf returns the value for -expect. A Sequence keeps its own until it is finished.
func DigestOf(p plan.Procedure, pl plan.Plan, v view.View) string {
	if sequence, isSequence := plan.ProcedureAs[Sequence](p); isSequence {
		return cmp.Or(sequence.FirstDigest(v), pl.Digest(v))
	}
	return pl.Digest(v)
}

// Parts runs the parts of a Sequence.
type Parts interface {
	// Do runs a part, and reports whether it has begun an action.
	Do(ctx context.Context, p plan.Procedure) (hasActed bool, err error)
	// CleanUp is Do for a part that must also run after a failure or an interrupt, and after -notAfter.
	CleanUp(ctx context.Context, p plan.Procedure) error
	// Warn journals a warning.
	Warn(text string) error
	// Note journals a line that only informs.
	Note(text string) error
	// Leave adds work for the user to the last lines.
	Leave(work ...advice.Note)
}

// A partOf links the Runner of a part to the run of its Sequence.
type partOf struct {
	title      string   // of the Sequence
	announced  []string // the warnings that it has journaled
	redact     func(text string) string
	isCleanUp  bool
	isReviewed bool           // the Sequence was started with its hash
	files      *reviewedFiles // nil unless it was
}

// omits reports whether a record of a part would repeat one of its Sequence. A built-in procedure keeps
// its first and its last record, because later runs look for those.
func (p *partOf) omits(rec journal.Record) bool {
	if p == nil {
		return false
	}
	switch rec.State {
	case journal.Began, journal.Finished, journal.Failed, journal.Refused:
		return rec.Procedure == p.title
	case journal.Warned:
		return slices.Contains(p.announced, rec.Detail)
	}
	return false
}

// titled is a part with the name of its Sequence.
type titled struct {
	plan.Procedure
	title string
}

func (t titled) String() string         { return t.title }
func (t titled) Unwrap() plan.Procedure { return t.Procedure }

// openRun is newRun for any procedure. The run of a Sequence observes and plans for its decisive part.
func (r *Runner) openRun(ctx context.Context, p plan.Procedure) (*run, error) {
	run := r.newRun(p)
	sequence, isSequence := plan.ProcedureAs[Sequence](p)
	if !isSequence {
		return run, nil
	}
	var err error
	if run.view, err = run.observer.Observe(ctx, fact.Scope(fact.EveryHost)); err != nil {
		return run, err
	}
	decisive, err := sequence.Open(ctx, r.Site.Observer(), run.view, r.withoutJournal().Explain)
	if err != nil {
		return run, err
	}
	run = r.newRun(titled{decisive, p.String()})
	run.sequence = sequence
	return run, nil
}

// doSequence is Do for a Sequence.
func (r *Runner) doSequence(ctx context.Context, p plan.Procedure) (Result, error) {
	began := r.Site.Now()
	sequence, _ := plan.ProcedureAs[Sequence](p) // Do has found it
	r.InitState()
	plain := r.Journal
	r.setJournal(redactingJournal{plain, sequence.Redact})
	defer r.setJournal(plain)
	run, err := r.openRun(ctx, p)
	defer func() { releaseLock(ctx, r.Site.Observer().During(r.latest)) }() // the last part has it
	if err == nil {
		err = run.beginSequence(ctx)
	}
	err = asWorkOfOtherRun(ctx, run.observer, err)
	run.result.Plan, run.result.View = run.plan, run.view
	end := journal.Record{State: journal.Finished, Detail: "nothing to do"}
	if err == nil && !run.plan.Empty() {
		end.Detail = ""
		err = run.runParts(ctx)
	}
	run.result.Took = r.Site.Now().Sub(began)
	run.result.Changed = r.changed.Load()
	if err != nil {
		return run.result, run.recordFailure(redactError(err, sequence.Redact))
	}
	return run.result, run.record(end)
}

// beginSequence is the phases of a run up to its first step.
func (r *run) beginSequence(ctx context.Context) error {
	if err := r.observeAndPlan(ctx); err != nil {
		return err
	}
	if reviewed := r.Expect; reviewed != "" && reviewed == r.sequence.FirstDigest(r.view) {
		r.Expect = r.plan.Digest(r.view) // what remains of the reviewed plan
		defer func() { r.Expect = reviewed }()
	}
	if err := r.announce(); err != nil {
		return err
	}
	if r.plan.Empty() {
		return r.guardEmptyPlan(ctx)
	}
	isGuarded := !r.sequence.HasStoppedMember()
	if isGuarded {
		if err := r.guard(ctx); err != nil {
			return err
		}
	}
	if err := r.confirm(); err != nil {
		return err
	}
	if err := r.lockSequence(ctx); err != nil || !isGuarded {
		return err
	}
	return r.replan(ctx)
}

// lockSequence takes the lock. Unlike that of a procedure, it does not accept a cluster that is not the recorded
// one, because an outline may lack that safeguard. The first part that has it decides.
func (r *run) lockSequence(ctx context.Context) error {
	if guard.ClusterIDAsRecorded().Holds(r.view) == nil {
		return r.lock(ctx)
	}
	return lockRefusal(r.locker().acquire(ctx, r.plan, r.view))
}

// A partRunner implements Parts.
type partRunner struct {
	whole     *run
	announced []string
	followUps []advice.Note
}

// runParts leaves the run with the result of the last part, and with what all parts have left to the user.
func (r *run) runParts(ctx context.Context) error {
	grouped := advice.NoteTexts(r.plan.Warnings)
	parts := &partRunner{whole: r, announced: slices.Concat(r.plan.WarningTexts(), grouped)}
	r.result.Patch = ""
	err := r.sequence.RunParts(ctx, r.view, parts)
	isOutdated := func(n advice.Note) bool { return n.Voters != 0 && n.Voters != len(r.result.View.Voters()) }
	plan.WarnOfFollowUp(&r.result.Plan, r.view, slices.DeleteFunc(parts.followUps, isOutdated)...)
	return err
}

// Do implements Parts.
func (p *partRunner) Do(ctx context.Context, part plan.Procedure) (hasActed bool, err error) {
	whole := &p.whole.result
	pointsBefore := p.whole.killPoints
	res, err := p.run(ctx, p.newRunner(), part)
	whole.Plan = res.Plan
	if err == nil {
		whole.Patch += res.Patch
		p.followUps = append(p.followUps, runnotes.FollowUps(part, res.Plan, res.View)...)
	}
	if refusal, isRefusal := errors.AsType[*plan.Refusal](err); isRefusal && refusal.IsFailedStep {
		err = errors.New(refusal.Found) // it is the user's own step, and no safeguard has refused it
	}
	return p.whole.killPoints > pointsBefore, err
}

// CleanUp implements Parts.
func (p *partRunner) CleanUp(ctx context.Context, part plan.Procedure) error {
	r := p.newRunner()
	r.part.isCleanUp = true
	r.NotAfter = time.Time{}
	r.Journal = ignoringErrors(r.Journal)
	_, err := p.run(context.WithoutCancel(ctx), r, part)
	return err
}

// ignoringErrors is the journal for what must be done although the terminal is gone, or the disk is full.
func ignoringErrors(j journal.Journal) journal.Journal {
	return journal.JournalFunc(func(rec journal.Record) error {
		_ = j.Append(rec)
		return nil
	})
}

// Leave implements Parts.
func (p *partRunner) Leave(work ...advice.Note) { p.followUps = append(p.followUps, work...) }

// Warn implements Parts.
func (p *partRunner) Warn(text string) error { return p.whole.warn(text) }

// Note implements Parts.
func (p *partRunner) Note(text string) error {
	return p.whole.record(journal.Record{State: journal.Warned, Detail: text, Note: true})
}

func (p *partRunner) run(ctx context.Context, r *Runner, part plan.Procedure) (Result, error) {
	r.Site.Observer().ForgetHistory() // the earlier parts have added to it
	res, err := r.Do(ctx, part)
	whole := &p.whole.result
	if !res.View.Taken.IsZero() {
		whole.View = res.View
	}
	whole.PostgresChanges = append(whole.PostgresChanges, res.PostgresChanges...)
	whole.LostRows = append(whole.LostRows, res.LostRows...)
	return res, err
}

// newRunner returns the Runner of one part. The review was of the whole.
func (p *partRunner) newRunner() *Runner {
	r := *p.whole.Runner
	r.Expect = ""
	r.part = &partOf{title: p.whole.procedure.String(), announced: p.announced, redact: p.whole.sequence.Redact}
	r.part.isReviewed = p.whole.Expect != ""
	if r.part.isReviewed && p.whole.reviewed == nil {
		p.whole.reviewed = newReviewedFiles(p.whole.view)
	}
	r.part.files = p.whole.reviewed
	if r.Agree != nil {
		r.Agree = p.agree
	}
	return &r
}

// agree asks for the consent of a part, unless the user has given it with that for the whole.
func (p *partRunner) agree(needed plan.Consent) error {
	given := p.whole.plan.Consent
	isNew := func(line string) bool { return !slices.Contains(given.Lines(), line) }
	if given != nil && given.Code == needed.Code && !slices.ContainsFunc(needed.Lines(), isNew) {
		return nil
	}
	return p.whole.Agree(needed)
}
