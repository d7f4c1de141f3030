package engine

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A recorder writes the journal of one procedure, and stops at its kill points.
type recorder struct {
	*Runner
	procedure plan.Procedure
}

func (r recorder) killPoint(rec journal.Record, state journal.State) {
	r.killPointLock.Acquire()
	defer r.killPointLock.Release()
	r.killPoints++
	if r.Point != nil {
		r.Point(Point{
			N:       r.killPoints,
			Step:    rec.Step,
			StepID:  rec.StepID,
			ActKind: rec.ActKind,
			Title:   rec.Title,
			Host:    rec.Host,
			State:   state,
		})
	}
}

// Record appends rec to the journal, with the time, the run and the next sequence number. It is safe
// for concurrent use.
func (r *Runner) Record(rec journal.Record) error {
	r.journalLock.Acquire()
	defer r.journalLock.Release()
	r.seq++
	rec.Time, rec.Run, rec.Group, rec.Seq, rec.Called = r.Site.Now(), r.Run, r.Site.Group, r.seq, observe.TakeWaitTime(r.Site.Observer().Meter)
	if r.seq == 1 {
		self := r.Site.Self
		r.invocation = journal.Invocation{
			User: self.User, AdminHost: self.Host, Command: r.Command, Reason: r.Reason, Waivers: r.Waive, Reviewed: r.Expect,
		}
		rec.Invocation = new(r.invocation)
	}
	return r.Journal.Append(rec)
}

// record is Record for the run's procedure.
func (r recorder) record(rec journal.Record) error {
	rec.Procedure = r.procedure.String()
	if r.part.omits(rec) {
		return nil
	}
	return r.Record(rec)
}

func (r recorder) warn(detail string) error {
	return r.record(journal.Record{State: journal.Warned, Detail: detail})
}

// recordEnd journals that a step is done or skipped.
func (r *run) recordEnd(s numberedStep, state journal.State, began time.Time) error {
	return r.record(r.endRecord(s, state, r.observer.Now().Sub(began)))
}

func (r *run) endRecord(s numberedStep, state journal.State, took time.Duration) journal.Record {
	var detail string
	if state == journal.Skipped {
		detail = plan.SkipReason(s.Step, r.view)
	}
	return journal.RecordWithState(s.rec, state, detail, took)
}

// recordWait journals what a step waits for.
func (r recorder) recordWait(s numberedStep, why string) error {
	return r.record(journal.RecordWithState(s.rec, journal.Waiting, why, 0))
}

// recordFailure journals the end of a run that failed or was refused. It marks a refusal that came
// after a change, because such a refusal did not leave everything as it was.
func (r recorder) recordFailure(err error) error {
	rec := journal.Record{State: journal.Failed}
	if ref, ok := errors.AsType[*plan.Refusal](err); ok {
		ref.Changed = r.changed.Load()
		rec.State, rec.Safeguard = journal.Refused, ref.Safeguard
	}
	rec.Detail = err.Error()
	if jerr := r.record(rec); jerr != nil {
		return errors.Join(err, jerr)
	}
	return err
}

// The audit trail of a run (-reason, lines in the hosts' journals) and its -notAfter limit.

// reasonSuffix returns the suffix that adds the user's reason to a record, if one was given.
func (r recorder) reasonSuffix() string {
	if r.Reason == "" {
		return ""
	}
	return fmt.Sprintf(", reason: %s", r.Reason)
}

// writeAuditLine writes an audit line to a host's journal before the run's first change on that host.
// It is called after all safeguards of that change have passed. It is not a step and has no
// kill point. A failure to write the line is only a warning.
func (r *run) writeAuditLine(ctx context.Context, a plan.Act) error {
	t := plan.TraitsOfAction(a)
	name := t.Host
	if !t.ChangesHost || !r.markAudited(name) {
		return nil
	}
	self := r.observer.Self
	hashes := "plan " + r.digest
	if reviewed := r.invocation.Reviewed; reviewed != "" { // of the whole run, if this is a part of it
		hashes += ", reviewed " + reviewed
	}
	line := fmt.Sprintf("%s by %s on %s, run %s, %s%s", r.procedure, self.User, self.Host, r.Run, hashes, r.reasonSuffix())
	warn := func(err error) error {
		detail := "the audit line could not be written to the host's journal: " + err.Error()
		return r.record(journal.Record{State: journal.Warned, Host: name, Detail: detail})
	}
	h, _ := r.observer.HostConn(r.view.Spec(name)) // ApplyOnHost reports the error
	if queue, ok := h.(host.NoteQueuer); ok {
		queue.QueueNote(host.Note{Line: line}, func(err error) { _ = warn(err) }) // the next record fails too
		return nil
	}
	own, stop := context.WithTimeout(context.WithoutCancel(ctx), r.observer.Deadlines[plan.Looking])
	defer stop()
	if err := perform.ApplyOnHost(own, r.observer, name, host.Note{Line: line}, r.view); err != nil {
		return warn(err)
	}
	return nil
}

// A Point is a kill point: a moment at which tests can kill the process. Began is before
// the journal entry of an action, and Recorded is after it.
type Point struct {
	N       int // position in the run, starting at 1
	Step    int
	StepID  plan.StepID
	ActKind plan.ActKind
	Title   string
	Host    string
	State   journal.State // Began, Recorded, Sent or Answered
}
