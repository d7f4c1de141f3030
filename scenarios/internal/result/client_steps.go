package result

import "github.com/etcdrill/etcdrill/sop"

// A clientStep is a kind of step that acts on Patroni or vip-manager.
type clientStep struct {
	Client    string // a capture.Client's Kind
	EditsFile bool   // it needs only the client's file, and not its process
	name      string // of the work that it is part of
}

// ClientStepOf describes a step that acts on a client. For other steps, ok is false.
func ClientStepOf(id sop.StepID) (step clientStep, ok bool) {
	switch id {
	case sop.StepRefreshPatroni:
		return clientStep{"patroni", true, "the edit of Patroni's file"}, true
	case sop.StepRefreshPatronictl:
		return clientStep{"patronictl", true, "the edit of patronictl's file"}, true
	case sop.StepRefreshVIPManager:
		return clientStep{"vip-manager", true, "the edit of vip-manager's file"}, true
	case sop.StepReloadPatroni:
		return clientStep{"patroni", false, "Patroni's reload"}, true
	case sop.StepCheckPostgres:
		return clientStep{"patroni", false, "the check of PostgreSQL"}, true
	case sop.StepRecordDivergence, sop.StepStartPatroni, sop.StepWaitPatroni, sop.StepStartPostgres,
		sop.StepWriteLeaderKeys, sop.StepCompareInstances, sop.StepElectPrimary, sop.StepWaitPrimary, sop.StepResumePatroni:
		return clientStep{"patroni", false, "the recovery of PostgreSQL"}, true
	case sop.StepPausePatroni, sop.StepRecordPatroniStop, sop.StepStopPatroni, sop.StepRecordPatroniStart, sop.StepRestartPatroni:
		return clientStep{"patroni", false, "Patroni's pause"}, true
	case sop.StepTagPatroni, sop.StepUntagPatroni:
		return clientStep{"patroni", false, "the fence of a replica"}, true
	case sop.StepRestartVIPManager, sop.StepWaitVIP, sop.StepRollBackVIPManager, sop.StepRestartAfterRollback, sop.StepCheckVIP:
		return clientStep{"vip-manager", false, "vip-manager's restart"}, true
	}
	return clientStep{}, false
}
