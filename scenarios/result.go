package scenarios

import (
	"context"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
)

// A Verdict is the result of a procedure or of a whole run.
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

// A Summary is the result of a run, as summary.json has it. Its main fields are:
//
//	Verdict        Verdict
//	Reasons        []string     why it did not pass, the cause first
//	Checks         []Finding    the result of each check
//	Warnings       []Finding
//	Procedures     []Procedure  each command, with its steps and times
//	AckedWrites    int
//	LostWrites     int
//	MaxWriteGapMS  float64      the longest time without an acknowledged write
//	Outages        []Outage     the periods without a quorum
//	Changes        []Change     what the command changed
//	Database       *Database    nil if no PostgreSQL ran
//	Unknown        []string     what this lab does not test
//	Dir            string       the run directory
//
// The method Text formats it for a terminal. For all fields, see the type that it is an alias of.
type Summary = result.Summary

// A Finding is the result of one check: its name in Checker, its Verdict, and a Reason.
type Finding = result.Finding

// A Procedure is one command in a Summary.
type Procedure = result.Procedure

// A Step is one step of a Procedure.
type Step = result.Step

// Spent is a breakdown of elapsed time.
type Spent = result.Spent

// An Outage is a period without a quorum.
type Outage = result.Outage

// A Change is one difference that a run made.
type Change = result.Change

// An InvariantUse says how often an invariant was evaluated.
type InvariantUse = result.InvariantUse

// A NextStep is a command that a result calls for.
type NextStep = result.NextStep

// A Database holds the results of a PostgreSQL cluster while procedures ran on its etcd.
type Database = result.Database

// A DatabaseImpact is the effect of one procedure on PostgreSQL's clients.
type DatabaseImpact = result.DatabaseImpact

// A Period is a span of time in a Database.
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
