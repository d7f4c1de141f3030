package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// recoveryProcedures save and restore snapshots.
func recoveryProcedures() []Procedure {
	return []Procedure{{
		Name:      "snapshot",
		Steps:     []sop.StepID{sop.StepSnapshot, sop.StepMakeDir, sop.StepReplayLog, sop.StepFetchSnapshot, sop.StepDeleteWorkDir},
		Arguments: "DIR/s.db",
	}, {
		Name: "restore",
		Steps: slices.Concat([]sop.StepID{sop.StepBeginRestore}, takeDownSteps(), []sop.StepID{sop.StepSendSnapshot, sop.StepRestoreData},
			bootstrapSteps(), referenceSteps(), patroniRecoverySteps(), []sop.StepID{sop.StepDeleteWorkDir, sop.StepFinishRestore}),
		Goals:          []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}},
		GoalsFromStart: judge.FormerDataKept,
		UpdateMembers:  judge.MembersOfInventory,
		WholeCluster:   true,
	}}
}

// patroniRecoverySteps pause Patroni in a new cluster, and resume it.
func patroniRecoverySteps() []sop.StepID {
	return []sop.StepID{
		sop.StepWriteLeaderKeys, sop.StepRecordDivergence, sop.StepStartPatroni, sop.StepWaitPatroni,
		sop.StepStartPostgres, sop.StepCompareInstances, sop.StepElectPrimary, sop.StepWaitPrimary, sop.StepResumePatroni,
		sop.StepRecordPatroniStop, sop.StepStopPatroni, sop.StepRecordPatroniStart, sop.StepUntagPatroni, // of fences
	}
}

// primaryReturnSteps surround a repair that gives a PostgreSQL cluster without a primary its etcd back.
func primaryReturnSteps() []sop.StepID {
	return []sop.StepID{
		sop.StepTagPatroni, sop.StepUntagPatroni,
		sop.StepRecordPatroniStop, sop.StepStopPatroni, sop.StepWaitCluster, sop.StepPausePatroni,
		sop.StepRecordDivergence, sop.StepStartPatroni, sop.StepRecordPatroniStart, sop.StepRestartPatroni,
		sop.StepWaitPatroni, sop.StepStartPostgres, sop.StepCompareInstances, sop.StepElectPrimary,
		sop.StepWaitPrimary, sop.StepResumePatroni, sop.StepMakeDropInDir, sop.StepDaemonReload,
	}
}
