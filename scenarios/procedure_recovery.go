package scenarios

import (
	"path/filepath"
	"slices"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// recoveryProcedures save and restore snapshots.
func recoveryProcedures() []procedureRecord {
	return []procedureRecord{{
		name:   "snapshot",
		steps:  []sop.StepID{sop.StepSnapshot, sop.StepMakeDir, sop.StepReplayLog, sop.StepFetchSnapshot, sop.StepDeleteWorkDir},
		sweeps: []sweepSetup{{name: "snapshot", base: Scenario{Procedure: "snapshot DIR/s.db"}}},
		twin: twinSetup{adjust: func(t *twin, _ *executor, main *invocation) []invocation {
			if len(t.args) > 1 { // the lab's admin host has this machine's files, and a rehearsal must not write the real one
				main.args = append([]string{t.args[0], "DIR/" + filepath.Base(t.args[1])}, t.args[2:]...)
			}
			return nil
		}},
	}, {
		name: "restore",
		steps: slices.Concat([]sop.StepID{sop.StepBeginRestore}, takeDownSteps(), []sop.StepID{sop.StepSendSnapshot, sop.StepRestoreData},
			bootstrapSteps(), referenceSteps(), []sop.StepID{sop.StepDeleteWorkDir, sop.StepFinishRestore}),
		goals:          []goal{{"clients-told", clientsTold}},
		goalsFromStart: formerDataKept,
		members:        membersOfInventory,
		wholeCluster:   true,
		sweeps: []sweepSetup{{name: "restore", base: Scenario{Quiet: true, Start: Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}},
			Strikes: []Strike{lasts(At{}, fault.Crash(fault.Voters))}, Procedure: "restore DIR/s.db -confirm=CONSENT"}}},
		twin: twinSetup{
			prepare: func(t *twin, _ RehearseSpec) error {
				if len(t.args) > 1 {
					if saved, err := sop.ReadSnapshot(t.args[1]); err == nil { // else the procedure reports what is wrong
						t.restoredFrom(&saved)
					}
				}
				return nil
			},
			adjust: func(t *twin, _ *executor, main *invocation) []invocation {
				args := slices.Clone(t.args)
				if t.file != nil {
					args[1] = t.file.Path
				}
				// The file is not of the twin's cluster. Production's preflight has checked these.
				if main.args = waivingToo(args, "snapshot-cluster", "last-copy", "versions"); t.captured == nil {
					main.args = waivingToo(main.args, "living-quorum", "unfenced")
				}
				return nil
			},
		},
	}}
}
