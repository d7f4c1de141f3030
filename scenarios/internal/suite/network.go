package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop"
)

// networkScenarios returns the scenarios with network faults, on any link.
func networkScenarios() []Scenario {
	suite := []string{"network"}
	rows := []Scenario{
		{Name: "operator-sees-a-minority", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes:   []Strike{from(fault.Lead(firstHost)), from(fault.Isolate(firstHost)), from(fault.Cut(fault.Admin, secondHost)), from(fault.Cut(fault.Admin, thirdHost))},
			Procedure: addSpare, Ending: refuses("")},
		{Name: "members-cut-from-each-other", Suites: append([]string{"safeguard"}, suite...), Patience: shortElectionWait, Tier: PR,
			Strikes: []Strike{from(fault.Cut(fault.Voters, fault.Voters))}, Procedure: "restart", Ending: refuses("quorum")},
		// A partitioned leader stays leader for an election timeout, which is long here, and
		// still returns the member list. Only the confirmation by a quorum is missing.
		{Name: "leader-that-has-lost-the-others", Suites: append([]string{"safeguard"}, suite...), Patience: shortElectionWait, Tier: Nightly, Start: Start{Vars: "etcd_election_timeout: 10000"},
			Strikes: []Strike{from(fault.Cut(fault.Voters, fault.Voters))}, Procedure: "restart", Ending: refuses("quorum")},
		{Name: "operator-cut-from-a-follower", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{from(fault.Blackhole(fault.Follower))}, Procedure: addSpare, Ending: refuses("")},
		{Name: "operator-cut-from-the-leader-midway", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{brief(before(sop.StepAddLearner), fault.Blackhole(fault.Leader), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "firewall-on-newcomer", Suites: append([]string{"learner"}, suite...), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.Firewall(fault.Subject, 2380))}, Procedure: addSpare, Ending: refuses("peers-reach")},
		{Name: "firewall-midway", Suites: append([]string{"learner"}, suite...), Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{brief(after(sop.StepStart), fault.Firewall(fault.Subject, 2380), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "leader-isolated-at-promote", Suites: suite, Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{brief(recorded(sop.StepPromote), fault.Isolate(fault.Leader), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "follower-cut-one-way-at-removal", Suites: suite, Tier: Nightly, Start: Start{Hosts: 5},
			Strikes:   []Strike{brief(recorded(sop.StepRemoveMember), fault.CutOneWay(fault.Follower, fault.Leader), partitionTime)},
			Procedure: "removeMember 10.10.10.14", Ending: survives(sameAgain)},
		{Name: "ring-while-shrinking", Suites: append([]string{"removal"}, suite...), Tier: Nightly, Start: Start{Hosts: 5},
			Strikes: []Strike{brief(before(sop.StepRemoveMember), fault.Ring(), partitionTime)}, Procedure: "removeMember 10.10.10.14", Ending: survives(sameAgain)},
		{Name: "ring-and-bridge-from-five-to-three", Suites: append([]string{"removal"}, suite...), Tier: Nightly, Start: Start{Hosts: 5},
			Strikes:   []Strike{brief(recorded(sop.StepRemoveMember), fault.Ring(), partitionTime), {At: nth(recorded(sop.StepRemoveMember), 2), Fault: fault.Bridge(), For: partitionTime, Perhaps: true}},
			Procedure: "migrate " + firstHost + "," + secondHost + "," + thirdHost, Ending: survives(sameAgain)},
		{Name: "leader-in-a-minority-at-removal", Suites: append([]string{"removal"}, suite...), Tier: Nightly, Start: Start{Hosts: 5},
			Strikes: []Strike{brief(recorded(sop.StepRemoveMember), fault.Cut(fault.Minority, fault.Majority), partitionTime)}, Procedure: "removeMember " + fifthHost, Ending: survives(sameAgain)},
		{Name: "replace-one-that-only-we-cannot-reach", Suites: append([]string{"safeguard"}, suite...), Tier: Nightly, Start: oneSpare(),
			Strikes: []Strike{from(fault.Lead(firstHost)), from(fault.Blackhole(thirdHost))}, Procedure: replaceThird, Ending: refuses("silent-members")},
		{Name: "bridge-while-growing", Suites: append([]string{"learner"}, suite...), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{brief(before(sop.StepAddLearner), fault.Bridge(), partitionTime)}, Procedure: addSpare, Ending: survives(sameAgain)},
		{Name: "client-cut-from-the-leader", Suites: suite, Tier: Nightly,
			Strikes: []Strike{brief(before(sop.StepRestart), fault.Cut(fault.Client, fault.Leader), partitionTime)}, Procedure: "restart", Ending: survives(sameAgain)},
	}
	for _, d := range []struct {
		name string
		rule netswitch.Rule
		tier Tier
	}{
		{"slow", fault.Slow(20*time.Millisecond, 10*time.Millisecond), PR},
		{"lossy", netswitch.Rule{Loss: 0.05}, PR},
		{"duplicating", netswitch.Rule{Duplicate: 0.2}, Nightly},
		{"reordering", netswitch.Rule{Reorder: 0.2}, Nightly},
		{"narrow", netswitch.Rule{Rate: 24 << 10}, Nightly},
	} {
		rows = append(rows, Scenario{Name: d.name + "-links", Suites: suite, Tier: d.tier, Start: oneSpare(),
			Strikes: []Strike{at(before(sop.StepAddLearner), fault.Degrade(fault.Voters, fault.Subject, d.rule))}, Procedure: addSpare, Ending: survives(sameAgain)})
	}
	return rows
}
