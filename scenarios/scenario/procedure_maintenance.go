package scenario

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// maintenanceProcedures returns the procedures that do not change the membership.
func maintenanceProcedures() []Procedure {
	return []Procedure{{
		Name:       "restart",
		Steps:      rollingSteps(),
		Invariants: rollingInvariants(),
		GoalsFromStart: func(ctx context.Context, ev *judge.Evidence, _ []string) ([]judge.Goal, error) {
			return ev.RestartGoals(ctx)
		},
		Restarts: true,
	}, {
		Name:       "reloadConfig",
		Steps:      slices.Concat(referenceSteps(), []plan.StepID{plan.StepBackUpConfig, plan.StepEditSettings}, rollingSteps(), rolloutSteps()),
		Invariants: rollingInvariants(),
		Goals:      []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}},
		Restarts:   true,
	}, {
		Name:          "clientEnv",
		Steps:         []plan.StepID{plan.StepRefreshClientEnv, plan.StepWriteClientEnv},
		RehearsalFlag: "install",
	}, {
		Name: "upgrade",
		Steps: slices.Concat([]plan.StepID{
			plan.StepSendRelease, plan.StepSnapshot, plan.StepEnableDowngrade, plan.StepWaitStorageVersion, plan.StepCancelDowngrade, plan.StepBackUpRelease, plan.StepInstallRelease,
		}, rollingSteps(), []plan.StepID{plan.StepWaitClusterVersion}),
		Invariants: []Invariant{
			{Name: "upgraded-with-a-snapshot", At: moment.Before(plan.StepRestart), Check: judge.SnapshotSaved},
			{Name: "others-answer", At: moment.Before(plan.StepRestart), Check: judge.AllAnswer},
			{Name: "followers-first", At: moment.Before(plan.StepRestart), Check: judge.HostIsNotLeader},
		},
		Restarts:       true,
		ChangesVersion: true,
	}, {
		Name:  "moveLeader",
		Steps: []plan.StepID{plan.StepTransferLeader},
		GoalsFromStart: func(_ context.Context, ev *judge.Evidence, args []string) ([]judge.Goal, error) {
			if len(args) > 1 {
				return nil, nil // a member that is named may be the leader already
			}
			return []judge.Goal{judge.ElectedAfter(ev.StartTerm)}, nil
		},
	}, {
		Name:  "defrag",
		Steps: []plan.StepID{plan.StepSoak, plan.StepTransferLeader, plan.StepDefragment, plan.StepWaitMember},
		Invariants: []Invariant{
			{Name: "others-answer", At: moment.Before(plan.StepDefragment), Check: judge.AllAnswer},
			{Name: "no-leader-is-defragmented", At: moment.Before(plan.StepDefragment), Check: judge.HostIsNotLeader},
		},
		GoalsFromStart: func(_ context.Context, ev *judge.Evidence, _ []string) ([]judge.Goal, error) {
			if ev.WastedBytes == 0 {
				return nil, nil
			}
			return []judge.Goal{judge.UnusedSpaceBelow(ev.WastedBytes / 2)}, nil
		},
		RehearsalCaveat: "how much of each production member's database is in use: the twin's databases are all alike",
	}, {
		Name:  "compact",
		Steps: []plan.StepID{plan.StepCompact, plan.StepCompactAgain},
		GoalsFromStart: func(context.Context, *judge.Evidence, []string) ([]judge.Goal, error) {
			return []judge.Goal{{Name: "past-discarded", Check: judge.HistoryCompacted}}, nil
		},
		Arguments: "-revision=5",
	}, {
		Name:  "alarm:disarm",
		Steps: []plan.StepID{plan.StepDisarmAlarm},
	}}
}

// rollingInvariants returns the invariants of a procedure that restarts members one at a time.
func rollingInvariants() []Invariant {
	return []Invariant{
		{Name: "others-answer", At: moment.Before(plan.StepRestart), Check: judge.AllAnswer},
		{Name: "restarted-answer", At: moment.Before(plan.StepRestart), Check: judge.RestartedAnswer(), Always: true},
		{Name: "followers-first", At: moment.Before(plan.StepRestart), Check: judge.HostIsNotLeader},
	}
}

// rolloutSteps are those that change ports, directories and names.
func rolloutSteps() []plan.StepID {
	return []plan.StepID{
		plan.StepBeginRollout, plan.StepMakeDir, plan.StepStop, plan.StepCopyData, plan.StepResetFailed, plan.StepStart,
		plan.StepLinkWAL, plan.StepWriteUnit, plan.StepMakeDropInDir, plan.StepWriteDropIn,
		plan.StepSetAsideData, plan.StepUpdatePeerURL, plan.StepFinishRollout,
	}
}
