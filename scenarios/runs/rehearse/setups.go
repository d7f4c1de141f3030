package rehearse

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
)

// A twinSetup is code that the rehearsal of a procedure needs beyond a copy of production and its
// scenario.Procedure. Most need none. Each function gets the procedure's command line as call. That is the main
// command, or a step of it.
type twinSetup struct {
	// prepare completes the twin before its lab exists.
	prepare func(rh *rehearsal, call []string, spec RehearseSpec) error
	// adjust may change the main command. It returns the commands that must precede it.
	adjust func(rh *rehearsal, call []string, ex *execute.Executor, main *execute.Invocation) []execute.Step
	// isForMainOnly is set if adjust replaces the main command's arguments with those of the procedure.
	isForMainOnly bool
}

// calls returns the command lines of the built-in procedures that the main command runs, and then its own.
func (rh *rehearsal) calls() [][]string { return append(slices.Clone(rh.twinData().Calls), rh.args) }

// setupOf returns the setup for one of the calls.
func (rh *rehearsal) setupOf(call []string) twinSetup {
	setup := twinSetupOf(call[0])
	switch {
	case !rh.isList():
		return setup
	case call[0] == rh.args[0]:
		return runbookSetup()
	case setup.isForMainOnly:
		return twinSetup{}
	}
	return setup
}

// twinSetupOf returns the setup for a built-in procedure or a planner.
func twinSetupOf(name string) twinSetup {
	switch name {
	case "createCluster":
		return twinSetup{adjust: func(_ *rehearsal, call []string, _ *execute.Executor, _ *execute.Invocation) []execute.Step {
			return execute.RootSetUp(call)
		}}
	case "replaceMember", "migrate":
		return twinSetup{adjust: (*rehearsal).withOneCopyOfData}
	case "clientEnv":
		return twinSetup{adjust: (*rehearsal).withoutClientEnv}
	case "compact":
		return twinSetup{prepare: (*rehearsal).planCompaction, adjust: (*rehearsal).withHistory, isForMainOnly: true}
	case "alarm:disarm":
		return twinSetup{adjust: (*rehearsal).withoutGapLimit}
	case "rotateCerts":
		return twinSetup{prepare: (*rehearsal).noteTrustOfClients, adjust: (*rehearsal).withEarlierPhases}
	case "enableAuth":
		return twinSetup{adjust: (*rehearsal).withUsers}
	case "snapshot":
		return twinSetup{adjust: (*rehearsal).withFileInLab, isForMainOnly: true}
	case "restore":
		return twinSetup{prepare: (*rehearsal).readRestoredFile, adjust: (*rehearsal).withRestoredFile}
	}
	if name == "stopMember" || scenario.ProcedureOf(name).LeavesStopped {
		return twinSetup{adjust: (*rehearsal).leavesStopped}
	}
	return twinSetup{}
}

func (rh *rehearsal) withOneCopyOfData(_ []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	if rh.Data != nil {
		main.Args = rig.WithWaivers(main.Args, "data-compared") // the twin's members were just started from one file
	}
	return nil
}

func (rh *rehearsal) withoutClientEnv(_ []string, ex *execute.Executor, main *execute.Invocation) []execute.Step {
	if rh.Captured == nil { // else the twin's files are as production's
		main.Begin = func(ctx context.Context, _ []string) error { return removeClientEnv(ctx, ex) } // the workload already has the endpoints
	}
	return nil
}

func (rh *rehearsal) noteTrustOfClients(call []string, _ RehearseSpec) error {
	if judge.CAPhase(call) != "" {
		rh.Limits = append(rh.Limits, "whether production's other clients trust the new CA and have certificates from it: in the twin they do, and unknown-clients is waived")
	}
	return nil
}

func (rh *rehearsal) withUsers(_ []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	if rh.isList() { // as Rig.Command does for enableAuth itself: the lab's own clients are unknown to it
		main.Args = rig.WithWaivers(main.Args, "unknown-clients")
	}
	if rh.production != nil && rh.production.Capture.Auth {
		return nil // the twin has its users
	}
	return execute.UsersSetUp(&rh.Twin)
}

// withFileInLab keeps a rehearsal from writing the real file: the lab's admin host has this machine's files.
func (rh *rehearsal) withFileInLab(call []string, _ *execute.Executor, main *execute.Invocation) []execute.Step {
	if len(call) > 1 {
		inLab := "DIR/" + filepath.Base(call[1])
		if info, err := os.Stat(call[1]); strings.HasSuffix(call[1], "/") || (err == nil && info.IsDir()) {
			inLab = "DIR/backups/"
		}
		main.Args = append([]string{call[0], inLab}, call[2:]...)
	}
	return nil
}

func (rh *rehearsal) readRestoredFile(call []string, _ RehearseSpec) error {
	if len(call) > 1 {
		if saved, err := snapshotfile.ReadSnapshot(call[1]); err == nil { // else the procedure reports what is wrong
			rh.Snapshot = &saved
			rh.restoredFile = call[1]
		}
	}
	return nil
}

func (rh *rehearsal) withRestoredFile(_ []string, ex *execute.Executor, main *execute.Invocation) []execute.Step {
	if rh.Data == nil { // the snapshot cannot have the keys that the twin has generated
		ex.Changes.Intended.Kinds = append(ex.Changes.Intended.Kinds, changes.Keys)
	}
	args := slices.Clone(main.Args)
	if rh.Snapshot != nil && !rh.isList() { // a list gets the path among its answers
		args[1] = rh.Snapshot.Path
	}
	// The file is not of the twin's cluster. Production's preflight has checked these.
	// Its instances of PostgreSQL are not in the twin either.
	if main.Args = rig.WithWaivers(args, "snapshot-cluster", "last-copy", "versions", "postgres-leader"); rh.Captured == nil {
		main.Args = rig.WithWaivers(main.Args, "living-quorum", "unfenced")
	}
	if rh.Captured != nil && rh.Snapshot != nil && rh.Snapshot.Auth {
		return []execute.Step{execute.RootLogin()} // production's preflight has checked its own
	}
	return nil
}
