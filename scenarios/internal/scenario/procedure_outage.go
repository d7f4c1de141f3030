package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// outageProcedures begin and end a planned outage.
func outageProcedures() []Procedure {
	start := []sop.StepID{
		sop.StepStop, sop.StepUnmaskUnit, sop.StepDaemonReload, sop.StepEnableUnit, sop.StepResetFailed, sop.StepStart,
		sop.StepWaitCluster, sop.StepRecordStart, sop.StepWaitMember,
	}
	reconnect := []sop.StepID{sop.StepCheckPostgres, sop.StepRestartVIPManager, sop.StepWaitVIP}
	return []Procedure{{
		Name:          "stopCluster",
		Steps:         []sop.StepID{sop.StepSnapshot, sop.StepPausePatroni, sop.StepWaitPatroni, sop.StepRecordStop, sop.StepStop},
		UpdateMembers: judge.NoMemberRuns,
		WholeCluster:  true,
		EndsCluster:   true,
	}, {
		Name: "pausePatroni",
		Steps: []sop.StepID{
			sop.StepPausePatroni, sop.StepWaitPatroni, sop.StepTagPatroni, sop.StepRecordPatroniStop,
			sop.StepMakeDropInDir, sop.StepDaemonReload, sop.StepStopPatroni,
		},
		NeedsPatroni: true,
	}, {
		Name:          "startCluster",
		Steps:         slices.Concat(start, patroniRecoverySteps(), primaryReturnSteps(), reconnect),
		UpdateMembers: judge.MembersOfInventory,
		Restarts:      true,
		WholeCluster:  true,
	}}
}
