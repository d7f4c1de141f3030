package suite

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/sop/config"
)

// sweepSetups returns the kill sweeps. A procedure without a prepared one gets that of its record.
func sweepSetups() []sweepSetup {
	all := preparedSweeps()
	for _, p := range scenario.Procedures() {
		runsIt := func(s sweepSetup) bool { return strings.Fields(s.base.Procedure)[0] == p.Name }
		if !p.NeedsPatroni && !slices.ContainsFunc(all, runsIt) {
			name := strings.ToLower(wordBreak.ReplaceAllString(p.Name, "-$1"))
			all = append(all, sweepSetup{name: name, base: Scenario{Procedure: strings.TrimSpace(p.Name + " " + p.Arguments)}})
		}
	}
	return all
}

// wordBreak matches where the next word of a target's name begins.
var wordBreak = regexp.MustCompile(`:|([A-Z])`)

// preparedSweeps returns the sweeps that need more than a healthy cluster, or run in more ways.
func preparedSweeps() []sweepSetup {
	// A sweep compares final states, so the same member must be the leader in every run.
	leads := func(host fault.Role) []Strike { return []Strike{from(fault.Lead(host))} }
	migration := Scenario{Start: threeSpares(), Procedure: migrateToSpares, Strikes: leads(firstHost)}
	staleEnv := []Strike{from(fault.Edit(secondHost, config.EnvPath, "https://"+thirdHost+":2379", "https://10.10.10.99:2379"))}
	crashed := lasts(At{}, fault.Crash(thirdHost))
	return []sweepSetup{
		{name: "create", sampled: true, base: Scenario{Start: Start{Blank: true}, Procedure: "createCluster", Quiet: true}},
		{name: "destroy", sampled: true, base: Scenario{Procedure: "destroyCluster -confirm=CLUSTERID", Quiet: true}},
		{name: "purge", base: Scenario{Procedure: "purgeCluster -confirm=CLUSTERID", Quiet: true}},
		{name: "purge-host", base: Scenario{
			Start: Start{Spares: 1, Before: []string{addSpare, removeSpare}}, Procedure: "purgeHost " + spareHost + " -confirm=CONSENT"}},
		{name: "add", sampled: true, elsewhere: true, base: Scenario{Start: oneSpare(), Procedure: addSpare}},
		{name: "remove-leader", sampled: true, elsewhere: true, base: Scenario{Procedure: removeThird, Strikes: leads(thirdHost)}},
		{name: "replace", sampled: true, base: Scenario{Start: oneSpare(), Procedure: replaceThird, Strikes: leads(thirdHost)}},
		{name: "migrate", unseat: true, elsewhere: true, base: migration},
		{name: "restart", sampled: true, base: Scenario{Procedure: "restart"}},
		{name: "reload", sampled: true, base: Scenario{Procedure: "reloadConfig -restart=true", Strikes: staleEnv}},
		{name: "client-env", base: Scenario{Procedure: "clientEnv -install", Strikes: staleEnv}},
		{name: "upgrade", sampled: true, base: Scenario{Start: Start{Etcd: "3.6.18"}, Procedure: "upgrade 3.7.5", Inspections: []Inspection{judge.AllRunVersion("3.7.5")}}},
		{name: "downgrade", base: Scenario{Start: Start{Etcd: "3.7.5"}, Procedure: "upgrade 3.6.18 -downgrade", Inspections: []Inspection{judge.AllRunVersion("3.6.18")}}},
		{name: "defragment", sampled: true, base: Scenario{Start: Start{Waste: 8}, Procedure: "defrag -least=1MiB"}},
		// A temporarily small quota leaves an alarm whose cause is gone.
		{name: "disarm", base: Scenario{Procedure: "alarm:disarm", Quiet: true, Strikes: []Strike{
			lasts(At{}, fault.Crash(thirdHost)), lasts(At{}, fault.SmallQuota(thirdHost, 1<<10)), from(fault.Write(1)), from(fault.AwaitAlarm()),
			lasts(At{}, fault.SmallQuota(thirdHost, 8<<30)), from(fault.AwaitAlarm()),
		}}},
		{name: "rotate", base: Scenario{Procedure: "rotateCerts"}},
		{name: "rotate-ca-trust", base: Scenario{Procedure: trustCA}},
		{name: "rotate-ca-sign", base: Scenario{Start: Start{Before: []string{trustCA}}, Procedure: signCA}},
		{name: "rotate-ca-retire", base: Scenario{Start: Start{Before: []string{trustCA, signCA}}, Procedure: retireCA}},
		{name: "rotate-ca-abandon", base: Scenario{Start: Start{Before: []string{trustCA}}, Procedure: "rotateCerts -ca=abandon"}},
		{name: "enable-auth", sampled: true,
			base: Scenario{Start: Start{Users: true}, Procedure: "enableAuth", Inspections: []Inspection{judge.AuthEnabled()}}},
		{name: "restore", base: Scenario{Quiet: true, Start: Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}},
			Strikes: []Strike{lasts(At{}, fault.Crash(fault.Voters))}, Procedure: "restore DIR/s.db -confirm=CONSENT"}},
		{name: "start", base: Scenario{Strikes: []Strike{crashed}, Procedure: "startMember " + thirdHost}},
		{name: "stop", base: Scenario{Procedure: "stopMember " + thirdHost,
			Strikes: []Strike{from(fault.Lead(thirdHost)), lasts(afterwards(), startsAtEnd(thirdHost))}}},
		{name: "stop-cluster", base: Scenario{Quiet: true, Procedure: stopCluster}},
		{name: "start-cluster", base: Scenario{Quiet: true, Start: Start{Before: []string{stopCluster}}, Procedure: "startCluster"}},
		{name: "repair", base: Scenario{Procedure: "repairMember " + thirdHost,
			Strikes: []Strike{crashed, from(fault.Edit(thirdHost, config.ConfPath, thirdHost+":2379", thirdHost+":2479"))}}},
		{name: "forget", base: Scenario{Quiet: true, Procedure: "forgetHost " + secondHost + "," + thirdHost,
			Strikes: []Strike{lasts(At{}, fault.PowerOff(secondHost)), lasts(At{}, fault.PowerOff(thirdHost))}}},
	}
}

// A sweepSetup describes the kill sweeps of one way to run a procedure. It always
// gives the scenario sweep-NAME in tier nightly, which tries every point.
type sweepSetup struct {
	name      string
	base      Scenario // the run without a kill
	sampled   bool     // also sample-NAME in tier pr, which tries one point
	elsewhere bool     // also sweep-NAME-elsewhere; see Sweep.Elsewhere
	unseat    bool     // see Sweep.Unseat
}

// sweepScenarios returns the scenarios of the kill sweeps.
func sweepScenarios() []Scenario {
	var all []Scenario
	for _, setup := range sweepSetups() {
		add := func(name string, tier Tier, sweep Sweep) {
			s := setup.base
			s.Name, s.Suites, s.Tier, s.Sweep = name, []string{"operator"}, tier, &sweep
			all = append(all, s)
		}
		if setup.sampled {
			add("sample-"+setup.name, PR, Sweep{Points: 1})
		}
		add("sweep-"+setup.name, Nightly, Sweep{Unseat: setup.unseat})
		if setup.elsewhere {
			add("sweep-"+setup.name+"-elsewhere", Nightly, Sweep{Elsewhere: true})
		}
	}
	return all
}
