package scenarios

import (
	"slices"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// repairProcedures are the remedies of status that work on single members.
func repairProcedures() []procedureRecord {
	start := []sop.StepID{sop.StepStop, sop.StepUnmaskUnit, sop.StepDaemonReload, sop.StepEnableUnit, sop.StepResetFailed, sop.StepWaitMember}
	crashed := lasts(At{}, fault.Crash(third))
	return []procedureRecord{{
		name:     "startMember",
		steps:    append(slices.Clone(start), sop.StepStart),
		subject:  hostInArgument(1),
		restarts: true,
		sweeps:   []sweepSetup{{name: "start", base: Scenario{Strikes: []Strike{crashed}, Procedure: "startMember " + third}}},
	}, {
		name:    "stopMember",
		steps:   []sop.StepID{sop.StepTransferLeader, sop.StepStop},
		subject: hostInArgument(1),
		sweeps: []sweepSetup{{name: "stop", base: Scenario{Procedure: "stopMember " + third,
			Strikes: []Strike{from(fault.Lead(third)), lasts(afterwards(), startsAtEnd(third))}}}},
		twin: twinSetup{adjust: (*twin).leavesStopped},
	}, {
		name: "repairMember",
		steps: append(slices.Clone(start), sop.StepUpdatePeerURL, sop.StepCopyNamedFile, sop.StepMakeDir, sop.StepBackUpConfig, sop.StepWriteConfig, sop.StepIssueCert, sop.StepWriteCACert, sop.StepWriteKey, sop.StepWriteCert,
			sop.StepTransferLeader, sop.StepRestart),
		subject:  hostInArgument(1),
		restarts: true,
		sweeps: []sweepSetup{{name: "repair", base: Scenario{Procedure: "repairMember " + third,
			Strikes: []Strike{crashed, from(fault.Edit(third, config.ConfPath, third+":2379", third+":2479"))}}}},
	}, {
		name:    "forgetHost",
		steps:   []sop.StepID{sop.StepRemoveFromInventory},
		subject: hostInArgument(1),
		members: func(ev *evidence, _ []string) { ev.apart = true }, // they stay members until the restore
		sweeps: []sweepSetup{{name: "forget", base: Scenario{Quiet: true, Procedure: "forgetHost " + secondHost + "," + third,
			Strikes: []Strike{lasts(At{}, fault.PowerOff(secondHost)), lasts(At{}, fault.PowerOff(third))}}}},
	}}
}
