package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/moment"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/sop"
)

// The types that scenarios are written in. Scenario.Source prints a scenario in the words of this file.
type (
	Scenario   = scenario.Scenario
	Start      = scenario.Start
	Strike     = scenario.Strike
	At         = moment.At
	Ending     = scenario.Ending
	Inspection = judge.Inspection
	Sweep      = scenario.Sweep
	Tier       = scenario.Tier
)

// The tiers.
const (
	Smoke   = scenario.Smoke
	PR      = scenario.PR
	Nightly = scenario.Nightly
	Soak    = scenario.Soak
)

// The keywords of Ending.Then.
const (
	sameAgain = scenario.SameAgain
	elsewhere = rig.ElsewherePrefix
)

// The moments of a step.

func before(step sop.StepID) At   { return moment.Before(step) }
func recorded(step sop.StepID) At { return moment.OnceRecorded(step) }
func applied(step sop.StepID) At  { return moment.OnceApplied(step) }
func answered(step sop.StepID) At { return moment.OnceAnswered(step) }
func waiting(step sop.StepID) At  { return moment.WhileWaiting(step) }
func after(step sop.StepID) At    { return moment.After(step) }
func afterwards() At              { return moment.Afterwards() }
func nth(a At, n int) At          { return moment.Nth(a, n) }

// The hosts of the built-in scenarios: the initial members of a cluster of three, and the
// spare hosts.
const (
	firstHost  = "10.10.10.10"
	secondHost = "10.10.10.11"
	thirdHost  = "10.10.10.12"
	spareHost  = "10.10.10.13"
	fifthHost  = "10.10.10.14"
)

// Commands that many scenarios share.
const (
	addSpare        = "addMember " + spareHost
	removeSpare     = "removeMember " + spareHost
	migrateToSpares = "migrate 10.10.10.13,10.10.10.14,10.10.10.15"
	migrateToOthers = "migrate 10.10.10.12,10.10.10.14,10.10.10.15"
	replaceThird    = "replaceMember " + thirdHost + " " + spareHost
	removeThird     = "removeMember " + thirdHost + " -waive=spare -reason=scenario"
)

// oneSpare returns a cluster of three members with one spare host.
func oneSpare() Start { return Start{Spares: 1} }

// at injects a fault at a moment, and removes it when the etcdrill process has exited.
func at(when At, f fault.Fault) Strike {
	return Strike{At: when, Fault: f}
}

// from injects a fault before the procedure begins.
func from(f fault.Fault) Strike { return Strike{Fault: f} }

// brief injects a fault at a moment, and removes it after d.
func brief(when At, f fault.Fault, d time.Duration) Strike {
	return Strike{At: when, Fault: f, For: d}
}

// lasts injects a fault at a moment, and removes it at the end of the scenario.
func lasts(when At, f fault.Fault) Strike {
	return Strike{At: when, Fault: f, Stays: true}
}

// interruptAt interrupts etcdrill while it waits in a step that cannot complete. The trigger may
// never fire, because etcdrill may detect the failure first.
func interruptAt(step sop.StepID) Strike {
	return Strike{At: waiting(step), Fault: fault.InterruptOperator(), Perhaps: true}
}

// partitionTime is long enough for an election, and shorter than a step's timeout.
const partitionTime = 3 * time.Second

// shortElectionWait is the timeout for scenarios in which etcdrill waits for a leader and none is
// elected. It is longer than etcd takes to stop.
const shortElectionWait = 8 * time.Second

// returnTime is long enough for a returning member to campaign several times.
const returnTime = 4 * time.Second

// completes expects the procedure to succeed despite the faults.
func completes() Ending { return Ending{} }

func refuses(safeguard string) Ending { return scenario.Refuses(safeguard) }
func survives(then ...string) Ending  { return scenario.Survives(then...) }

// followedBy replaces the commands that must succeed after an ending.
func followedBy(e Ending, commands ...string) Ending { return scenario.Then(e, commands...) }

// refusesOnceRead is like refuses, for a procedure whose reads go through the raft log, as
// reading etcd's users does. Such reads change bytes on the members, so the scenario's
// Inspections must check what stayed unchanged.
func refusesOnceRead(safeguard string) Ending {
	e := refuses(safeguard)
	e.Untouched = false
	return e
}

// resumes expects the etcdrill process to be killed, and a second run of the same command to
// succeed.
func resumes() Ending {
	return Ending{Killed: true, Then: []string{sameAgain}}
}

// stops expects the procedure to stop after a change and to print says. The given commands
// must then succeed.
func stops(says string, then ...string) Ending {
	return Ending{Statuses: []int{1, 4, 130}, Says: says, Then: then}
}

// The phases of a CA rotation, as scenarios run them.
const (
	trustCA  = "rotateCerts -ca=trust"
	signCA   = "rotateCerts -ca=sign -waive=unknown-clients -reason=scenario"
	retireCA = "rotateCerts -ca=retire -waive=unknown-clients -reason=scenario"
)

// diagnosed: the first diagnosis has this ID, and the remedies make the cluster healthy.
func diagnosed(id, says string) Ending {
	return scenario.FollowsRemedy(&scenario.DiagnosisTest{ID: id, Message: says})
}
