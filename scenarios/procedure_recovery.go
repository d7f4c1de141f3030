package scenarios

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop"
)

// recoveryProcedures save and restore snapshots.
func recoveryProcedures() []procedureRecord {
	return []procedureRecord{{
		name:  "snapshot",
		steps: []sop.StepID{sop.StepSnapshot, sop.StepMakeDir, sop.StepReplayLog, sop.StepFetchSnapshot, sop.StepDeleteWorkDir},
	}, {
		name: "restore",
		steps: slices.Concat([]sop.StepID{sop.StepBeginRestore}, takeDownSteps(), []sop.StepID{sop.StepSendSnapshot, sop.StepRestoreData},
			bootstrapSteps(), referenceSteps(), []sop.StepID{sop.StepDeleteWorkDir, sop.StepFinishRestore}),
		goals:          []goal{{"clients-told", clientsTold}},
		goalsFromStart: formerDataKept,
		members:        membersOfInventory,
		wholeCluster:   true,
	}}
}
