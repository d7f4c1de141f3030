package rehearse

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/execute"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// A twinSetup is what the rehearsal of a procedure needs beyond a copy of production. The zero
// value needs nothing.
type twinSetup struct {
	always         string // a boolean flag that the rehearsal always sets
	changesVersion bool   // the first argument is an etcd version, and the twin must start from production's
	endsCluster    bool   // the load can only run before it
	caveat         string // what the rehearsal cannot show about production
	// prepare completes the twin before its lab exists.
	prepare func(rh *rehearsal, spec RehearseSpec) error
	// adjust may change the procedure's command. It returns the commands that must precede it.
	adjust func(rh *rehearsal, ex *execute.Executor, main *execute.Invocation) []execute.Invocation
}

// twinSetupOf returns the setup for a command line or a target's name.
func twinSetupOf(line string) twinSetup {
	switch name, _, _ := strings.Cut(line, " "); name {
	case "createCluster":
		return twinSetup{adjust: func(rh *rehearsal, _ *execute.Executor, _ *execute.Invocation) []execute.Invocation {
			return execute.RootInvocations(rh.args)
		}}
	case "destroyCluster":
		return twinSetup{endsCluster: true}
	case "purgeCluster":
		return twinSetup{endsCluster: true}
	case "replaceMember", "migrate":
		return twinSetup{adjust: func(rh *rehearsal, _ *execute.Executor, main *execute.Invocation) []execute.Invocation {
			if rh.Data != nil {
				main.Args = execute.WithWaivers(rh.args, "data-compared") // the twin's members were just started from one file
			}
			return nil
		}}
	case "clientEnv":
		return twinSetup{
			always: "install", // without it there is nothing to rehearse
			adjust: func(rh *rehearsal, ex *execute.Executor, main *execute.Invocation) []execute.Invocation {
				if rh.Captured == nil { // else the twin's files are as production's
					main.Begin = func(ctx context.Context, _ []string) error { return removeClientEnv(ctx, ex) } // the workload already has the endpoints
				}
				return nil
			},
		}
	case "upgrade":
		return twinSetup{changesVersion: true}
	case "defrag":
		return twinSetup{caveat: "how much of each production member's database is in use: the twin's databases are all alike"}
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
			caveat: "whether production's clients and etcdctl have the right credentials: in the twin they do; -plan checks their files",
			adjust: func(rh *rehearsal, _ *execute.Executor, _ *execute.Invocation) []execute.Invocation {
				if rh.production != nil && rh.production.Capture.Auth {
					return nil // the twin has its users
				}
				return execute.UsersInvocations()
			},
		}
	case "snapshot":
		return twinSetup{adjust: func(rh *rehearsal, _ *execute.Executor, main *execute.Invocation) []execute.Invocation {
			if len(rh.args) > 1 { // the lab's admin host has this machine's files, and a rehearsal must not write the real one
				main.Args = append([]string{rh.args[0], "DIR/" + filepath.Base(rh.args[1])}, rh.args[2:]...)
			}
			return nil
		}}
	case "restore":
		return twinSetup{
			prepare: func(rh *rehearsal, _ RehearseSpec) error {
				if len(rh.args) > 1 {
					if saved, err := sop.ReadSnapshot(rh.args[1]); err == nil { // else the procedure reports what is wrong
						rh.SetRestoredSnapshot(&saved)
					}
				}
				return nil
			},
			adjust: func(rh *rehearsal, _ *execute.Executor, main *execute.Invocation) []execute.Invocation {
				args := slices.Clone(rh.args)
				if rh.Snapshot != nil {
					args[1] = rh.Snapshot.Path
				}
				// The file is not of the twin's cluster. Production's preflight has checked these.
				// Its instances of PostgreSQL are not in the twin either.
				if main.Args = execute.WithWaivers(args, "snapshot-cluster", "last-copy", "versions", "postgres-leader"); rh.Captured == nil {
					main.Args = execute.WithWaivers(main.Args, "living-quorum", "unfenced")
				}
				return nil
			},
		}
	case "stopMember":
		return twinSetup{adjust: (*rehearsal).leavesStopped}
	}
	return twinSetup{}
}
