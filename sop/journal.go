package sop

import (
	"io"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/journal"
	"github.com/etcdrill/etcdrill/sop/internal/output"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
)

// A Journal records what a run is about to do, and the result. The run waits for Append
// and stops if it fails, so no change goes unrecorded.
//
//	Append(Record) error
type Journal = journal.Journal

// JournalFunc adapts a function to the Journal interface.
type JournalFunc = journal.JournalFunc

// Tee appends to several journals. The first is authoritative: it is written first, and
// the others do not get a record that it failed to store.
func Tee(first Journal, others ...Journal) Journal { return journal.Tee(first, others...) }

// A FileJournal stores records as JSON lines. Actions that are about to run, and the end
// of a run, are synced to disk before Append returns. A machine crash may lose the other
// lines, which only describe what can be observed again.
type FileJournal = journal.FileJournal

// OpenJournal opens a journal for appending, or creates it. Only the owner can read the
// file.
func OpenJournal(path string) (*FileJournal, error) { return journal.OpenJournal(path) }

// ReadJournal reads the records of a journal. It ignores a last line that a crash has
// truncated, because that action never ran. Records of the first release get the step IDs,
// action kinds and other fields that their text implies.
func ReadJournal(r io.Reader) ([]Record, error) { return journal.ReadJournal(r) }

// A Terminal is a Journal that prints plain lines for people: one for each stage, each reason
// to wait, each result and each warning. With Verbose it prints every step.
type Terminal = output.Terminal

// NewTerminal writes progress to w, with times in zone. Characters outside ASCII are
// escaped unless tty is set.
func NewTerminal(w io.Writer, tty bool, zone *time.Location) *Terminal {
	return output.NewTerminal(w, tty, zone)
}

// JSONLines returns a Journal for programs, which writes one JSON record per line.
func JSONLines(w io.Writer) Journal { return output.JSONLines(w) }

// A Record is one line of a journal.
//
//	Time      time.Time
//	Procedure string
//	State     State
//	StepID    StepID
//	Title     string
//	Host      string
//	Detail    string
type Record = journal.Record

// A State is the state of a step or a run in a Record.
type State = journal.State

// The states of a Record.
const (
	Began    = journal.Began    // a run or a stage has started
	Skipped  = journal.Skipped  // the step's condition already holds
	Waiting  = journal.Waiting  // Detail is the reason
	Recorded = journal.Recorded // the action is about to be sent
	Sent     = journal.Sent     // sent; the response has not been examined yet
	Answered = journal.Answered // Detail is the response
	Done     = journal.Done     // the step's condition holds now
	Warned   = journal.Warned
	Refused  = journal.Refused
	Failed   = journal.Failed
	Finished = journal.Finished // the run has reached its goal
)

// A PlanRecord is the machine-readable form of a plan.
type PlanRecord = plan.PlanRecord

// A StepRecord is the machine-readable form of a step.
type StepRecord = plan.StepRecord
