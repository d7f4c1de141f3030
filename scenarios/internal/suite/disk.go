package suite

import (
	"fmt"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// diskScenarios returns the scenarios with disks that are full, are slow, or lose unsynced writes.
func diskScenarios() []Scenario {
	suite := []string{"disk"}
	badDisks := Start{Spares: 1, Disks: true}
	return []Scenario{
		{Name: "alarm-raised", Suites: append([]string{"safeguard"}, suite...), Tier: PR, Start: Start{Spares: 1, Vars: fmt.Sprintf("etcd_quota_backend_bytes: %d", 16<<20)},
			Strikes: []Strike{from(fault.FillQuota())}, Procedure: addSpare, Ending: refuses("no-alarm")},
		{Name: "disk-full-on-newcomer", Suites: append([]string{"learner"}, suite...), Tier: Nightly, Start: badDisks,
			Strikes:   []Strike{lasts(before(sop.StepStart), fault.DiskFull(fault.Subject)), interruptAt(sop.StepWaitMember)},
			Procedure: addSpare, Ending: stops("", removeSpare)},
		{Name: "disk-full-from-the-start", Suites: append([]string{"learner"}, suite...), Tier: PR, Start: badDisks,
			Strikes: []Strike{from(fault.DiskFull(fault.Subject))}, Procedure: addSpare, Ending: refuses("disk")},
		{Name: "disk-full-once-promoted", Suites: append([]string{"learner"}, suite...), Tier: Nightly, Start: badDisks,
			Strikes: []Strike{brief(after(sop.StepPromote), fault.DiskFull(fault.Subject), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "slow-disk-on-the-leader", Suites: suite, Patience: shortElectionWait, Tier: PR, Start: badDisks,
			Strikes: []Strike{at(before(sop.StepAddLearner), fault.SlowSync(fault.Leader, 300*time.Millisecond))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "unsynced-lost-once-promoted", Suites: suite, Tier: PR, Start: badDisks,
			Strikes: []Strike{at(answered(sop.StepPromote), fault.PowerLoss(fault.Voters))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "unsynced-lost-once-removed", Suites: suite, Tier: Nightly, Start: badDisks,
			Strikes: []Strike{at(answered(sop.StepRemoveMember), fault.PowerLoss(fault.Others))}, Procedure: removeThird, Ending: survives(sameAgain)},
		{Name: "power-lost-once-promoted", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(after(sop.StepPromote), fault.PowerCycle(fault.Leader))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "all-power-lost-once-promoted", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{at(after(sop.StepPromote), fault.PowerCycle(fault.Everyone))}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "all-power-lost-once-removed", Suites: suite, Tier: Nightly,
			Strikes: []Strike{at(answered(sop.StepRemoveMember), fault.PowerCycle(fault.Others))}, Procedure: removeThird, Ending: survives(sameAgain)},
	}
}
