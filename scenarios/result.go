package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
)

// A Verdict is the result of a procedure or of a whole run.
//
// Underlying type:
//
//	string
type Verdict = result.Verdict

// The verdicts. Only Pass counts as passed.
const (
	Pass      = result.Pass
	Violation = result.Violation // a guarantee was broken
	Unknown   = result.Unknown   // inconclusive or interrupted
	Infra     = result.Infra     // the lab failed, so there is no result
	Skipped   = result.Skipped   // not run, for example after an earlier failure
)

// Warning is the Verdict of the findings in Summary.Warnings. No run has this verdict.
const Warning = result.Warning

// A Summary is the result of a run. Durations are in seconds, gaps in milliseconds.
//
// Fields:
//
//	Verdict Verdict
//	Seed int64
//	EtcdVersion string
//	AckedWrites int
//	LostWrites int
//	MaxWriteGapMS float64
//	Procedures []Procedure
//	Name string
//	Began time.Time
//	Seconds float64
//	Time Spent // for the whole run
//	Checks []Finding
//	Invariants []InvariantUse
//	    Invariants are those of a scenario's procedure. One that was never evaluated proves nothing.
//	Reasons []string
//	    Reasons say why the run did not pass. Blamed holds the same reasons, each with its
//	    verdict and, if a checker found it, that checker.
//	Blamed []Finding
//	Expect []string
//	    Expect is what the run predicts for production.
//	Unknown []string
//	    Unknown lists the aspects of production that this lab does not test.
//	Dir string
//	Database *Database
//	    Database holds the results of the PostgreSQL cluster. It is nil if there was none.
//	Description string // what a scenario does
//	Rerun string // the command that reproduces the run
//	Faults []check.Fault // in the order of injection
//	ExpectedViolations []string
//	    ExpectedViolations are the checks that must fail. Their violations are in Checks, and
//	    do not count against the verdict.
//	ViolatedAt time.Time
//	    ViolatedAt is the moment that went wrong. It is zero if there is no violation, or if only the
//	    final state shows it.
//	Twin string
//	    Twin says what the twin of a rehearsal was built from: "capture" or "inventory".
//	Refused string
//	    Refused is the safeguard with which production would refuse a rehearsed procedure.
//	NotRehearsed []string
//	    NotRehearsed lists the steps of production's plan that the lab of a rehearsal cannot run, each
//	    as its ID and its host: "reload-patroni 10.10.10.21".
//	Next []NextStep
//	    Next says what to do after a rehearsal.
//	WorkloadOutput string
//	    WorkloadOutput is the end of what the user's own client printed.
//	Outages []Outage
//	    Outages are the periods without a quorum, in order.
//	Changes []Change
//	    Changes compare the end of the run with the start of the command under test.
//	Warnings []Finding
//	    Warnings do not change the verdict, except under -strict. Their Verdict is Warning.
//	Restarts []Step
//	    Restarts are those of the check survives-restart, in order. Their State is done or failed.
//	StarvedSeconds float64
//	    StarvedSeconds is for how long the lab was ready to run, and its machine did not run it.
//
// Methods:
//
//	Text() string
//	    Text formats the summary for a terminal, in 80 columns of plain ASCII.
type Summary = result.Summary

// A Finding is the result of one checker.
//
// Fields:
//
//	Checker string
//	Verdict Verdict
//	Reason string
//	Task string
//	    Task is what the Reason says of a playbook's task, if anything: `during the task "stop"`.
type Finding = result.Finding

// A Procedure is one command in a Summary.
//
// Fields:
//
//	Name string
//	Main bool // the command under test
//	Verdict Verdict
//	Seconds float64
//	Steps []Step // without the skipped steps
//	Command string
//	Reason string
//	Status int // exit status
//	Killed bool
//	Output string // base name of its output files, Output.out and Output.err
//	UnderLoad bool // gaps are measured only under load
//	MaxWriteGapMS float64
//	QuietGapMS float64
//	    QuietGapMS is the longest write gap in a quiet window just before the command.
//	QuietSeconds float64
//	SlowestClientGapMS float64
//	    SlowestClientGapMS is the longest write gap of any single client.
//	AckedWrites int
//	LostWrites int
//	FirstWriteSeconds float64 // from the command's start to the load's first write
//	ImposedSeconds float64
//	    ImposedSeconds is the minimum time that the steps can take in their order. It is the sum
//	    of the waits for etcd. Each HealthInterval counts in full, even if other work was done
//	    during it.
//	Spent
//	Began time.Time
type Procedure = result.Procedure

// A Step is one step of a Procedure.
//
// Fields:
//
//	Title string
//	Host string
//	Seconds float64
//	MaxWriteGapMS float64
//	AckedWrites int
//	LostWrites int
//	State string // its last state in the journal
//	ID sop.StepID
//	Began time.Time
type Step = result.Step

// Spent is a breakdown of elapsed time.
//
// Fields:
//
//	Etcd float64
//	    Etcd is the time spent waiting for members to start, stop, elect a leader or catch up.
//	Health float64
//	    Health is the time spent waiting for etcd's HealthInterval to pass.
//	Watch float64
//	    Watch is the time between the repeated observations that show whether the cluster is
//	    stable and which clients it has.
//	Quiet float64
//	    Quiet is the time in which the load ran alone, as a baseline.
//	Own float64
//	    Own is the remaining time, which is attributed to etcdrill.
//	CPU float64
//	    CPU is the CPU time of the etcdrill processes, most of it within Own. For the rest of
//	    Own, they waited for a disk or for CPUs that the load and the members were using.
type Spent = result.Spent

// An Outage is a period without a quorum.
//
// Fields:
//
//	Began time.Time
//	Seconds float64
//	Cause string
//	Excuse string
//	    Excuse says why the command is not responsible. If it is empty, the outage violates
//	    the check quorum-kept.
//
// Methods:
//
//	String() string
//	    String gives the length and the cause.
type Outage = result.Outage

// A Change is one difference that a run made.
//
// Fields:
//
//	Kind string
//	    Kind is members, peer-urls, keys, authentication, alarms, versions, files, endpoints or units.
//	Text string
type Change = result.Change

// An InvariantUse says how often an invariant was evaluated.
//
// Fields:
//
//	Name string
//	Step string
//	Evaluated int
//	Suspended int
//	    Suspended counts how often its step was reached while a fault was active, or while the
//	    members did not answer. Most invariants are not evaluated then.
type InvariantUse = result.InvariantUse

// A NextStep is a command that a result calls for.
//
// Fields:
//
//	Purpose string
//	Command string // for a shell
type NextStep = result.NextStep

// A Database holds the results of a PostgreSQL cluster while procedures ran on its etcd.
//
// Fields:
//
//	Primary string // the primary instance at the end
//	Timeline int
//	AckedRows int
//	LostRows int // missing on the primary
//	MaxWriteGapMS float64
//	VIPGoneMS float64 // total time on no host
//	VIPGoneTimes int
//	VIPTwiceMS float64 // total time on two hosts
//	NoVIP bool // the layout has no virtual IP
//	Procedures []DatabaseImpact
//	Settings string // of Patroni
//	Failovers int // times that another instance became the primary
//	Demotions int // times that the primary stopped accepting writes without a failover
//	Events []string
//	    Events describes each failover and demotion.
//	Observed Period
//	    Observed is the time under SQL load. The lists say who was the primary, who had the
//	    virtual IP, and when no row was acknowledged for more than half a second.
//	Primaries []Period
//	VIPs []Period
//	Pauses []Period
type Database = result.Database

// A DatabaseImpact is the effect of one procedure on PostgreSQL's clients.
//
// Fields:
//
//	Name string
//	MaxWriteGapMS float64
//	QuietGapMS float64
//	AckedRows int
//	VIPGoneMS float64
type DatabaseImpact = result.DatabaseImpact

// A Period is a span of time in a Database.
//
// Fields:
//
//	From time.Time
//	To time.Time
//	Instance string
type Period = result.Period

// Check runs the checkers again on a saved run directory. The result of each command, and
// the lab's own findings, are taken from the run's summary.
//
// An error wraps ErrNoRun if the directory is not a run or has another schema, and
// ErrDamaged if it is truncated, corrupt or changed. The verdict is then never a pass. A
// run that was interrupted before its evidence was collected is at best unknown.
func Check(ctx context.Context, path string) (Summary, error) { return judge.Check(ctx, path) }

// WriteReport checks a saved run again, as Check does, and writes its report.html. It
// returns the path of that file.
func WriteReport(ctx context.Context, dir string) (string, error) { return judge.WriteReport(ctx, dir) }

// ErrNoRun means that a directory does not contain a run that can be checked.
var ErrNoRun = result.ErrNoRun

// ErrDamaged means that a run directory was changed after the run ended, or is truncated.
// The result of the run cannot be determined.
var ErrDamaged = result.ErrDamaged
