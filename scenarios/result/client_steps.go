package result

import (
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/target"
)

// A clientStep is a kind of step that acts on Patroni or vip-manager.
type clientStep struct {
	Client    string // a capture.Client's Kind
	EditsFile bool   // it needs only the client's file, and not its process
	name      string // of the work that it is part of
}

// ClientStepOf describes a step that acts on a client. For other steps, ok is false.
func ClientStepOf(id plan.StepID) (step clientStep, ok bool) {
	switch id {
	case plan.StepRefreshPatroni:
		return clientStep{"patroni", true, "the edit of Patroni's file"}, true
	case plan.StepRefreshPatronictl:
		return clientStep{"patronictl", true, "the edit of patronictl's file"}, true
	case plan.StepRefreshVIPManager:
		return clientStep{"vip-manager", true, "the edit of vip-manager's file"}, true
	case plan.StepReloadPatroni:
		return clientStep{"patroni", false, "Patroni's reload"}, true
	case plan.StepCheckPostgres:
		return clientStep{"patroni", false, "the check of PostgreSQL"}, true
	case plan.StepRecordDivergence, plan.StepStartPatroni, plan.StepWaitPatroni, plan.StepStartPostgres, plan.StepSearchWAL,
		plan.StepWriteLeaderKeys, plan.StepCompareInstances, plan.StepElectPrimary, plan.StepWaitPrimary, plan.StepResumePatroni:
		return clientStep{"patroni", false, "the recovery of PostgreSQL"}, true
	case plan.StepPausePatroni, plan.StepRecordPatroniStop, plan.StepStopPatroni, plan.StepRecordPatroniStart, plan.StepRestartPatroni:
		return clientStep{"patroni", false, "Patroni's pause"}, true
	case target.SwitchOverStep:
		return clientStep{"patroni", false, "the switchover"}, true
	case plan.StepTagPatroni, plan.StepUntagPatroni, plan.StepBlockHost, plan.StepUnblockHost:
		return clientStep{"patroni", false, "the fence of a replica"}, true
	case plan.StepRestartVIPManager, plan.StepWaitVIP, plan.StepRollBackVIPManager, plan.StepRestartAfterRollback, plan.StepCheckVIP:
		return clientStep{"vip-manager", false, "vip-manager's restart"}, true
	}
	return clientStep{}, false
}
