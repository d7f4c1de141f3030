package scenarios

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop"
)

// repairProcedures are the remedies of status that work on single members.
func repairProcedures() []procedureRecord {
	start := []sop.StepID{sop.StepStop, sop.StepUnmaskUnit, sop.StepDaemonReload, sop.StepEnableUnit, sop.StepResetFailed, sop.StepWaitMember}
	return []procedureRecord{{
		name:     "startMember",
		steps:    append(slices.Clone(start), sop.StepStart),
		subject:  hostInArgument(1),
		restarts: true,
	}, {
		name:    "stopMember",
		steps:   []sop.StepID{sop.StepTransferLeader, sop.StepStop},
		subject: hostInArgument(1),
	}, {
		name: "repairMember",
		steps: append(slices.Clone(start), sop.StepUpdatePeerURL, sop.StepCopyNamedFile, sop.StepMakeDir, sop.StepBackUpConfig, sop.StepWriteConfig, sop.StepIssueCert, sop.StepWriteCACert, sop.StepWriteKey, sop.StepWriteCert,
			sop.StepTransferLeader, sop.StepRestart),
		subject:  hostInArgument(1),
		restarts: true,
	}, {
		name:    "forgetHost",
		steps:   []sop.StepID{sop.StepRemoveFromInventory},
		subject: hostInArgument(1),
		members: func(ev *evidence, _ []string) { ev.apart = true }, // they stay members until the restore
	}}
}
