package sop

import (
	"io"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/output"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/state/journal"
)

// A Journal records what a run is about to do, and the result. The run waits for Append
// and stops if it fails, so no change goes unrecorded.
//
// Methods:
//
//	Append(r Record) error
type Journal = journal.Journal

// JournalFunc adapts a function to the Journal interface.
//
// Underlying type:
//
//	func(Record) error
//
// Methods:
//
//	Append(r Record) error
//	    Append calls f.
type JournalFunc = journal.JournalFunc

// Tee appends to several journals. The first is authoritative: it is written first, and
// the others do not get a record that it failed to store.
func Tee(first Journal, others ...Journal) Journal { return journal.Tee(first, others...) }

// A FileJournal stores records as JSON lines. Actions that are about to run, and the end
// of a run, are synced to disk before Append returns. A machine crash may lose the other
// lines, which only describe what can be observed again.
//
// Methods:
//
//	Append(r Record) error
//	    Append implements Journal.
//	Close() error
//	    Close closes the file.
type FileJournal = journal.FileJournal

// OpenJournal opens a journal for appending, or creates it. Only the owner can read the
// file.
func OpenJournal(path string) (*FileJournal, error) { return journal.OpenJournal(path) }

// ReadJournal reads the records of a journal. It ignores a last line that a crash has
// truncated, because that action never ran. Records of the first release get the step IDs,
// action kinds and other fields that their text implies.
func ReadJournal(r io.Reader) ([]Record, error) { return journal.ReadJournal(r) }

// A Terminal is a Journal that prints plain lines for people: one for each stage, each unusually
// long wait, each result and each warning. It leaves a warning about what to do afterwards to the Ending.
//
// Fields:
//
//	Verbose bool
//	    Verbose prints each step, when it starts and when it ends, and keeps raw gRPC errors.
//
// Methods:
//
//	Append(r Record) error
//	    Append implements Journal. If the output is closed, the error is ErrInterrupted,
//	    which stops the run.
//	Planned(p Plan)
//	    Planned lets the Terminal number the stages. It implements PlanJournal.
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
// Fields:
//
//	Time time.Time
//	Run string
//	Group string // the inventory group; earlier versions did not record it
//	Procedure string
//	Seq int // the record's position in the run
//	Step int // 1 to Of; 0 for the run as a whole
//	Of int
//	Stage string
//	StepID StepID
//	Title string
//	Host string
//	State State
//	Detail string
//	Act string
//	ActKind ActKind
//	    ActKind and ActHost are set wherever Act is: see KindOf and HostOfAct.
//	ActHost string
//	Safeguard string
//	    Safeguard names the safeguard that is waited for (state Waiting), was waived
//	    (Warned) or refused the run (Refused).
//	FollowUp bool
//	    FollowUp is set on a warning about what to do after the run. An Ending prints it.
//	Note bool
//	    Note is set if a record with the state Warned only informs, such as of the PostgreSQL instances.
//	Routine bool
//	    Routine is set on a note about one of many healthy PostgreSQL clusters. Another record sums those up.
//	Cluster string
//	    Cluster is the cluster ID in hexadecimal, and Term the raft term of its leader, in the
//	    records that begin and finish a run.
//	Term uint64
//	Token string
//	    Token is the initial-cluster-token of the cluster that a run creates or restores, in
//	    the record that begins the run.
//	GiveUp string
//	    GiveUp is Plan.GiveUp, in the record that begins a run.
//	Member string
//	    Member and MemberName are the ID in hexadecimal and the name of the member that an
//	    action removes.
//	MemberName string
//	Took time.Duration
//	Etcd bool // the time was spent waiting for etcd
//	Called time.Duration
//	    Called is how much of the time since the previous record was spent waiting for
//	    members to respond.
//
// Methods:
//
//	Brief() string
//	    Brief is the Detail of a record with each raw gRPC error reduced to its cause, such as
//	    "connection refused". etcd's own error texts are kept.
//	Subject() string
//	    Subject names the step of a record and the host that it acts on.
type Record = journal.Record

// A State is the state of a step or a run in a Record.
//
// Underlying type:
//
//	string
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
//
// Fields:
//
//	Procedure string
//	Hash string
//	Warnings []string
//	Expected string // estimated duration
//	Consent string // the confirmation code
//	Refused []string // safeguards that would refuse the run now
//	Steps []StepRecord
//	Patch string // diff of the inventory, with -inventory=patch
//	Awaited []string
//	    Awaited are the safeguards that fail now, and refuse the run unless they pass in time.
//	NeedRoot []string
//	    NeedRoot are the safeguards that could not be checked without root.
type PlanRecord = plan.PlanRecord

// A StepRecord is the machine-readable form of a step.
//
// Fields:
//
//	Stage string
//	ID StepID
//	ActKind ActKind // empty in a step that only waits
//	Title string
//	Host string
//	Holds bool // the step is already satisfied
//	Needs []string
//	ByHand []string
//	ForClient string
//	    ForClient is the kind of client, such as "patroni", for whose sake alone a member is touched.
//	PostgresCluster string
//	    PostgresCluster is the PostgreSQL cluster that the step belongs to, if there is one.
//	Settings map[string]string
//	    Settings has the new value of each setting that the step changes in a member's configuration. It is empty
//	    for a setting that is removed. Of a new file, it has those that all members share.
//	Members []string
//	    Members are the hosts whose members a list of endpoints or peers will have.
type StepRecord = plan.StepRecord

// A PlanJournal is a Journal that wants to know the steps in advance, to show progress.
//
// Methods:
//
//	Journal
//	Planned(Plan)
//	    Planned is called after the preflight checks, before the first step. Record.Step
//	    counts through the steps of this plan.
type PlanJournal = journal.PlanJournal
