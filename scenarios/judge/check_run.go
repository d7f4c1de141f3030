package judge

import (
	"context"
	"errors"
	"slices"
	"strings"
)

// A Stage is a point of a run at which checks are made.
type Stage uint

// The stages, in order. A scenario reaches the first two only if its commands have passed.
const (
	FaultsRemoved Stage = 1 << iota
	Recovered           // the load still runs
	CommandsEnded       // whether or not they have passed
	LoadStopped
	JournalsRead
	Measured  // all measurements are over, so a check may disturb the cluster
	Rehearsed // a rehearsal has passed all other checks
)

// A checkRow is one check, or several that are made together.
type checkRow struct {
	checks []description
	names  func() []string // replaces the names of checks, where they depend on the scenario

	at           Stage // one or more
	applies      bool
	needsMembers bool
	isGoal       bool // it describes what the command is meant to achieve

	// A row has one of these. The result of check is recorded under the row's only name. record adds
	// the results by itself, and returns an error only if it has none. Either may return notRun.
	check, record func(*Evidence, context.Context) error
}

func (row checkRow) checkNames() (names []string) {
	if row.names != nil {
		return row.names()
	}
	for _, c := range row.checks {
		names = append(names, c.name)
	}
	return names
}

// notRun says why a check is not made. The reason must be one that the scenario has asked for, a limit
// of the lab, or a fault that another check reports. For any other, the check is undecided.
type notRun string

func (why notRun) Error() string { return string(why) }

const (
	clusterIsBroken notRun = "the cluster is not healthy"
	startIsUnknown  notRun = "the lab has not recorded a cluster before the command"
	goalIsGivenUp   notRun = "the command has stopped before its goal"
	noMemberRuns    notRun = "no member runs at the end"
)

// RunChecks makes the checks of a stage, and adds their results to the summary.
func (ev *Evidence) RunChecks(ctx context.Context, stage Stage) {
	for _, row := range checkTable(ev.Scope) {
		if row.at&stage != 0 && row.applies {
			ev.runRow(ctx, row)
		}
	}
}

func (ev *Evidence) runRow(ctx context.Context, row checkRow) {
	var err error
	switch {
	case row.needsMembers && len(ev.Members) == 0:
		if !ev.isStopped && !ev.Scope.IsScript {
			return // the procedure is meant to leave no cluster
		}
		err = noMemberRuns
	case row.isGoal && ev.GaveUp:
		err = goalIsGivenUp
	case row.check != nil:
		err = row.check(ev, ctx)
	default:
		err = row.record(ev, ctx)
		if err == nil {
			return
		}
	}
	if why, isNotRun := errors.AsType[notRun](err); isNotRun {
		ev.noteNotRun(why, row.checkNames()...)
		return
	}
	for _, name := range row.checkNames() {
		ev.Record(ctx, name, err)
	}
}

// noteNotRun lists checks as not tested, in one line for each reason.
func (ev *Evidence) noteNotRun(why notRun, names ...string) {
	if ev.checksNotRun == nil {
		ev.checksNotRun = map[notRun][]string{}
	}
	earlier := slices.Index(ev.Summary.Unknown, why.line(ev.checksNotRun[why]))
	ev.checksNotRun[why] = append(ev.checksNotRun[why], names...)
	line := why.line(ev.checksNotRun[why])
	if earlier >= 0 {
		ev.Summary.Unknown[earlier] = line
	} else {
		ev.NoteUntested(line)
	}
}

func (why notRun) line(checks []string) string {
	return strings.Join(checks, ", ") + ": " + string(why)
}

// An executor has the processes that some checks need.
type executor interface {
	// MustSucceed runs a shell command in a directory. The id names the files of its output.
	MustSucceed(ctx context.Context, id, script, dir string) error
	// CheckPostgres stops its clients if they run, and records the results.
	CheckPostgres(ctx context.Context)
	// StopWorkload returns what the user's client has done. It reports false if that does not run.
	StopWorkload(ctx context.Context) (WorkloadEnd, bool)
	// SwitchOver moves the primary, and waits until the virtual IP has followed.
	SwitchOver(ctx context.Context) error
}

func (ev *Evidence) checkPostgres(ctx context.Context) error {
	ev.Executor.CheckPostgres(ctx)
	return nil
}

func (ev *Evidence) checkVIPFollows(ctx context.Context) error { return ev.Executor.SwitchOver(ctx) }
