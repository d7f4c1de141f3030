package scenarios

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop"
)

// membershipProcedures returns the procedures that add and remove members.
func membershipProcedures() []procedureRecord {
	joinSteps := slices.Concat([]sop.StepID{sop.StepSnapshot, sop.StepAddLearner, sop.StepAddToInventory}, provisionSteps(), []sop.StepID{
		sop.StepMakeDropInDir, sop.StepWriteDropIn, sop.StepWaitMember, sop.StepRestartLearner, sop.StepWaitServing,
		sop.StepWaitCaughtUp, sop.StepPromote, sop.StepRemoveDropIn,
	}, referenceSteps())
	leaveSteps := append(referenceSteps(),
		sop.StepSnapshot, sop.StepTransferLeader, sop.StepRemoveMember, sop.StepDisarmAlarm, sop.StepStop, sop.StepDisableUnit, sop.StepBackUpConfig, sop.StepBackUpUnit,
		sop.StepRemoveUnit, sop.StepRemoveDropIn, sop.StepUnmaskUnit, sop.StepMakeDropInDir, sop.StepBlockStart, sop.StepRemoveConfig,
		sop.StepSetAsideData, sop.StepDaemonReload, sop.StepRemoveFromInventory)
	moveSteps := slices.Concat(joinSteps, leaveSteps, []sop.StepID{sop.StepRestart}) // a restart makes Patroni reload the member list
	moveInvariants := []Watch{
		{Name: "announced-with-a-snapshot", At: before(sop.StepAddLearner), Look: snapshotThere},
		{Name: "told-of-two-living-voters", At: before(sop.StepRemoveMember), Look: toldOfVoters},
		{Name: "no-learner-told-of", At: before(sop.StepPromote), Look: toldOfVoters, Always: true},
		{Name: "told-of-two-living-voters-afterwards", At: answered(sop.StepRemoveMember), Look: toldOfVoters},
		{Name: "enough-to-spare", At: answered(sop.StepRemoveMember), Look: enoughVoters},
	}
	leaveGoals := []goal{{"clients-told", clientsTold}, {"former-members-retired", formerRetired}, {"former-members-cannot-start", formerCannotStart}}
	return []procedureRecord{{
		name:         "addMember",
		steps:        joinSteps,
		subject:      hostInArgument(1),
		subjectIsNew: true,
		invariants: []Watch{
			{Name: "announced-with-a-snapshot", At: before(sop.StepAddLearner), Look: snapshotThere},
			{Name: "learner-not-listed", At: before(sop.StepPromote), Look: notInReferences},
			{Name: "one-learner-at-most", At: answered(sop.StepAddLearner), Look: oneLearner},
			{Name: "votes-before-references", At: before(sop.StepRefreshClientEnv), also: refreshSteps(), Look: votesNow, Always: true},
			{Name: "learner-answers", At: before(sop.StepPromote), Look: learnerAnswers, Always: true},
		},
		goals: []goal{{"clients-told", clientsTold}},
		members: func(ev *evidence, args []string) {
			if !slices.Contains(ev.intended, args[1]) {
				ev.becomes(append(slices.Clone(ev.intended), args[1]))
			}
		},
	}, {
		name:    "removeMember",
		steps:   leaveSteps,
		subject: hostInArgument(1),
		invariants: []Watch{
			{Name: "runs-until-removed", At: before(sop.StepRemoveMember), Look: runsStill},
			{Name: "references-first", At: before(sop.StepRemoveMember), Look: notInReferences},
			{Name: "leader-handed-over", At: before(sop.StepRemoveMember), Look: doesNotLead},
		},
		goals:   leaveGoals,
		members: func(ev *evidence, args []string) { ev.becomes(ev.membersWithout(args[1])) },
	}, {
		name:       "replaceMember",
		steps:      moveSteps,
		waits:      []string{"stale-clients"},
		subject:    hostInArgument(2),
		invariants: moveInvariants,
		goals:      leaveGoals,
		members:    func(ev *evidence, args []string) { ev.becomes(append(ev.membersWithout(args[1], args[2]), args[2])) },
	}, {
		name:       "migrate",
		steps:      moveSteps,
		waits:      []string{"stale-clients"},
		rounds:     3,
		subject:    hostInArgument(1),
		invariants: moveInvariants,
		goals:      leaveGoals,
		members:    func(ev *evidence, args []string) { ev.becomes(strings.Split(args[1], ",")) },
	}}
}
