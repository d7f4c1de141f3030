package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop"
)

// operatorScenarios returns the scenarios in which faults also affect the etcdrill process.
func operatorScenarios() []Scenario {
	suite := []string{"operator"}
	return []Scenario{
		{Name: "add-killed-once-announced", Suites: suite, Tier: Smoke, Start: oneSpare(),
			Strikes: []Strike{at(answered(sop.StepAddLearner), fault.KillOperator())}, Procedure: addSpare, Ending: resumes()},
		{Name: "add-killed-unheard", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(applied(sop.StepPromote), fault.KillOperator())}, Procedure: addSpare, Ending: resumes()},
		{Name: "add-killed-elsewhere", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(applied(sop.StepAddLearner), fault.KillOperator())}, Procedure: addSpare, Ending: followedBy(resumes(), elsewhere+sameAgain)},
		{Name: "add-killed-given-up", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(answered(sop.StepStart), fault.KillOperator())}, Procedure: addSpare, Ending: followedBy(resumes(), removeSpare)},
		{Name: "add-reply-lost", Suites: suite, Tier: Smoke, Start: oneSpare(),
			Strikes: []Strike{at(recorded(sop.StepAddLearner), fault.LoseReply())}, Procedure: addSpare, Ending: completes()},
		{Name: "promote-reply-lost", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(recorded(sop.StepPromote), fault.LoseReply())}, Procedure: addSpare, Ending: completes()},
		{Name: "remove-reply-lost", Suites: suite, Tier: PR,
			Strikes: []Strike{at(recorded(sop.StepRemoveMember), fault.LoseReply())}, Procedure: removeThird, Ending: completes()},
		{Name: "hand-over-reply-lost", Suites: suite, Tier: Nightly,
			Strikes: []Strike{at(recorded(sop.StepTransferLeader), fault.LoseReply())}, Procedure: "removeMember LEADER -waive=spare -reason=scenario", Ending: completes()},
		{Name: "second-operator-removes", Suites: suite, Tier: Smoke, Start: oneSpare(),
			Strikes:   []Strike{at(before(sop.StepAddLearner), fault.Second([]string{"removeMember", thirdHost, "-waive=spare", "-reason=scenario"}, "refused by safeguard lock", 3))},
			Procedure: addSpare, Ending: completes()},
		{Name: "second-operator-adds-the-same", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes:   []Strike{at(answered(sop.StepAddLearner), fault.Second([]string{"addMember", spareHost}, "refused by safeguard lock", 3))},
			Procedure: addSpare, Ending: completes()},
		{Name: "second-operator-destroys", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes:   []Strike{at(before(sop.StepPromote), fault.Second([]string{"ELSEWHERE", "destroyCluster", "-confirm=CLUSTERID"}, "refused by safeguard lock", 3))},
			Procedure: addSpare, Ending: completes()},
		{Name: "operator-paused-past-its-lock", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(recorded(sop.StepAddLearner), fault.PauseOperator(12*time.Second))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "operator-overtaken-on-its-host", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes:   []Strike{at(recorded(sop.StepPromote), fault.Overtaken(sop.LockTTL+2*time.Second, []string{"removeMember", spareHost}, 3))},
			Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "operator-overtaken", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes:   []Strike{at(recorded(sop.StepPromote), fault.Overtaken(sop.LockTTL+2*time.Second, []string{"ELSEWHERE", "removeMember", spareHost}, 0))},
			Procedure: addSpare, Ending: stops("", addSpare)},
		{Name: "operator-interrupted", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(answered(sop.StepAddLearner), fault.InterruptOperator())}, Procedure: addSpare, Ending: stops("", sameAgain)},
		{Name: "journal-torn", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes:   []Strike{at(answered(sop.StepStart), fault.KillOperator()), at(afterwards(), fault.TearJournal())},
			Procedure: addSpare, Ending: resumes()},
		{Name: "journal-lost", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes:   []Strike{at(answered(sop.StepStart), fault.KillOperator()), at(afterwards(), fault.ForgetJournal())},
			Procedure: addSpare, Ending: resumes()},
		{Name: "journal-cannot-be-kept", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.BlockJournal())}, Procedure: addSpare, Ending: Ending{Statuses: []int{1, 3, 5}, Says: "journal", Untouched: true}},
		{Name: "snapshot-follower-killed", Suites: suite, Tier: Nightly,
			Strikes: []Strike{at(recorded(sop.StepSnapshot), fault.Kill(fault.Followers))}, Procedure: "snapshot DIR/first.db", Ending: survives("snapshot DIR/second.db")},
		{Name: "auth-enabled-midway", Suites: append([]string{"trust"}, suite...), Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(before(sop.StepAddLearner), fault.EnableAuth())}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "password-changed-midway", Suites: append([]string{"trust"}, suite...), Tier: Nightly, Start: Start{Users: true, Before: []string{"enableAuth"}},
			Strikes: []Strike{at(before(sop.StepRemoveMember), fault.ChangePassword())}, Procedure: removeThird, Ending: stops("", sameAgain)},
		{Name: "role-revoked-midway", Suites: append([]string{"trust"}, suite...), Tier: Nightly, Start: Start{Users: true, Deputy: true, Before: []string{"enableAuth"}},
			Strikes: []Strike{at(before(sop.StepRemoveMember), fault.Demote(rig.DeputyUser))}, Procedure: removeThird, Ending: stops("permission denied", sameAgain)},
	}
}
