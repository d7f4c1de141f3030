package sop

import (
	"errors"
	"time"
)

func (r *Runner) point(rec Record, state State) {
	r.pointed.take()
	defer r.pointed.give()
	r.points++
	if r.Point != nil {
		r.Point(Point{N: r.points, Step: rec.Step, StepID: rec.StepID, ActKind: rec.ActKind, Title: rec.Title, Host: rec.Host, State: state})
	}
}

func (r *Runner) record(rec Record) error {
	r.writing.take()
	defer r.writing.give()
	r.seq++
	rec.Time, rec.Run, rec.Group, rec.Seq, rec.Called = r.Site.Now(), r.Run, r.Site.Group, r.seq, r.Site.Meter.take()
	return r.Journal.Append(rec)
}

// withAct returns the record with the fields that describe an action.
func (rec Record) withAct(a Act) Record {
	rec.Act, rec.ActKind, rec.ActHost = a.String(), KindOf(a), HostOfAct(a)
	return rec
}

func (rec Record) with(state State, detail string, took time.Duration) Record {
	rec.State, rec.Detail, rec.Took = state, detail, took
	return rec
}

// refused journals the end of a run that failed or was refused. It marks a refusal that came
// after a change, because such a refusal did not leave everything as it was.
func (r *Runner) refused(p Procedure, err error) error {
	rec := Record{Procedure: p.String(), State: Failed}
	var ref *Refusal
	if errors.As(err, &ref) {
		if ref.Safeguard == certificateGiven && !r.hasChanged() {
			r.Site.request(ref)
		}
		ref.Changed = r.hasChanged()
		rec.State, rec.Safeguard = Refused, ref.Safeguard
	}
	rec.Detail = err.Error()
	if jerr := r.record(rec); jerr != nil {
		return errors.Join(err, jerr)
	}
	return err
}
