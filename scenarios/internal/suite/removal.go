package suite

import (
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// removalScenarios returns the scenarios in which a member is removed, and may come back.
func removalScenarios() []Scenario {
	suite := []string{"removal"}
	return []Scenario{
		{Name: "remove", Suites: suite, Tier: Smoke, Procedure: removeThird, Ending: completes()},
		{Name: "remove-leader", Suites: suite, Tier: PR, Procedure: "removeMember LEADER -waive=spare -reason=scenario", Ending: completes()},
		{Name: "remove-without-spare", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Procedure: "removeMember " + thirdHost, Ending: refuses("spare")},
		{Name: "remove-killed-once-removed", Suites: append([]string{"operator"}, suite...), Tier: PR,
			Strikes: []Strike{at(applied(sop.StepRemoveMember), fault.KillOperator())}, Procedure: removeThird, Ending: resumes()},
		{Name: "remove-leader-killed-early", Suites: append([]string{"operator"}, suite...), Tier: Nightly,
			Strikes: []Strike{from(fault.Lead(thirdHost)), at(before(sop.StepSnapshot), fault.KillOperator())}, Procedure: removeThird, Ending: resumes()},
		{Name: "remove-killed-before-aside", Suites: append([]string{"operator"}, suite...), Tier: Nightly,
			Strikes: []Strike{at(before(sop.StepSetAsideData), fault.KillOperator())}, Procedure: removeThird, Ending: resumes()},
		{Name: "removed-member-restored", Suites: append([]string{"disk"}, suite...), Tier: PR,
			Strikes:   []Strike{from(fault.TakeImage(fault.Subject)), at(afterwards(), fault.RestoreImage(fault.Subject))},
			Procedure: removeThird, Ending: followedBy(completes(), "reloadConfig"), Inspections: []Inspection{judge.StaysApart(thirdHost, false)}},
		// The host has the name and peer URL of the re-added member, but the data of the
		// removed one.
		{Name: "removed-member-back-once-added-again", Suites: append([]string{"disk"}, suite...), Tier: Nightly, Start: Start{Before: []string{removeThird, "addMember " + thirdHost}},
			Strikes:   []Strike{lasts(At{}, fault.Crash(thirdHost)), from(fault.Revive(thirdHost)), from(fault.PowerCycle(thirdHost))},
			Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), "addMember "+thirdHost)},
		// The files that the first removed member left on its host still list the second.
		{Name: "remove-one-after-another", Suites: suite, Tier: Nightly, Start: Start{Spares: 1, Before: []string{removeThird, addSpare}},
			Procedure: "removeMember " + firstHost + " -waive=spare -reason=scenario", Ending: completes()},
		{Name: "removed-member-restarts", Suites: suite, Tier: Nightly,
			Strikes:   []Strike{at(answered(sop.StepRemoveMember), fault.PowerCycle(fault.Subject))},
			Procedure: removeThird, Ending: survives(sameAgain)},
		{Name: "remove-leader-isolated", Suites: append([]string{"network"}, suite...), Patience: shortElectionWait, Tier: PR,
			Strikes: []Strike{from(fault.Isolate(fault.Subject))}, Procedure: "removeMember LEADER -waive=spare,voters-answer -reason=scenario", Ending: survives(sameAgain)},
		{Name: "leader-killed-at-hand-over", Suites: suite, Tier: Nightly,
			Strikes: []Strike{at(recorded(sop.StepTransferLeader), fault.Kill(fault.Leader))}, Procedure: "removeMember LEADER -waive=spare -reason=scenario", Ending: survives(sameAgain)},
		{Name: "leader-paused-at-hand-over", Suites: suite, Tier: Nightly,
			Strikes: []Strike{brief(recorded(sop.StepTransferLeader), fault.Pause(fault.Leader), partitionTime)}, Procedure: "removeMember LEADER -waive=spare -reason=scenario", Ending: survives(sameAgain)},
		{Name: "leader-killed-once-removed", Suites: suite, Tier: Nightly,
			Strikes: []Strike{at(applied(sop.StepRemoveMember), fault.Kill(fault.Leader))}, Procedure: removeThird, Ending: survives(sameAgain)},
		{Name: "replace-dead-member", Suites: append([]string{"learner"}, suite...), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{lasts(At{}, fault.Crash(thirdHost))}, Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), addSpare)},
		{Name: "add-with-one-dead", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.Crash(thirdHost))}, Procedure: addSpare + " -waive=voters-answer -reason=scenario", Ending: refuses("votes")},
		{Name: "corrupt-backend-replaced", Suites: append([]string{"disk"}, suite...), Tier: PR,
			Strikes: []Strike{from(fault.Flip(thirdHost, fault.Backend))}, Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), "addMember "+thirdHost)},
		{Name: "corrupt-removed-under-its-alarm", Suites: append([]string{"disk"}, suite...), Tier: PR, Quiet: true,
			Strikes: []Strike{from(fault.Corrupt(thirdHost))}, Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), "addMember "+thirdHost),
			Inspections: []Inspection{judge.NewInspection("no-alarm", judge.NoAlarm)}},
		{Name: "corrupt-removed-killed-before-its-alarm-is-disarmed", Suites: append([]string{"disk", "operator"}, suite...), Tier: Nightly, Quiet: true,
			Strikes:   []Strike{from(fault.Corrupt(thirdHost)), at(before(sop.StepDisarmAlarm), fault.KillOperator())},
			Procedure: "removeMember " + thirdHost, Ending: followedBy(resumes(), sameAgain, "addMember "+thirdHost), Inspections: []Inspection{judge.NewInspection("no-alarm", judge.NoAlarm)}},
		{Name: "sound-one-removed-beside-a-corrupt", Suites: append([]string{"disk", "safeguard"}, suite...), Tier: Nightly, Quiet: true,
			Strikes:   []Strike{from(fault.Corrupt(thirdHost))},
			Procedure: "removeMember " + secondHost + " -waive=spare -reason=scenario", Ending: followedBy(refuses("no-alarm"), "removeMember "+thirdHost)},
		{Name: "truncated-backend-replaced", Suites: append([]string{"disk"}, suite...), Tier: Nightly,
			Strikes: []Strike{from(fault.Truncate(thirdHost, fault.Backend))}, Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), "addMember "+thirdHost)},
		{Name: "flipped-wal-replaced", Suites: append([]string{"disk"}, suite...), Tier: Nightly,
			Strikes: []Strike{from(fault.Flip(thirdHost, fault.WAL))}, Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), "addMember "+thirdHost)},
		{Name: "corrupt-wal-replaced", Suites: append([]string{"disk"}, suite...), Tier: Nightly,
			Strikes: []Strike{from(fault.Truncate(thirdHost, fault.WAL))}, Procedure: "removeMember " + thirdHost, Ending: followedBy(completes(), "addMember "+thirdHost)},
	}
}
