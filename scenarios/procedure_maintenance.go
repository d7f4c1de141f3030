package scenarios

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop"
)

// maintenanceProcedures returns the procedures that do not change the membership.
func maintenanceProcedures() []procedureRecord {
	return []procedureRecord{{
		name:       "restart",
		steps:      rollingSteps(),
		invariants: rollingInvariants(),
		goalsFromStart: func(ctx context.Context, ev *evidence, _ []string) ([]goal, error) {
			return ev.restartedGoal(ctx)
		},
		restarts: true,
	}, {
		name:       "reloadConfig",
		steps:      slices.Concat(referenceSteps(), []sop.StepID{sop.StepBackUpConfig, sop.StepEditSettings}, rollingSteps()),
		invariants: rollingInvariants(),
		goals:      []goal{{"clients-told", clientsTold}},
		restarts:   true,
	}, {
		name:  "clientEnv",
		steps: []sop.StepID{sop.StepRefreshClientEnv, sop.StepWriteClientEnv},
	}, {
		name: "upgrade",
		steps: slices.Concat([]sop.StepID{
			sop.StepSendRelease, sop.StepSnapshot, sop.StepEnableDowngrade, sop.StepWaitStorageVersion, sop.StepCancelDowngrade, sop.StepBackUpRelease, sop.StepInstallRelease,
		}, rollingSteps(), []sop.StepID{sop.StepWaitClusterVersion}),
		invariants: []Watch{
			{Name: "upgraded-with-a-snapshot", At: before(sop.StepRestart), Look: snapshotThere},
			{Name: "others-answer", At: before(sop.StepRestart), Look: allAnswer},
			{Name: "followers-first", At: before(sop.StepRestart), Look: hostDoesNotLead},
		},
		restarts: true,
	}, {
		name:  "moveLeader",
		steps: []sop.StepID{sop.StepTransferLeader},
		goalsFromStart: func(_ context.Context, ev *evidence, args []string) ([]goal, error) {
			if len(args) > 1 {
				return nil, nil // a member that is named may be the leader already
			}
			return []goal{electedAfter(ev.term)}, nil
		},
	}, {
		name:  "defrag",
		steps: []sop.StepID{sop.StepSoak, sop.StepTransferLeader, sop.StepDefragment, sop.StepWaitMember},
		invariants: []Watch{
			{Name: "others-answer", At: before(sop.StepDefragment), Look: allAnswer},
			{Name: "no-leader-is-defragmented", At: before(sop.StepDefragment), Look: hostDoesNotLead},
		},
		goalsFromStart: func(_ context.Context, ev *evidence, _ []string) ([]goal, error) {
			if ev.wasted == 0 {
				return nil, nil
			}
			return []goal{wastesLess(ev.wasted / 2)}, nil
		},
	}, {
		name:  "compact",
		steps: []sop.StepID{sop.StepCompact, sop.StepCompactAgain},
		goalsFromStart: func(context.Context, *evidence, []string) ([]goal, error) {
			return []goal{{"past-discarded", pastDiscarded}}, nil
		},
	}, {
		name:  "alarm:disarm",
		steps: []sop.StepID{sop.StepDisarmAlarm},
	}}
}

// rollingInvariants returns the invariants of a procedure that restarts members one at a time.
func rollingInvariants() []Watch {
	return []Watch{
		{Name: "others-answer", At: before(sop.StepRestart), Look: allAnswer},
		{Name: "restarted-answer", At: before(sop.StepRestart), Look: restartedAnswer(), Always: true},
		{Name: "followers-first", At: before(sop.StepRestart), Look: hostDoesNotLead},
	}
}
