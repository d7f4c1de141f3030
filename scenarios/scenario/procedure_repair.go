package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// repairProcedures are the remedies of status that work on single members.
func repairProcedures() []Procedure {
	start := []plan.StepID{plan.StepStop, plan.StepUnmaskUnit, plan.StepDaemonReload, plan.StepEnableUnit, plan.StepResetFailed, plan.StepWaitMember}
	start = append(start, primaryReturnSteps()...)
	return []Procedure{{
		Name:     "startMember",
		Steps:    append(slices.Clone(start), plan.StepStart),
		Subject:  hostInArgument(1),
		Restarts: true,
	}, {
		Name:    "stopMember",
		Steps:   []plan.StepID{plan.StepTransferLeader, plan.StepStop},
		Subject: hostInArgument(1),
	}, {
		Name: "repairMember",
		Steps: append(slices.Clone(start), plan.StepUpdatePeerURL, plan.StepCopyNamedFile, plan.StepMakeDir, plan.StepBackUpConfig, plan.StepWriteConfig, plan.StepIssueCert, plan.StepWriteCACert, plan.StepWriteKey, plan.StepWriteCert,
			plan.StepTransferLeader, plan.StepRestart),
		Subject:  hostInArgument(1),
		Restarts: true,
	}, {
		Name:          "forgetHost",
		Steps:         []plan.StepID{plan.StepRemoveFromInventory},
		Subject:       hostInArgument(1),
		UpdateMembers: func(ev *judge.Evidence, _ []string) { ev.InventoryMayDiffer = true }, // they stay members until the restore
	}}
}
