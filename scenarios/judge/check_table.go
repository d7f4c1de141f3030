package judge

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/result"
)

// checkTable has all checks, in the order in which they run.
func checkTable(s Scope) []checkRow {
	return []checkRow{{
		at: FaultsRemoved, applies: true, needsMembers: true, check: (*Evidence).checkRecovers,
		checks: []description{
			{RecoversCheck, inScenarios, "within 60 s after the last fault, every voter answers and all " +
				"agree on a leader"},
		},
	}, {
		at: Recovered, applies: s.IsScript, needsMembers: true, isGoal: true, check: (*Evidence).checkOneCluster,
		checks: []description{
			{result.OneClusterCheck, inScenarios, "after a script, no host serves a second cluster. After a " +
				"disaster, there are as many voters as before, unless `expect.voters` or `expect.members` is " +
				"set"},
		},
	}, {
		at: Recovered, applies: s.IsScript, needsMembers: true, record: (*Evidence).checkRecovery,
		checks: []description{
			{result.BackupCheck, afterDisaster, "the cluster has every key of the copy that was restored, " +
				"and no member that survived had later writes"},
		},
	}, {
		// Before the inspections, which may disturb PostgreSQL. A run that never recovers checks it later.
		at: Recovered | CommandsEnded, applies: true, names: s.postgresChecks, record: (*Evidence).checkPostgres,
		checks: []description{
			{"no-acked-row-lost", withPostgres, "every committed row is on every instance at the end"},
			{"one-primary", withPostgres, "two instances are never the primary at once (split brain)"},
			{rules.FailoversCheck, withPostgres, "another instance becomes the primary as often as " +
				"`expect.failovers` says; by default, never"},
			{rules.DemotionsCheck, withPostgres, "the primary is demoted or restarted without a failover as often " +
				"as `expect.demotions` says; by default, never"},
			{rules.SQLGapCheck, withPostgres, "SQL writes never pause for longer than `expect.max-sql-gap`"},
			{"one-vip-holder", withPostgres, "the virtual IP is never on two hosts"},
			{"vip-on-primary", withPostgres, "the virtual IP is on the primary at the end"},
			{rules.PostgresRecoversCheck, withPostgres, "at the end, every Patroni reaches etcd, there is a " +
				"primary, and all replicas stream"},
			{rules.NoRestartCheck, withPostgres, "no instance is stopped or restarted. A scenario " +
				"asks for this check in `expect.checks`"},
			{rules.SamePrimaryCheck, withPostgres, "the primary and its timeline never change. Only etcdrill's " +
				"own end-to-end tests have this check"},
		},
	}, {
		at: Recovered, applies: s.SwitchesOver, check: (*Evidence).checkVIPFollows,
		checks: []description{
			{rules.VIPFollowsCheck, withPostgres, "the virtual IP moves to the new primary in the switchover that " +
				"`expect.checks` asks for. If Patroni was paused before the command, it is " +
				"still paused"},
		},
	}, {
		at: Recovered | CommandsEnded, applies: len(s.Workload) > 0, record: (*Evidence).checkWorkload,
		names: func() []string { return s.Workload },
		checks: []description{
			{WorkloadCheck, withWorkload, "every instance becomes ready, and none fails"},
			{OneLeaderCheck, withWorkload, "two instances never act as the leader at the same time"},
			{LeaderReturnsCheck, withWorkload, "an instance acts as the leader after the faults"},
			{SeesLatestCheck, withWorkload, "every instance prints the latest value of the key within the limit"},
		},
	}, {
		at: Recovered, applies: true, needsMembers: true, record: (*Evidence).runStandingInspections,
		checks: []description{
			{bootCheck, inScenarios, "every voter's unit is enabled, so that it starts at boot"},
			{"same-quota", ofProcedures, "all members have the same backend quota"},
			{"no-drop-in", ofProcedures, "the temporary drop-in file for joining a cluster is gone"},
			{"data-kept", ofProcedures, "the data of a former member is still on its host"},
		},
	}, {
		at: Recovered, applies: len(s.Inspections) > 0, isGoal: true, names: s.inspectionNames,
		record: (*Evidence).runInspections,
		checks: []description{
			{string(AllMembers), inScenarios, "the members are those of `expect.members`"},
			{string(OnlyVoters), inScenarios, "the voters are those of `expect.voters`"},
			{"asks-for-users", inSingleScenarios, "authentication is enabled"},
			{"asks-nobody", inSingleScenarios, "authentication is disabled"},
			{"former-data-kept", inSingleScenarios, "the data that a procedure has replaced is set aside"},
			{"fresh-token", inSingleScenarios, "a new cluster does not reuse the `initial-cluster-token` of " +
				"the former one"},
			{"keeps-N", inSingleScenarios, "every member has the first N of the keys that the scenario wrote, " +
				"with their values, and no others"},
			{"like-siblings", inSingleScenarios, "every member is installed in the same way as the others " +
				"of its layout"},
			{"loss-as-told", inSingleScenarios, "a restore loses exactly the revisions that it has " +
				"announced as lost"},
			{"no-alarm", inSingleScenarios, "no member has an alarm"},
			{"remedy-works", inSingleScenarios, "the advice of `status` leads to a healthy cluster"},
			{"runs-VERSION", inSingleScenarios, "every member runs that version of etcd"},
			{"stale-clients-served", inSingleScenarios, "clients that know only the original endpoints are " +
				"still served"},
			{"stale-clients-left-behind", inSingleScenarios, "clients that know only the original endpoints " +
				"fail, as expected after all those members have left"},
			{"stays-apart", inSingleScenarios, "a former member that returns neither rejoins nor disturbs " +
				"the cluster"},
		},
	}, {
		at: LoadStopped, applies: true, record: (*Evidence).checkLoad,
		checks: []description{
			{"no-acked-write-lost", everyRun, "every acknowledged write is on every voter, or a later write " +
				"has replaced it"},
			{"linearizable", everyRun, "every read and write of the clients is consistent with the order of " +
				"etcd's revisions"},
			{"second-opinion", everyRun, "a second checker also finds samples of the clients' history " +
				"linearizable. It does not rely on etcd's revisions"},
			{"watches", everyRun, "watchers receive every event once and in order, except for compacted " +
				"revisions"},
			{"leases", everyRun, "no key disappears before its lease expires, and none outlives a revoked " +
				"lease"},
			{"hashes-agree", everyRun, "all members have the same key space"},
			{"membership-agrees", everyRun, "all members list the expected members, and each is a started " +
				"voter. A script may leave a learner if `expect.members` counts it, and may [change peer " +
				"URLs](#what-changed)"},
		},
	}, {
		at: LoadStopped, applies: true, record: (*Evidence).CheckInventory,
		checks: []description{
			{InventoryCheck, ofProcedures, "the inventory lists the members"},
		},
	}, {
		at: JournalsRead, applies: true, record: (*Evidence).checkQuorum,
		checks: []description{
			{result.QuorumCheck, everyRun, "the command does not [cost the cluster its quorum](#lost-quorum)"},
		},
	}, {
		at: JournalsRead, applies: true, record: (*Evidence).checkJournals,
		checks: []description{
			{"votes-kept", ofProcedures, "the cluster could always have survived the failure of one more " +
				"voter, unless you waived that"},
			{"one-change-at-a-time", ofProcedures, "no membership change begins while another is pending"},
			{"safeguards", ofProcedures, "no data is moved or deleted while its host may still be a member. " +
				"The journal has a step for every changed file"},
			{"refusals-harmless", ofProcedures, "a run that refuses changes nothing, and gives a reason"},
			{"resumed", ofProcedures, "the rerun of a killed run reaches the goal, and repeats no finished " +
				"step"},
			{"journal-truthful", ofProcedures, "every action is in the journal before it is made. The " +
				"changes in the journals add up to the final member list"},
			{"available", everyRun, "without a fault, reads and writes pause for at most 10 s; writes " +
				"resume within 30 s after a fault. `max-write-gap` replaces the 10 s"},
		},
	}, {
		at: Measured, applies: s.MaxWriteGap > 0, check: (*Evidence).checkWriteGap,
		checks: []description{
			{WriteGapCheck, inScenarios, "writes never pause for longer than `expect.max-write-gap`"},
		},
	}, {
		// The rows after this one see the settings that take effect at the next restart.
		at: Measured, applies: s.Restarts, needsMembers: true, check: (*Evidence).checkRestarts,
		checks: []description{
			{result.RestartCheck, inScenarios, "after a script or a shell command, every voter [starts " +
				"again](#restart) with the files that are on its host"},
		},
	}, {
		at: Measured, applies: s.Restarts, needsMembers: true, check: (*Evidence).checkClientURLs,
		checks: []description{
			{ClientURLCheck, inScenarios, "after that restart, every voter still advertises a client URL " +
				"that other hosts can use, and has a valid certificate for it"},
		},
	}, {
		at: Measured, applies: s.Restarts, needsMembers: true, check: (*Evidence).checkClients,
		checks: []description{
			{result.ClientsCheck, inScenarios, "after that restart, [the site's " +
				"clients](#forgotten-clients) get in with the scheme, the CA, the certificate and the login " +
				"in their files"},
		},
	}, {
		at: Measured, applies: true, needsMembers: true, check: (*Evidence).checkWrites,
		checks: []description{
			{result.WritesCheck, inScenarios, "the cluster accepts a write at the end, after the " +
				"[restart](#restart), and a write to each member raises no alarm. After a script, the " +
				"clients write again within 10 s"},
		},
	}, {
		at: Measured, applies: s.IsScenario, needsMembers: true, record: (*Evidence).checkGateway,
		checks: []description{
			{result.LeaseCheck, inScenarios, "a client that holds a key with a [long-lived " +
				"lease](#the-http-gateway-and-a-long-lived-lease), as Patroni does, still has it at the end"},
			{result.GatewayCheck, inScenarios, "etcd's [HTTP " +
				"gateway](#the-http-gateway-and-a-long-lived-lease), which Patroni needs, works on every " +
				"member that serves gRPC"},
		},
	}, {
		at: Measured, applies: s.IsScript, needsMembers: true, isGoal: true, check: (*Evidence).checkMargins,
		checks: []description{
			{marginsCheck, inScenarios, "after a script, `status` can be asked. What it [newly reports](#margins) " +
				"is a warning"},
		},
	}, {
		at: Rehearsed, applies: s.TriesClients, needsMembers: true, check: (*Evidence).checkServices,
		names: func() []string { return []string{result.ClientsCheck} },
	}}
}

// The names of checks that are neither checkers nor inspections.
const (
	RecoversCheck  = result.RecoversCheck
	WriteGapCheck  = result.WriteGapCheck
	ClientURLCheck = result.ClientURLCheck
	InventoryCheck = "inventory-agrees"
)

const bootCheck = "starts-at-boot"

// The checks of the user's own client.
const (
	WorkloadCheck      = "workload"
	OneLeaderCheck     = "one-leader"
	LeaderReturnsCheck = "leader-returns"
	SeesLatestCheck    = "sees-latest"
)

// A description is a check's line in the manual.
type description struct {
	name     string
	section  section
	passesIf string
}

// A section of the manual has the checks that apply to the same runs.
type section string

const (
	everyRun          section = "Every run"
	inScenarios       section = "Scenarios"
	afterDisaster     section = "Scripts that [begin with a disaster](scripts.md#testing-a-recovery)"
	withPostgres      section = "Runs with [PostgreSQL](scenarios.md#postgresql)"
	withWorkload      section = "Runs with [your own service](services.md)"
	ofProcedures      section = "Procedures of etcdrill, but not scripts"
	inSingleScenarios section = "Scenarios that [ask for them](scenarios.md#more-checks)"
)

// CheckList describes the built-in checks, as tables in Markdown.
func CheckList() string {
	lines := map[section]string{}
	for _, row := range checkTable(Scope{}) {
		for _, c := range row.checks {
			lines[c.section] += fmt.Sprintf("| `%s` | %s |\n", c.name, c.passesIf)
		}
	}
	var b strings.Builder
	for _, s := range []section{everyRun, inScenarios, afterDisaster, withPostgres, withWorkload, ofProcedures, inSingleScenarios} {
		fmt.Fprintf(&b, "\n### %s\n\n| check | passes if |\n|---|---|\n%s", s, lines[s])
	}
	return b.String()
}
