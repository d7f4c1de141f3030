package scenarios

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// The hosts of the rows below, by what they are at the start: members of a
// cluster of three, and spares.
const (
	firstHost  = "10.10.10.10"
	secondHost = "10.10.10.11"
	third      = "10.10.10.12"
	spare      = "10.10.10.13"
	fifth      = "10.10.10.14"
)

// Commands that many rows have in common.
const (
	addSpare    = "addMember " + spare
	giveUp      = "removeMember " + spare
	toSpares    = "migrate 10.10.10.13,10.10.10.14,10.10.10.15"
	toOthers    = "migrate 10.10.10.12,10.10.10.14,10.10.10.15"
	replaceIt   = "replaceMember " + third + " " + spare
	removeThird = "removeMember " + third + " -waive=spare -reason=scenario"
)

// grows is a cluster of three with a host to add.
func grows() Start { return Start{Spares: 1} }

// at strikes at a moment, and heals when the operator has ended.
func at(moment At, f fault.Fault) Strike { return Strike{At: moment, Fault: f} }

// from strikes before the procedure.
func from(f fault.Fault) Strike { return Strike{Fault: f} }

// brief strikes at a moment and heals after a while.
func brief(moment At, f fault.Fault, d time.Duration) Strike {
	return Strike{At: moment, Fault: f, For: d}
}

// lasts strikes at a moment and is healed at the very end.
func lasts(moment At, f fault.Fault) Strike { return Strike{At: moment, Fault: f, Stays: true} }

// cutShort interrupts an operator who waits in a step for what does not come. It
// may have found that out by itself.
func cutShort(step sop.StepID) Strike {
	return Strike{At: waiting(step), Fault: fault.InterruptOperator(), Perhaps: true}
}

// partition is long enough for an election, and shorter than what a step waits.
const partition = 3 * time.Second

// impatient is for operators who wait for a leader that does not come. It is
// longer than etcd takes to stop.
const impatient = 8 * time.Second

// visit is long enough for a member that comes back to campaign several times.
const visit = 4 * time.Second

// Rows returns the built-in scenarios, by suite. Those of the kill sweeps are generated
// from the procedures and are not included.
func Rows() []Scenario {
	return slices.Concat(safeguardRows(), learnerRows(), removalRows(), snapshotRows(), crashRows(), migrationRows(), reloadRows(), operatorRows(), networkRows(), diskRows(), trustRows(), maintenanceRows(), recoveryRows(), diagnosisRows(), upgradeRows(),
		[]Scenario{{Name: theWalk, Suites: []string{"soak"}, Tier: Soak, Procedure: "restart", Ending: completes()}})
}
