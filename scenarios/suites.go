package scenarios

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// The hosts of the built-in scenarios: the initial members of a cluster of three, and the
// spare hosts.
const (
	firstHost  = "10.10.10.10"
	secondHost = "10.10.10.11"
	third      = "10.10.10.12"
	spare      = "10.10.10.13"
	fifth      = "10.10.10.14"
)

// Commands that many scenarios share.
const (
	addSpare    = "addMember " + spare
	giveUp      = "removeMember " + spare
	toSpares    = "migrate 10.10.10.13,10.10.10.14,10.10.10.15"
	toOthers    = "migrate 10.10.10.12,10.10.10.14,10.10.10.15"
	replaceIt   = "replaceMember " + third + " " + spare
	removeThird = "removeMember " + third + " -waive=spare -reason=scenario"
)

// grows returns a cluster of three members with one spare host.
func grows() Start { return Start{Spares: 1} }

// at injects a fault at a moment, and removes it when the etcdrill process has exited.
func at(moment At, f fault.Fault) Strike { return Strike{At: moment, Fault: f} }

// from injects a fault before the procedure begins.
func from(f fault.Fault) Strike { return Strike{Fault: f} }

// brief injects a fault at a moment, and removes it after d.
func brief(moment At, f fault.Fault, d time.Duration) Strike {
	return Strike{At: moment, Fault: f, For: d}
}

// lasts injects a fault at a moment, and removes it at the end of the scenario.
func lasts(moment At, f fault.Fault) Strike { return Strike{At: moment, Fault: f, Stays: true} }

// cutShort interrupts etcdrill while it waits in a step that cannot complete. The trigger may
// never fire, because etcdrill may detect the failure first.
func cutShort(step sop.StepID) Strike {
	return Strike{At: waiting(step), Fault: fault.InterruptOperator(), Perhaps: true}
}

// partition is long enough for an election, and shorter than a step's timeout.
const partition = 3 * time.Second

// impatient is the timeout for scenarios in which etcdrill waits for a leader and none is
// elected. It is longer than etcd takes to stop.
const impatient = 8 * time.Second

// visit is long enough for a returning member to campaign several times.
const visit = 4 * time.Second

// Rows returns the built-in scenarios, by suite. Those of the kill sweeps are generated
// from the procedures and are not included.
func Rows() []Scenario {
	return slices.Concat(safeguardRows(), learnerRows(), removalRows(), snapshotRows(), crashRows(), migrationRows(), reloadRows(), operatorRows(), networkRows(), diskRows(), trustRows(), maintenanceRows(), recoveryRows(), diagnosisRows(), upgradeRows(), layoutRows(),
		[]Scenario{{Name: theWalk, Suites: []string{"soak"}, Tier: Soak, Procedure: "restart", Ending: completes()}})
}
