package engine

import (
	"errors"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// A redactingJournal keeps the secrets of a Sequence out of the messages of its commands, functions and checks.
type redactingJournal struct {
	journal.Journal
	redact func(string) string
}

// Append implements journal.Journal.
func (j redactingJournal) Append(rec journal.Record) error {
	rec.Detail = j.redact(rec.Detail)
	return j.Journal.Append(rec)
}

// Planned implements journal.PlanJournal.
func (j redactingJournal) Planned(pl plan.Plan) { journal.AnnouncePlan(j.Journal, pl) }

// A redactedError has another text than its cause.
type redactedError struct {
	text  string
	cause error
}

func (e redactedError) Error() string { return e.text }
func (e redactedError) Unwrap() error { return e.cause }

// redactError also changes the refusal in an error, which is printed from its fields.
func redactError(err error, redact func(string) string) error {
	if err == nil {
		return nil
	}
	if refusal, isRefusal := errors.AsType[*plan.Refusal](err); isRefusal {
		refusal.Found = redact(refusal.Found)
	}
	if text := redact(err.Error()); text != err.Error() {
		return redactedError{text, err}
	}
	return err
}
