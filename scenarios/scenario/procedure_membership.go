package scenario

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// membershipProcedures returns the procedures that add and remove members.
func membershipProcedures() []Procedure {
	joinSteps := slices.Concat([]plan.StepID{plan.StepSnapshot, plan.StepAddLearner, plan.StepAddToInventory}, provisionSteps(), []plan.StepID{
		plan.StepMakeDropInDir, plan.StepWriteDropIn, plan.StepWaitMember, plan.StepRestartLearner, plan.StepWaitServing,
		plan.StepWaitCaughtUp, plan.StepPromote, plan.StepRemoveDropIn,
	}, referenceSteps())
	leaveSteps := append(referenceSteps(),
		plan.StepSnapshot, plan.StepTransferLeader, plan.StepRemoveMember, plan.StepDisarmAlarm, plan.StepStop, plan.StepDisableUnit, plan.StepBackUpConfig, plan.StepBackUpUnit,
		plan.StepRemoveUnit, plan.StepRemoveDropIn, plan.StepUnmaskUnit, plan.StepMakeDropInDir, plan.StepBlockStart, plan.StepRemoveConfig,
		plan.StepRemoveKey, plan.StepWriteClientEnv, plan.StepSetAsideData, plan.StepDaemonReload, plan.StepRemoveFromInventory)
	moveSteps := slices.Concat(joinSteps, leaveSteps, []plan.StepID{plan.StepRestart}) // a restart makes Patroni reload the member list
	moveInvariants := []Invariant{
		{Name: "announced-with-a-snapshot", At: moment.Before(plan.StepAddLearner), Check: judge.SnapshotSaved},
		{Name: "told-of-two-living-voters", At: moment.Before(plan.StepRemoveMember), Check: judge.EndpointsListVoters},
		{Name: "no-learner-told-of", At: moment.Before(plan.StepPromote), Check: judge.EndpointsListVoters, Always: true},
		{Name: "told-of-two-living-voters-afterwards", At: moment.OnceAnswered(plan.StepRemoveMember), Check: judge.EndpointsListVoters},
		{Name: "enough-to-spare", At: moment.OnceAnswered(plan.StepRemoveMember), Check: judge.EnoughVoters},
	}
	leaveGoals := []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}, {Name: "former-members-retired", Check: judge.FormerRetired}, {Name: "former-members-cannot-start", Check: judge.FormerCannotStart}}
	return []Procedure{{
		Name:         "addMember",
		Steps:        joinSteps,
		Subject:      hostInArgument(1),
		SubjectIsNew: true,
		Invariants: []Invariant{
			{Name: "announced-with-a-snapshot", At: moment.Before(plan.StepAddLearner), Check: judge.SnapshotSaved},
			{Name: "learner-not-listed", At: moment.Before(plan.StepPromote), Check: judge.NotInEndpoints},
			{Name: "one-learner-at-most", At: moment.OnceAnswered(plan.StepAddLearner), Check: judge.OneLearner},
			{Name: "votes-before-references", At: moment.Before(plan.StepRefreshClientEnv), also: refreshSteps(), Check: judge.IsVoter, Always: true},
			{Name: "learner-answers", At: moment.Before(plan.StepPromote), Check: judge.LearnerAnswers, Always: true},
		},
		Goals: []judge.Goal{{Name: "clients-told", Check: judge.EndpointsListMembers}},
		UpdateMembers: func(ev *judge.Evidence, args []string) {
			for h := range strings.SplitSeq(args[1], ",") {
				if !slices.Contains(ev.Members, h) {
					ev.SetMembers(append(slices.Clone(ev.Members), h))
				}
			}
		},
	}, {
		Name:    "removeMember",
		Steps:   leaveSteps,
		Subject: hostInArgument(1),
		Invariants: []Invariant{
			{Name: "runs-until-removed", At: moment.Before(plan.StepRemoveMember), Check: judge.StillRuns},
			{Name: "references-first", At: moment.Before(plan.StepRemoveMember), Check: judge.NotInEndpoints},
			{Name: "leader-handed-over", At: moment.Before(plan.StepRemoveMember), Check: judge.SubjectIsNotLeader},
		},
		Goals:         leaveGoals,
		UpdateMembers: func(ev *judge.Evidence, args []string) { ev.SetMembers(ev.MembersWithout(args[1])) },
	}, {
		Name:       "replaceMember",
		Steps:      moveSteps,
		waits:      []string{"stale-clients"},
		Subject:    hostInArgument(2),
		Invariants: moveInvariants,
		Goals:      leaveGoals,
		UpdateMembers: func(ev *judge.Evidence, args []string) {
			ev.SetMembers(append(ev.MembersWithout(args[1], args[2]), args[2]))
		},
	}, {
		Name:          "migrate",
		Steps:         moveSteps,
		waits:         []string{"stale-clients"},
		rounds:        3,
		Subject:       hostInArgument(1),
		Invariants:    moveInvariants,
		Goals:         leaveGoals,
		UpdateMembers: func(ev *judge.Evidence, args []string) { ev.SetMembers(strings.Split(args[1], ",")) },
	}}
}
