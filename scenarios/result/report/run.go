package report

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Run is a drill, a rehearsal or a scenario that has ended.
type Run struct {
	Name        string
	Description string
	Verdict     string   // pass, violation, unknown, infra or skipped
	Reasons     []string // why it did not pass
	Explained   bool     // the first reason is the cause of the others
	Rerun       string   // the command that reproduces it
	Etcd        string
	Seed        int64
	Began       time.Time
	Seconds     float64
	Acked, Lost int

	Commands []Command
	Output   []OutputLine // of the scripts among them
	Restarts []Step       // of the members, after the load has ended
	Faults   []Fault
	Checks   []Check
	Outages  []string // the periods without a quorum
	Changes  []string // without those that are warnings
	Warnings []string
	Expect   []string // what to expect of production
	MustFail []string // the checks that the scenario expects to fail
	Limits   []string // what the lab cannot show

	Database *Database // nil if PostgreSQL did not run

	History *workload.History    // nil if no load ran
	Logs    map[string][]LogLine // by host
	// Incident is the moment that went wrong. It is zero if there is none, or if it is not known.
	Incident time.Time
	Recovery string // how the cluster came back, if a script began with a disaster

	Instances []Instance // of the user's own client
	Workload  string     // the end of its output, which is all that earlier releases have saved

	// Of a rehearsal:
	NotRehearsed string // the work that its lab cannot do
	Next         []NextStep
}

// A NextStep is a command that the result calls for.
type NextStep struct{ Purpose, Command string }

// CauseDetails returns the lines of the first reason that the verdict's sentence leaves out.
func (r Run) CauseDetails() string {
	if len(r.Reasons) == 0 {
		return ""
	}
	_, details, _ := strings.Cut(r.Reasons[0], "\n")
	return details
}

// A Span is a period of time. A zero To means that it had not ended.
type Span struct{ From, To time.Time }

func (s Span) overlaps(o Span) bool {
	return !s.From.IsZero() && !s.From.After(o.To) && (s.To.IsZero() || !s.To.Before(o.From))
}

// A Command is one run of a procedure or a script.
type Command struct {
	Span
	Name, Verdict, Outcome string
	Main                   bool // the run is about it, as opposed to setting up
	Script                 bool // its Steps are the cluster's events, and the tasks of a playbook
	UnderLoad              bool
	Seconds                float64
	GapMS, QuietGapMS      float64
	Steps                  []Step
}

// HasTasks reports whether the command has run a playbook.
func (c Command) HasTasks() bool {
	return slices.ContainsFunc(c.Steps, func(s Step) bool { return s.Task })
}

// A Step is one step of a Command.
type Step struct {
	Span
	ID, Title, Host, State string
	Seconds, GapMS         float64
	Acked, Lost            int
	Task                   bool // of a playbook
}

// A Fault is one injected fault.
type Fault struct {
	Span
	Name  string
	Hosts []string
}

// A Check is the result of one checker or invariant.
type Check struct{ Name, Verdict, Reason string }

// An Index lists the runs of a suite.
type Index struct {
	Name, Verdict, Sentence string
	Entries                 []Entry
}

// An Entry is one run in an Index.
type Entry struct {
	Name, Verdict, Reason string
	Dir                   string // of its report, relative to the index; empty if it has none
	Seconds, GapMS        float64
	Acked, Lost           int
}
