package suite

import (
	"time"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/sop"
)

// threeSpares returns a cluster of three members with three spare hosts to migrate to.
func threeSpares() Start { return Start{Spares: 3} }

// migrationScenarios returns the scenarios that move a whole cluster or one member to other hosts.
func migrationScenarios() []Scenario {
	suite := []string{"migration"}
	stale := Start{Spares: 3, Infra: true, Stale: 1}
	const behind = "connected only to this member: " + rig.InfraHost
	const leftBehind = behind + " (1 connection)"
	holding := stale
	holding.Hold = true
	says := func(e Ending, words string) Ending { e.Says = words; return e }
	and := func(more ...string) []string { return append(more, suite...) }
	swarm := func(name string) Scenario {
		return Scenario{Name: name, Suites: and("operator"), Tier: Nightly, Start: threeSpares(), Procedure: migrateToSpares, Swarm: stepsOfMove(), Ending: survives(sameAgain)}
	}
	return []Scenario{
		{Name: "migrate", Suites: suite, Tier: Smoke, Start: threeSpares(), Procedure: migrateToSpares, Ending: completes()},
		{Name: "migrate-and-keep-one", Suites: suite, Tier: Nightly, Start: threeSpares(), Procedure: migrateToOthers, Ending: completes()},
		{Name: "migrate-from-one", Suites: suite, Tier: PR, Start: Start{Hosts: 1, Spares: 1}, Procedure: "migrate 10.10.10.11", Ending: completes()},
		{Name: "migrate-five-to-five", Suites: suite, Tier: Nightly, Start: Start{Hosts: 5, Spares: 5},
			Procedure: "migrate 10.10.10.15,10.10.10.16,10.10.10.17,10.10.10.18,10.10.10.19", Ending: completes()},
		{Name: "migrate-five-to-three", Suites: suite, Tier: Nightly, Start: Start{Hosts: 5, Spares: 2}, Procedure: "migrate 10.10.10.12,10.10.10.15,10.10.10.16", Ending: completes()},
		{Name: "migrate-killed-elsewhere", Suites: and("operator"), Tier: Nightly, Start: threeSpares(),
			Strikes: []Strike{at(nth(applied(sop.StepPromote), 2), fault.KillOperator())}, Procedure: migrateToSpares, Ending: followedBy(resumes(), elsewhere+sameAgain)},
		{Name: "migrate-killed-then-to-others", Suites: and("operator"), Tier: PR, Start: threeSpares(),
			Strikes: []Strike{at(answered(sop.StepStart), fault.KillOperator())}, Procedure: migrateToSpares, Ending: followedBy(resumes(), migrateToOthers)},
		{Name: "migrate-with-one-down", Suites: and("learner"), Tier: Nightly, Start: threeSpares(),
			Strikes: []Strike{from(fault.Crash("10.10.10.11"))}, Procedure: migrateToSpares, Ending: completes()},
		{Name: "migrate-one-dies-midway", Suites: and("learner"), Tier: Nightly, Start: threeSpares(),
			Strikes: []Strike{lasts(after(sop.StepPromote), fault.Crash("10.10.10.11"))}, Procedure: migrateToSpares, Ending: survives(sameAgain)},
		{Name: "migrate-with-one-down-that-stays", Suites: and("safeguard"), Tier: PR, Start: threeSpares(),
			Strikes: []Strike{from(fault.Crash(thirdHost))}, Procedure: migrateToOthers, Ending: refuses("voters-answer")},
		{Name: "migrate-leader-killed-at-hand-over", Suites: suite, Patience: shortElectionWait, Tier: PR, Start: threeSpares(),
			Strikes: []Strike{at(recorded(sop.StepTransferLeader), fault.Kill(fault.Leader))}, Procedure: migrateToSpares, Ending: survives(sameAgain)},
		{Name: "migrate-leader-killed-at-promote", Suites: suite, Tier: Nightly, Start: threeSpares(),
			Strikes: []Strike{at(nth(recorded(sop.StepPromote), 2), fault.Kill(fault.Leader))}, Procedure: migrateToSpares, Ending: survives(sameAgain)},
		{Name: "migrate-reply-lost", Suites: and("operator"), Tier: Nightly, Start: threeSpares(),
			Strikes: []Strike{at(nth(recorded(sop.StepAddLearner), 3), fault.LoseReply())}, Procedure: migrateToSpares, Ending: completes()},
		{Name: "migrate-slow-disk-on-the-leader", Suites: and("disk"), Tier: Nightly, Start: Start{Spares: 3, Disks: true},
			Strikes: []Strike{at(before(sop.StepAddLearner), fault.SlowSync(fault.Leader, 300*time.Millisecond))}, Procedure: migrateToSpares, Ending: survives(sameAgain)},
		{Name: "migrate-isolated-leader", Suites: and("network"), Tier: Nightly, Start: threeSpares(),
			Strikes: []Strike{brief(nth(before(sop.StepPromote), 3), fault.Isolate(fault.Leader), partitionTime)}, Procedure: migrateToSpares, Ending: survives(sameAgain)},
		// A client on another host knows only the initial members. etcdrill reports it before
		// the last of those members is removed.
		{Name: "migrate-under-stale-clients", Suites: and("reload"), Tier: PR, Start: stale,
			Strikes:   []Strike{at(waiting("stale-clients"), fault.RestartClients())},
			Procedure: migrateToSpares, Ending: says(completes(), leftBehind), Inspections: []Inspection{judge.StaleClientsServed(true)}},
		{Name: "migrate-refused-for-stale-clients", Suites: and("reload"), Tier: Nightly, Start: stale,
			Strikes:   []Strike{at(afterwards(), fault.RestartClients())},
			Procedure: migrateToSpares + " -stale=refuse", Ending: stops(leftBehind, sameAgain), Inspections: []Inspection{judge.StaleClientsServed(true)}},
		{Name: "migrate-leaves-stale-clients-behind", Suites: and("reload"), Tier: Nightly, Start: stale,
			Procedure: migrateToSpares + " -stale=ignore", Ending: says(completes(), leftBehind), Inspections: []Inspection{judge.StaleClientsServed(false)}},
		// The client's lease and watch survive its restart, and it receives the events that
		// occurred while it was disconnected.
		{Name: "migrate-under-a-stale-watch-and-lease", Suites: and("reload"), Tier: Nightly, Start: holding,
			Strikes:   []Strike{at(waiting("stale-clients"), fault.RestartClients())},
			Procedure: migrateToSpares, Ending: says(completes(), behind), Inspections: []Inspection{judge.StaleClientsServed(true)}},
		{Name: "migrate-cuts-off-a-watch-and-a-lease", Suites: and("reload"), Tier: Nightly, Start: holding,
			Strikes:   []Strike{at(afterwards(), fault.RestartClients())},
			Procedure: migrateToSpares + " -stale=ignore", Ending: says(completes(), behind), Inspections: []Inspection{judge.StaleClientsServed(true)}},
		swarm("migrate-under-swarm-1"), swarm("migrate-under-swarm-2"), swarm("migrate-under-swarm-3"),
		{Name: "migrate-to-the-same", Suites: and("safeguard"), Tier: PR, Procedure: "migrate 10.10.10.12,10.10.10.10,10.10.10.11", Ending: refuses("new-hosts")},
		{Name: "migrate-to-one-twice", Suites: and("safeguard"), Tier: Nightly, Start: threeSpares(), Procedure: "migrate 10.10.10.13,10.10.10.14,10.10.10.13", Ending: refuses("valid-hosts")},
		{Name: "migrate-to-too-few", Suites: and("safeguard"), Tier: Nightly, Start: threeSpares(), Procedure: "migrate 10.10.10.13", Ending: refuses("enough-hosts")},
		{Name: "migrate-to-a-host-that-is-off", Suites: and("safeguard"), Tier: PR, Start: threeSpares(),
			Strikes: []Strike{from(fault.PowerOff("10.10.10.14"))}, Procedure: migrateToSpares, Ending: refuses("reachable")},
		{Name: "replace", Suites: and("learner"), Tier: Nightly, Start: oneSpare(), Procedure: replaceThird, Ending: completes()},
		{Name: "replace-leader", Suites: suite, Tier: Nightly, Start: oneSpare(), Procedure: "replaceMember LEADER " + spareHost, Ending: completes()},
		{Name: "replace-dead", Suites: suite, Tier: PR, Start: oneSpare(), Strikes: []Strike{lasts(At{}, fault.Crash(thirdHost))}, Procedure: replaceThird, Ending: completes()},
		{Name: "replace-dead-killed-between", Suites: and("operator"), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{lasts(At{}, fault.Crash(thirdHost)), at(before(sop.StepAddLearner), fault.KillOperator())}, Procedure: replaceThird, Ending: resumes()},
		{Name: "replace-corrupt-under-its-alarm", Suites: and("disk"), Tier: PR, Start: oneSpare(), Quiet: true,
			Strikes: []Strike{from(fault.Corrupt(thirdHost))}, Procedure: replaceThird, Ending: completes(), Inspections: []Inspection{judge.NewInspection("no-alarm", judge.NoAlarm)}},
		{Name: "replace-corrupt-killed-before-its-alarm-is-disarmed", Suites: and("disk", "operator"), Tier: Nightly, Start: oneSpare(), Quiet: true,
			Strikes:   []Strike{from(fault.Corrupt(thirdHost)), at(before(sop.StepDisarmAlarm), fault.KillOperator())},
			Procedure: replaceThird, Ending: resumes(), Inspections: []Inspection{judge.NewInspection("no-alarm", judge.NoAlarm)}},
		{Name: "replace-second-failure-at-catch-up", Suites: and("learner"), Tier: PR, Start: oneSpare(),
			Strikes: []Strike{at(after(sop.StepStart), fault.Kill(fault.Leader))}, Procedure: replaceThird, Ending: survives(sameAgain)},
	}
}
