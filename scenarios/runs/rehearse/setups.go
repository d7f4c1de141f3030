package rehearse

import (
	"context"
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/judge/changes"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A twinSetup is code that the rehearsal of a procedure needs beyond a copy of production and its
// scenario.Procedure. Most need none.
type twinSetup struct {
	// prepare completes the twin before its lab exists.
	prepare func(rh *rehearsal, spec RehearseSpec) error
	// adjust may change the procedure's command. It returns the commands that must precede it.
	adjust func(rh *rehearsal, ex *execute.Executor, main *execute.Invocation) []execute.Step
}

// twinSetupOf returns the setup for a target.
func twinSetupOf(name string) twinSetup {
	if custom, _ := target.CustomNamed(name); custom.Runbook != nil {
		return runbookSetup()
	}
	switch name {
	case "createCluster":
		return twinSetup{adjust: func(rh *rehearsal, _ *execute.Executor, _ *execute.Invocation) []execute.Step {
			return execute.RootSetUp(rh.args)
		}}
	case "replaceMember", "migrate":
		return twinSetup{adjust: func(rh *rehearsal, _ *execute.Executor, main *execute.Invocation) []execute.Step {
			if rh.Data != nil {
				main.Args = rig.WithWaivers(rh.args, "data-compared") // the twin's members were just started from one file
			}
			return nil
		}}
	case "clientEnv":
		return twinSetup{
			adjust: func(rh *rehearsal, ex *execute.Executor, main *execute.Invocation) []execute.Step {
				if rh.Captured == nil { // else the twin's files are as production's
					main.Begin = func(ctx context.Context, _ []string) error { return removeClientEnv(ctx, ex) } // the workload already has the endpoints
				}
				return nil
			},
		}
	case "compact":
		return twinSetup{prepare: (*rehearsal).planCompaction, adjust: (*rehearsal).withHistory}
	case "alarm:disarm":
		return twinSetup{adjust: (*rehearsal).withAlarms}
	case "rotateCerts":
		return twinSetup{
			prepare: func(rh *rehearsal, _ RehearseSpec) error {
				if judge.CAPhase(rh.args) != "" {
					rh.Limits = append(rh.Limits, "whether production's other clients trust the new CA and have certificates from it: in the twin they do, and unknown-clients is waived")
				}
				return nil
			},
			adjust: (*rehearsal).withEarlierPhases,
		}
	case "enableAuth":
		return twinSetup{
			adjust: func(rh *rehearsal, _ *execute.Executor, _ *execute.Invocation) []execute.Step {
				if rh.production != nil && rh.production.Capture.Auth {
					return nil // the twin has its users
				}
				return execute.UsersSetUp(&rh.Twin)
			},
		}
	case "snapshot":
		return twinSetup{adjust: func(rh *rehearsal, _ *execute.Executor, main *execute.Invocation) []execute.Step {
			if len(rh.args) > 1 { // the lab's admin host has this machine's files, and a rehearsal must not write the real one
				main.Args = append([]string{rh.args[0], "DIR/" + filepath.Base(rh.args[1])}, rh.args[2:]...)
			}
			return nil
		}}
	case "restore":
		return twinSetup{
			prepare: func(rh *rehearsal, _ RehearseSpec) error {
				if len(rh.args) > 1 {
					if saved, err := snapshotfile.ReadSnapshot(rh.args[1]); err == nil { // else the procedure reports what is wrong
						rh.Snapshot = &saved
					}
				}
				return nil
			},
			adjust: func(rh *rehearsal, ex *execute.Executor, main *execute.Invocation) []execute.Step {
				if rh.Data == nil { // the snapshot cannot have the keys that the twin has generated
					ex.Changes.Intended.Kinds = append(ex.Changes.Intended.Kinds, changes.Keys)
				}
				args := slices.Clone(rh.args)
				if rh.Snapshot != nil {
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
			},
		}
	}
	if name == "stopMember" || scenario.ProcedureOf(name).LeavesStopped {
		return twinSetup{adjust: (*rehearsal).leavesStopped}
	}
	return twinSetup{}
}
