package suite

import (
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/sop"
)

// safeguardScenarios returns the scenarios that check that protected clusters and hosts are not
// changed.
func safeguardScenarios() []Scenario {
	suite := []string{"safeguard"}
	guarded := Start{Vars: "etcd_clean: false\netcd_safeguard: true"}
	return []Scenario{
		{Name: "destroy-safeguarded", Suites: suite, Tier: Smoke, Start: guarded,
			Procedure: "destroyCluster -confirm=CLUSTERID", Ending: refuses("etcd_safeguard")},
		{Name: "destroy-not-clean", Suites: suite, Tier: PR, Start: Start{Vars: "etcd_clean: false"},
			Procedure: "destroyCluster -confirm=CLUSTERID", Ending: refuses("etcd_clean")},
		{Name: "destroy-wrong-consent", Suites: suite, Tier: Nightly,
			Procedure: "destroyCluster -confirm=abad1dea", Ending: refuses("consent")},
		{Name: "destroy-by-name", Suites: suite, Tier: PR,
			Procedure: "destroyCluster -confirm=etcd", Ending: refuses("consent")},
		{Name: "destroy-host-off", Suites: suite, Tier: PR,
			Strikes: []Strike{from(fault.PowerOff(thirdHost))}, Procedure: "destroyCluster -confirm=CLUSTERID", Ending: refuses("unreachable")},
		{Name: "add-to-other-cluster", Suites: suite, Tier: PR,
			Strikes:   []Strike{lasts(At{}, fault.RememberOther("etcd"))},
			Procedure: "addMember " + spareHost, Start: oneSpare(), Ending: refuses("remembered-cluster")},
		// purgeCluster needs only -confirm, regardless of the inventory's settings.
		{Name: "purge", Suites: suite, Tier: Nightly, Quiet: true, Start: guarded, Procedure: "purgeCluster -confirm=CLUSTERID", Ending: followedBy(completes(), "createCluster")},
		{Name: "purge-wrong-consent", Suites: suite, Tier: Nightly, Procedure: "purgeCluster -confirm=abad1dea", Ending: refuses("consent")},
		{Name: "purge-a-member", Suites: suite, Tier: Nightly, Procedure: "purgeHost " + thirdHost + " -confirm=CLUSTERID", Ending: refuses("no-member")},
		{Name: "purge-a-host-wrong-consent", Suites: suite, Tier: Nightly, Start: Start{Before: []string{removeThird}},
			Procedure: "purgeHost " + thirdHost + " -confirm=abad1dea", Ending: followedBy(refuses("consent"), "purgeHost "+thirdHost+" -confirm=CONSENT")},
		{Name: "destroy-other-cluster", Suites: suite, Tier: Nightly,
			Strikes: []Strike{lasts(At{}, fault.RememberOther("etcd"))}, Procedure: "destroyCluster -confirm=abad1dea", Ending: refuses("remembered-cluster")},
		{Name: "create-over-crashed", Suites: suite, Tier: Smoke, Start: guarded,
			Strikes: []Strike{from(fault.Crash(fault.Follower))}, Procedure: "createCluster", Ending: refuses("etcd_safeguard")},
		{Name: "create-over-all-crashed", Suites: suite, Tier: PR, Start: guarded,
			Strikes: []Strike{from(fault.Crash(fault.Voters))}, Procedure: "createCluster", Ending: refuses("etcd_safeguard")},
		{Name: "create-clean-over-safeguarded", Suites: suite, Tier: Nightly, Start: guarded,
			Procedure: "createCluster -clean=true", Ending: refuses("etcd_safeguard")},
		{Name: "create-without-ca", Suites: suite, Tier: PR,
			Strikes: []Strike{from(fault.LoseCA())}, Procedure: "createCluster -clean=true -confirm=CLUSTERID", Ending: refuses("ca")},
		{Name: "rebuild-with-a-log-elsewhere", Suites: suite, Tier: Nightly, Quiet: true, Start: Start{Vars: "etcd_wal_dir: /wal/etcd"},
			Procedure: "createCluster -clean=true -confirm=CLUSTERID", Ending: completes()},
		{Name: "add-on-foreign-cluster", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes: []Strike{from(fault.Foreign(fault.Subject))}, Procedure: addSpare, Ending: refuses("blank-host")},
		{Name: "add-stale-inventory", Suites: suite, Tier: PR, Start: oneSpare(),
			Strikes:   []Strike{from(fault.EditInventory("        "+thirdHost+": {etcd_seq: 3}\n", ""))},
			Procedure: addSpare, Ending: refuses("inventory-agrees")},
		{Name: "old-member-after-rebuild", Suites: append([]string{"removal"}, suite...), Tier: Nightly, Quiet: true,
			Strikes:   []Strike{lasts(At{}, fault.PowerOff(thirdHost))},
			Procedure: "createCluster -clean=true -waive=unreachable -reason=scenario -confirm=CONSENT",
			Ending:    followedBy(completes(), "removeMember "+thirdHost), Inspections: []Inspection{judge.StaysApart(thirdHost, true)}},
		{Name: "old-member-visits-rebuilt", Suites: append([]string{"removal"}, suite...), Tier: PR, Quiet: true,
			Strikes:   []Strike{lasts(At{}, fault.PowerOff(thirdHost)), at(afterwards(), fault.Visit(thirdHost, returnTime))},
			Procedure: "createCluster -clean=true -waive=unreachable -reason=scenario -confirm=CONSENT",
			Ending:    followedBy(completes(), "removeMember "+thirdHost), Inspections: []Inspection{judge.FreshToken(thirdHost)}},
		{Name: "old-member-after-destroy-and-create", Suites: append([]string{"removal"}, suite...), Tier: Nightly, Quiet: true,
			Strikes:     []Strike{lasts(At{}, fault.PowerOff(thirdHost))},
			Procedure:   "destroyCluster -waive=unreachable -reason=scenario -confirm=CONSENT",
			Ending:      followedBy(completes(), "createCluster -waive=unreachable -reason=scenario -confirm=CONSENT", "removeMember "+thirdHost),
			Inspections: []Inspection{judge.FreshToken(thirdHost), judge.StaysApart(thirdHost, true)}},
		{Name: "destroy-killed-then-created", Suites: append([]string{"operator"}, suite...), Tier: PR, Quiet: true,
			Strikes:   []Strike{at(before(sop.StepSetAsideData), fault.KillOperator())},
			Procedure: "destroyCluster -confirm=CLUSTERID", Ending: followedBy(resumes(), sameAgain, "createCluster")},
	}
}
