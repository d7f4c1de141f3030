package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// recoveryProcedures save and restore snapshots.
func recoveryProcedures() []Procedure {
	return []Procedure{{
		Name:      "snapshot",
		Steps:     []plan.StepID{plan.StepSnapshot, plan.StepMakeDir, plan.StepReplayLog, plan.StepFetchSnapshot, plan.StepDeleteWorkDir},
		Arguments: "DIR/s.db",
	}, {
		Name: "restore",
		Steps: slices.Concat([]plan.StepID{plan.StepBeginRestore}, takeDownSteps(), []plan.StepID{plan.StepSendSnapshot, plan.StepRestoreData},
			bootstrapSteps(), referenceSteps(), patroniRecoverySteps(), []plan.StepID{plan.StepDeleteWorkDir, plan.StepFinishRestore}),
		Goals:          []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}},
		GoalsFromStart: judge.FormerDataKept,
		UpdateMembers:  judge.MembersOfInventory,
		WholeCluster:   true,
	}}
}

// patroniRecoverySteps pause Patroni in a new cluster, and resume it.
func patroniRecoverySteps() []plan.StepID {
	return []plan.StepID{
		plan.StepWriteLeaderKeys, plan.StepRecordDivergence, plan.StepStartPatroni, plan.StepWaitPatroni,
		plan.StepStartPostgres, plan.StepCompareInstances, plan.StepElectPrimary, plan.StepWaitPrimary, plan.StepResumePatroni,
		plan.StepRecordPatroniStop, plan.StepStopPatroni, plan.StepRecordPatroniStart, plan.StepUntagPatroni, // of fences
		plan.StepUnblockHost, plan.StepSearchWAL,
	}
}

// primaryReturnSteps surround a repair that gives a PostgreSQL cluster without a primary its etcd back.
func primaryReturnSteps() []plan.StepID {
	return []plan.StepID{
		plan.StepTagPatroni, plan.StepUntagPatroni, plan.StepBlockHost, plan.StepUnblockHost, plan.StepSearchWAL,
		plan.StepRecordPatroniStop, plan.StepStopPatroni, plan.StepWaitCluster, plan.StepPausePatroni,
		plan.StepRecordDivergence, plan.StepStartPatroni, plan.StepRecordPatroniStart, plan.StepRestartPatroni,
		plan.StepWaitPatroni, plan.StepStartPostgres, plan.StepCompareInstances, plan.StepElectPrimary,
		plan.StepWaitPrimary, plan.StepResumePatroni, plan.StepMakeDropInDir, plan.StepDaemonReload,
	}
}
