package scenario

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// lifecycleProcedures create and remove clusters.
func lifecycleProcedures() []Procedure {
	purgeSteps := []plan.StepID{
		plan.StepDisableUnit, plan.StepStop, plan.StepDeleteData, plan.StepDeleteConfigDir, plan.StepRemoveConfig, plan.StepRemoveKey,
		plan.StepUnblockStart, plan.StepUnmaskUnit, plan.StepRemoveUnit, plan.StepRemoveDropIn, plan.StepRemoveClientEnv, plan.StepDaemonReload,
	}
	snapshotFirst := []Invariant{{Name: "taken-down-with-a-snapshot", At: moment.Before(plan.StepStop), Check: judge.SnapshotSaved}}
	retired, purged := judge.Goal{Name: "former-members-retired", Check: judge.FormerRetired}, judge.Goal{Name: "nothing-left", Check: judge.NothingLeft}
	return []Procedure{{
		Name: "createCluster",
		Steps: slices.Concat(takeDownSteps(), []plan.StepID{plan.StepRecordUsers, plan.StepForgetClusterID}, bootstrapSteps(), []plan.StepID{
			plan.StepWriteTarget, plan.StepAddRootRole, plan.StepRemoveRootUser, plan.StepAddRootUser, plan.StepGrantRootRole, plan.StepEnableAuth, plan.StepWaitClientsLogIn,
			plan.StepSendSnapshot, plan.StepRestoreData, plan.StepDeleteWorkDir, plan.StepAddClientUser,
			plan.StepCheckPostgres, plan.StepRestartVIPManager, plan.StepWaitVIP,
		}, patroniRecoverySteps()),
		Goals:          []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}},
		GoalsFromStart: judge.FormerDataKept,
		UpdateMembers:  judge.MembersOfInventory,
		WholeCluster:   true,
		CreatesCluster: true,
	}, {
		Name:       "destroyCluster",
		Steps:      append(takeDownSteps(), plan.StepRecordUsers, plan.StepForgetClusterID),
		Invariants: snapshotFirst,
		Goals:      []judge.Goal{retired},
		Before:     func(ctx context.Context, ev *judge.Evidence) { ev.WriteMarker(ctx) },
		After: func(ctx context.Context, ev *judge.Evidence, p judge.CompletedCommand) error {
			return ev.CheckDataSetAside(ctx, p.Reachable(p.Before))
		},
		UpdateMembers: judge.NoMembers,
		WholeCluster:  true,
		EndsCluster:   true,
	}, {
		Name:          "purgeCluster",
		Steps:         slices.Concat([]plan.StepID{plan.StepSnapshot}, purgeSteps, []plan.StepID{plan.StepForgetClusterID}),
		Invariants:    snapshotFirst,
		Goals:         []judge.Goal{retired, purged},
		UpdateMembers: judge.NoMembers,
		WholeCluster:  true,
		EndsCluster:   true,
	}, {
		Name:    "purgeHost",
		Steps:   purgeSteps,
		Subject: hostInArgument(1),
		Goals:   []judge.Goal{retired, purged},
		After: func(_ context.Context, ev *judge.Evidence, p judge.CompletedCommand) error { // its data need not be kept any more
			ev.FormerMembers = slices.DeleteFunc(ev.FormerMembers, func(h string) bool { return h == p.Args[1] })
			return nil
		},
		WholeCluster: true,
	}}
}
