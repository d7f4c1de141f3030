package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// trustScenarios returns the scenarios with certificate and clock faults.
func trustScenarios() []Scenario {
	suite := []string{"trust"}
	return []Scenario{
		{Name: "certificate-expired", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.Expired(fault.Follower))}, Procedure: addSpare, Ending: refuses("certificates")},
		{Name: "certificate-expires-midway", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(before(sop.StepPromote), fault.Expired(fault.Follower))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "certificate-expires-while-they-rotate", Suites: suite, Tier: PR,
			Strikes: []Strike{from(fault.Lead(thirdHost)), at(before(sop.StepWriteCert), fault.Expired(secondHost))}, Procedure: "rotateCerts", Ending: survives(sameAgain)},
		{Name: "wrong-ca-on-a-member", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.WrongCA(fault.Follower))}, Procedure: addSpare, Ending: refuses("certificates")},
		{Name: "wrong-ca-on-the-newcomer", Suites: append([]string{"learner"}, suite...), Tier: Nightly, Start: oneSpare(),
			Strikes:   []Strike{lasts(before(sop.StepStart), fault.WrongCA(fault.Subject)), interruptAt(sop.StepWaitMember)},
			Procedure: addSpare, Ending: stops("", removeSpare)},
		{Name: "clock-off", Suites: suite, Tier: PR,
			Strikes: []Strike{from(fault.ClockOff(fault.Follower, 5*time.Second))}, Procedure: "rotateCerts", Ending: refuses("clocks")},
		{Name: "clock-far-off", Suites: suite, Tier: PR,
			Strikes: []Strike{from(fault.ClockOff(fault.Follower, 2*time.Hour))}, Procedure: "restart", Ending: refuses("clocks")},
		{Name: "clock-off-waived", Suites: suite, Tier: Nightly,
			Strikes: []Strike{from(fault.ClockOff(fault.Follower, 5*time.Second))}, Procedure: "rotateCerts -waive=clocks -reason=scenario", Ending: completes()},
	}
}
