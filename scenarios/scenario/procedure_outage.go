package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// outageProcedures begin and end a planned outage.
func outageProcedures() []Procedure {
	start := []plan.StepID{
		plan.StepStop, plan.StepUnmaskUnit, plan.StepDaemonReload, plan.StepEnableUnit, plan.StepResetFailed, plan.StepStart,
		plan.StepWaitCluster, plan.StepRecordStart, plan.StepWaitMember,
	}
	reconnect := []plan.StepID{plan.StepCheckPostgres, plan.StepRestartVIPManager, plan.StepWaitVIP}
	return []Procedure{{
		Name:          "stopCluster",
		Steps:         []plan.StepID{plan.StepSnapshot, plan.StepPausePatroni, plan.StepWaitPatroni, plan.StepRecordStop, plan.StepStop},
		UpdateMembers: judge.NoMemberRuns,
		WholeCluster:  true,
		EndsCluster:   true,
	}, {
		Name: "pausePatroni",
		Steps: []plan.StepID{
			plan.StepPausePatroni, plan.StepWaitPatroni, plan.StepTagPatroni, plan.StepRecordPatroniStop,
			plan.StepMakeDropInDir, plan.StepDaemonReload, plan.StepStopPatroni,
			plan.StepBlockHost, plan.StepUnblockHost, plan.StepRecordPatroniStart, plan.StepWaitCluster,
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
