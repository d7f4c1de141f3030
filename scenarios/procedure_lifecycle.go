package scenarios

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop"
)

// lifecycleProcedures create and remove clusters.
func lifecycleProcedures() []procedureRecord {
	purgeSteps := []sop.StepID{
		sop.StepDisableUnit, sop.StepStop, sop.StepDeleteData, sop.StepDeleteConfigDir, sop.StepRemoveConfig, sop.StepRemoveKey,
		sop.StepUnblockStart, sop.StepUnmaskUnit, sop.StepRemoveUnit, sop.StepRemoveDropIn, sop.StepRemoveClientEnv, sop.StepDaemonReload,
	}
	snapshotFirst := []Watch{{Name: "taken-down-with-a-snapshot", At: before(sop.StepStop), Look: snapshotThere}}
	retired, purged := goal{"former-members-retired", formerRetired}, goal{"nothing-left", nothingLeft}
	return []procedureRecord{{
		name: "createCluster",
		steps: slices.Concat(takeDownSteps(), []sop.StepID{sop.StepRecordUsers, sop.StepForgetClusterID}, bootstrapSteps(), []sop.StepID{
			sop.StepWriteTarget, sop.StepAddRootRole, sop.StepRemoveRootUser, sop.StepAddRootUser, sop.StepGrantRootRole, sop.StepEnableAuth, sop.StepWaitClientsLogIn,
		}),
		goals:          []goal{{"clients-told", clientsTold}},
		goalsFromStart: formerDataKept,
		members:        membersOfInventory,
		wholeCluster:   true,
		founds:         true,
	}, {
		name:       "destroyCluster",
		steps:      append(takeDownSteps(), sop.StepRecordUsers, sop.StepForgetClusterID),
		invariants: snapshotFirst,
		goals:      []goal{retired},
		before:     func(ctx context.Context, ev *evidence) { ev.mark(ctx) },
		after: func(ctx context.Context, ev *evidence, p completedCommand) error {
			return ev.keptAside(ctx, p.answersFor(p.before))
		},
		members:      noMembers,
		wholeCluster: true,
	}, {
		name:         "purgeCluster",
		steps:        slices.Concat([]sop.StepID{sop.StepSnapshot}, purgeSteps, []sop.StepID{sop.StepForgetClusterID}),
		invariants:   snapshotFirst,
		goals:        []goal{retired, purged},
		members:      noMembers,
		wholeCluster: true,
	}, {
		name:    "purgeHost",
		steps:   purgeSteps,
		subject: hostInArgument(1),
		goals:   []goal{retired, purged},
		after: func(_ context.Context, ev *evidence, p completedCommand) error { // its data need not be kept any more
			ev.left = slices.DeleteFunc(ev.left, func(h string) bool { return h == p.args[1] })
			return nil
		},
		wholeCluster: true,
	}}
}

func membersOfInventory(ev *evidence, _ []string) {
	if hosts, err := ev.rig.Hosts(); err == nil {
		ev.intended, ev.apart = hosts, false
	}
}

func noMembers(ev *evidence, _ []string) { ev.intended = nil }
