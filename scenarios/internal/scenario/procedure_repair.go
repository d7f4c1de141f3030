package scenario

import (
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// repairProcedures are the remedies of status that work on single members.
func repairProcedures() []Procedure {
	start := []sop.StepID{sop.StepStop, sop.StepUnmaskUnit, sop.StepDaemonReload, sop.StepEnableUnit, sop.StepResetFailed, sop.StepWaitMember}
	start = append(start, primaryReturnSteps()...)
	return []Procedure{{
		Name:     "startMember",
		Steps:    append(slices.Clone(start), sop.StepStart),
		Subject:  hostInArgument(1),
		Restarts: true,
	}, {
		Name:    "stopMember",
		Steps:   []sop.StepID{sop.StepTransferLeader, sop.StepStop},
		Subject: hostInArgument(1),
	}, {
		Name: "repairMember",
		Steps: append(slices.Clone(start), sop.StepUpdatePeerURL, sop.StepCopyNamedFile, sop.StepMakeDir, sop.StepBackUpConfig, sop.StepWriteConfig, sop.StepIssueCert, sop.StepWriteCACert, sop.StepWriteKey, sop.StepWriteCert,
			sop.StepTransferLeader, sop.StepRestart),
		Subject:  hostInArgument(1),
		Restarts: true,
	}, {
		Name:          "forgetHost",
		Steps:         []sop.StepID{sop.StepRemoveFromInventory},
		Subject:       hostInArgument(1),
		UpdateMembers: func(ev *judge.Evidence, _ []string) { ev.InventoryMayDiffer = true }, // they stay members until the restore
	}}
}
