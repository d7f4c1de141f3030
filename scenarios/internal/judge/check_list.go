package judge

import (
	"fmt"
	"strings"

	"github.com/etcdrill/etcdrill/scenarios/internal/result"
)

// A checkGroup is checks that apply to the same runs. Each has its name and what it demands.
type checkGroup struct {
	title  string
	checks [][2]string
}

func checkGroups() []checkGroup {
	return []checkGroup{
		{"Every run", [][2]string{
			{result.QuorumCheck, "the command does not [cost the cluster its quorum](#lost-quorum)"},
			{"no-acked-write-lost", "every acknowledged write is on every voter, or a later write has replaced it"},
			{"linearizable", "every read and write of the clients is consistent with the order of etcd's revisions"},
			{"second-opinion", "a second checker also finds samples of the clients' history linearizable. It does not rely on etcd's revisions"},
			{"watches", "watchers receive every event once and in order, except for compacted revisions"},
			{"leases", "no key disappears before its lease expires, and none outlives a revoked lease"},
			{"hashes-agree", "all members have the same key space"},
			{"membership-agrees", "all members list the expected members, and each is a started voter. A script may leave a learner if `expect.members` counts it, and may [change peer URLs](#what-changed)"},
			{"available", "without a fault, reads and writes pause for at most 10 s; writes resume within 30 s after a fault. `max-write-gap` replaces the 10 s"},
		}},
		{"Scenarios", [][2]string{
			{RecoversCheck, "within 60 s after the last fault, every voter answers and all agree on a leader"},
			{result.WritesCheck, "the cluster accepts a write at the end, after the [restart](#restart), and a write to each member raises no alarm. " +
				"After a script, the clients write again within 10 s"},
			{"starts-at-boot", "every voter's unit is enabled, so that it starts at boot"},
			{result.RestartCheck, "after a script or a shell command, every voter [starts again](#restart) with the files that are on its host"},
			{ClientURLCheck, "after that restart, every voter still advertises a client URL that other hosts can use, and has a valid certificate for it"},
			{result.ClientsCheck, "after that restart, [the site's clients](#forgotten-clients) get in with the scheme, the CA, the certificate and the login in their files"},
			{result.OneClusterCheck, "after a script, no host serves a second cluster. After a disaster, " +
				"there are as many voters as before, unless `expect.voters` or `expect.members` is set"},
			{result.LeaseCheck, "a client that holds a key with a [long-lived lease](#the-http-gateway-and-a-long-lived-lease), as Patroni does, still has it at the end"},
			{result.GatewayCheck, "etcd's [HTTP gateway](#the-http-gateway-and-a-long-lived-lease), which Patroni needs, works on every member that serves gRPC"},
			{string(AllMembers), "the members are those of `expect.members`"},
			{string(OnlyVoters), "the voters are those of `expect.voters`"},
			{WriteGapCheck, "writes never pause for longer than `expect.max-write-gap`"},
		}},
		{"Scripts that [begin with a disaster](runbooks.md#testing-a-recovery)", [][2]string{
			{result.BackupCheck, "the cluster has every key of the copy that was restored, and no member that survived had later writes"},
		}},
		{"Runs with [PostgreSQL](scenarios.md#postgresql)", [][2]string{
			{"no-acked-row-lost", "every committed row is on every instance at the end"},
			{"one-primary", "two instances are never the primary at once (split brain)"},
			{FailoversCheck, "another instance becomes the primary as often as `expect.failovers` says; by default, never"},
			{DemotionsCheck, "the primary is demoted or restarted without a failover as often as `expect.demotions` says; by default, never"},
			{SQLGapCheck, "SQL writes never pause for longer than `expect.max-sql-gap`"},
			{"one-vip-holder", "the virtual IP is never on two hosts"},
			{"vip-on-primary", "the virtual IP is on the primary at the end"},
			{VIPFollowsCheck, "the virtual IP moves to the new primary in the switchover " +
				"that ends each scenario of the suite `postgres`. " +
				"If Patroni was paused before the command, it is still paused"},
			{PostgresRecoversCheck, "at the end, every Patroni reaches etcd, there is a primary, and all replicas stream"},
			{noRestartCheck, "no instance is stopped or restarted. Only the built-in scenarios `layout-*-patroni` have this check"},
			{SamePrimaryCheck, "the primary and its timeline never change. Only etcdrill's own end-to-end tests have this check"},
		}},
		{"Procedures of etcdrill, but not scripts", [][2]string{
			{"votes-kept", "the cluster could always have survived the failure of one more voter, unless you waived that"},
			{"one-change-at-a-time", "no membership change begins while another is pending"},
			{"safeguards", "no data is moved or deleted while its host may still be a member. The journal has a step for every changed file"},
			{"refusals-harmless", "a run that refuses changes nothing, and gives a reason"},
			{"resumed", "the rerun of a killed run reaches the goal, and repeats no finished step"},
			{"journal-truthful", "every action is in the journal before it is made. The changes in the journals add up to the final member list"},
			{InventoryCheck, "the inventory lists the members"},
			{"data-kept", "the data of a former member is still on its host"},
			{"same-quota", "all members have the same backend quota"},
			{"no-drop-in", "the temporary drop-in file for joining a cluster is gone"},
		}},
		{"Single built-in scenarios", [][2]string{
			{"asks-for-users", "authentication is enabled"},
			{"asks-nobody", "authentication is disabled"},
			{"former-data-kept", "the data that a procedure has replaced is set aside"},
			{"fresh-token", "a new cluster does not reuse the `initial-cluster-token` of the former one"},
			{"keeps-N", "every member has exactly N of the keys that the scenario wrote"},
			{"like-siblings", "every member is installed in the same way as the others of its layout"},
			{"loss-as-told", "a restore loses exactly the revisions that it has announced as lost"},
			{"no-alarm", "no member has an alarm"},
			{"remedy-works", "the advice of `status` leads to a healthy cluster"},
			{"runs-VERSION", "every member runs that version of etcd"},
			{"stale-clients-served", "clients that know only the original endpoints are still served"},
			{"stale-clients-left-behind", "clients that know only the original endpoints fail, as expected after all those members have left"},
			{"stays-apart", "a former member that returns neither rejoins nor disturbs the cluster"},
		}},
	}
}

// CheckList describes the built-in checks, as tables in Markdown.
func CheckList() string {
	var b strings.Builder
	for _, g := range checkGroups() {
		fmt.Fprintf(&b, "\n### %s\n\n| check | passes if |\n|---|---|\n", g.title)
		for _, c := range g.checks {
			fmt.Fprintf(&b, "| `%s` | %s |\n", c[0], c[1])
		}
	}
	return b.String()
}

// The names of checks that are neither checkers nor inspections.
const (
	RecoversCheck  = result.RecoversCheck
	WriteGapCheck  = result.WriteGapCheck
	ClientURLCheck = result.ClientURLCheck
	InventoryCheck = "inventory-agrees"
)

// WorkloadCheck fails if the user's own client does.
const WorkloadCheck = "workload"
