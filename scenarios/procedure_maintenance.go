package scenarios

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
	"github.com/etcdrill/etcdrill/sop/config"
)

// maintenanceProcedures returns the procedures that do not change the membership.
func maintenanceProcedures() []procedureRecord {
	staleEnv := []Strike{from(fault.Edit(secondHost, config.EnvPath, "https://"+third+":2379", "https://10.10.10.99:2379"))}
	return []procedureRecord{{
		name:       "restart",
		steps:      rollingSteps(),
		invariants: rollingInvariants(),
		goalsFromStart: func(ctx context.Context, ev *evidence, _ []string) ([]goal, error) {
			return ev.restartedGoal(ctx)
		},
		restarts: true,
		sweeps:   []sweepSetup{{name: "restart", sampled: true, base: Scenario{Procedure: "restart"}}},
	}, {
		name:       "reloadConfig",
		steps:      slices.Concat(referenceSteps(), []sop.StepID{sop.StepBackUpConfig, sop.StepEditSettings}, rollingSteps()),
		invariants: rollingInvariants(),
		goals:      []goal{{"clients-told", clientsTold}},
		restarts:   true,
		sweeps:     []sweepSetup{{name: "reload", sampled: true, base: Scenario{Procedure: "reloadConfig -restart=true", Strikes: staleEnv}}},
	}, {
		name:   "clientEnv",
		steps:  []sop.StepID{sop.StepRefreshClientEnv, sop.StepWriteClientEnv},
		sweeps: []sweepSetup{{name: "client-env", base: Scenario{Procedure: "clientEnv -install", Strikes: staleEnv}}},
		twin: twinSetup{
			always: "install", // without it there is nothing to rehearse
			adjust: func(t *twin, s *executor, main *invocation) []invocation {
				if t.captured == nil { // else the twin's files are as production's
					main.begin = func(ctx context.Context, _ []string) error { return s.withoutEnv(ctx) } // the workload already has the endpoints
				}
				return nil
			},
		},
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
		sweeps: []sweepSetup{
			{name: "upgrade", sampled: true, base: Scenario{Start: Start{Etcd: "3.6.16"}, Procedure: "upgrade 3.7.3", Inspections: []Inspection{allRun("3.7.3")}}},
			{name: "downgrade", base: Scenario{Start: Start{Etcd: "3.7.3"}, Procedure: "upgrade 3.6.16 -downgrade", Inspections: []Inspection{allRun("3.6.16")}}},
		},
		twin: twinSetup{changesVersion: true},
	}, {
		name:  "moveLeader",
		steps: []sop.StepID{sop.StepTransferLeader},
		goalsFromStart: func(_ context.Context, ev *evidence, args []string) ([]goal, error) {
			if len(args) > 1 {
				return nil, nil // a member that is named may be the leader already
			}
			return []goal{electedAfter(ev.term)}, nil
		},
		sweeps: []sweepSetup{{name: "move-leader", base: Scenario{Procedure: "moveLeader"}}},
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
		sweeps: []sweepSetup{{name: "defragment", sampled: true, base: Scenario{Start: Start{Waste: 8}, Procedure: "defrag -least=1MiB"}}},
		twin:   twinSetup{caveat: "how much of each production member's database is in use: the twin's databases are all alike"},
	}, {
		name:  "compact",
		steps: []sop.StepID{sop.StepCompact, sop.StepCompactAgain},
		goalsFromStart: func(context.Context, *evidence, []string) ([]goal, error) {
			return []goal{{"past-discarded", pastDiscarded}}, nil
		},
		sweeps: []sweepSetup{{name: "compact", base: Scenario{Procedure: "compact -revision=5"}}},
		twin:   twinSetup{prepare: (*twin).compacts, adjust: (*twin).withHistory},
	}, {
		name:  "alarm:disarm",
		steps: []sop.StepID{sop.StepDisarmAlarm},
		// A temporarily small quota leaves an alarm whose cause is gone.
		sweeps: []sweepSetup{{name: "disarm", base: Scenario{Procedure: "alarm:disarm", Quiet: true, Strikes: []Strike{
			lasts(At{}, fault.Crash(third)), lasts(At{}, fault.SmallQuota(third, 1<<10)), from(fault.Write(1)), from(fault.AwaitAlarm()),
			lasts(At{}, fault.SmallQuota(third, 8<<30)), from(fault.AwaitAlarm()),
		}}}},
		twin: twinSetup{adjust: (*twin).withAlarms},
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
