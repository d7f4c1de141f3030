package suite

import (
	"slices"

	"github.com/etcdrill/etcdrill/lab/container/postgres"
	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge/rules"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

const checkHealth = "status -check"

// layoutScenarios runs procedures on clusters that other tools installed.
func layoutScenarios() (all []scenario.Scenario) {
	inPR := []string{"layout-kubespray-add", "layout-debian-restore"}
	for _, l := range layout.All() {
		for _, sc := range proceduresOn(l) {
			sc.Name = "layout-" + l.Name + "-" + sc.Name
			sc.Start.Layout = l.Name
			sc.Tier = scenario.Nightly
			if slices.Contains(inPR, sc.Name) {
				sc.Tier = scenario.PR
			}
			sc.Suites = []string{"layouts"}
			if sc.Start.Postgres != nil {
				sc.Suites = []string{"postgres"}
			}
			sc.Description = "The cluster has the layout " + l.Name + ". " + sc.Description
			all = append(all, withChecks(sc, "like-siblings"))
		}
	}
	return all
}

func proceduresOn(l layout.Layout) []scenario.Scenario {
	healthy := scenario.Ending{Then: []string{checkHealth}}
	all := []scenario.Scenario{
		described(
			scenario.Scenario{Name: "status", Procedure: checkHealth, Quiet: true},
			"status must find it healthy. If it expected Pigsty's paths, it would report faults that are not there.",
		),
		described(
			scenario.Scenario{Name: "add", Start: scenario.Start{Spares: 1}, Procedure: addSpare, Ending: healthy},
			"A new member must be installed like the others, or the installer's next run would break it.",
		),
		described(
			scenario.Scenario{Name: "remove", Procedure: removeThird, Ending: healthy},
			"A removal must find the member's unit and data there, or etcd would start again on that host.",
		),
		described(
			scenario.Scenario{Name: "restart", Procedure: "restart", Ending: healthy},
			"A rolling restart must use the members' own units, or it would restart nothing.",
		),
	}
	if l.TLS() {
		all = append(all, described(
			scenario.Scenario{Name: "rotate", Procedure: "rotateCerts", Ending: healthy},
			"New certificates must go where etcd reads them, or the members would keep the old ones.",
		))
	}
	all = append(all, restoreOnLayout())
	if l.HasDatabase() {
		all = append(all, changesUnderPatroni(l))
	}
	return all
}

func restoreOnLayout() scenario.Scenario {
	sc := scenario.Scenario{
		Name:      "restore",
		Quiet:     true,
		Procedure: "snapshot DIR/s.db",
		Strikes: []scenario.Strike{
			scenario.NamedFault{Kind: "write", Value: "10"}.Strike(),
			scenario.NamedFault{Kind: "crash", Target: fault.Voters}.Lasting(moment.Afterwards()),
		},
		Ending: scenario.Ending{Then: []string{restoreSnapshot, checkHealth}},
	}
	sc = withChecks(sc, "keeps=10", "former-data-kept")
	return described(sc, "All members crash after a snapshot. The restore must keep their paths and their old data, "+
		"or their units would start without the restored keys.")
}

// changesUnderPatroni has only the SQL load, because the other scenarios of the layout have etcd's.
func changesUnderPatroni(l layout.Layout) scenario.Scenario {
	sc := scenario.Scenario{
		Name:      "patroni",
		Start:     scenario.Start{Spares: 1, Postgres: &postgres.Settings{TTL: 22, LoopWait: 2, RetryTimeout: 10}},
		Quiet:     true,
		Procedure: addSpare,
		Ending:    scenario.Ending{Then: []string{"restart", "removeMember " + firstHost, checkHealth}},
	}
	sc = withChecks(sc, rules.NoRestartCheck)
	if l.HasVIP() {
		sc = withChecks(sc, rules.VIPFollowsCheck)
	}
	return described(sc, "Patroni runs on the members' hosts. A member is added, all restart, and the one on the primary's "+
		"host is removed. Failsafe mode is off, so a gap in Patroni's access to etcd would restart the primary.")
}
