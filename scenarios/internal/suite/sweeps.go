package suite

import (
	"regexp"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/moment"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/config"
)

// sweepSetups returns the kill sweeps. A procedure without a prepared one gets that of its record.
func sweepSetups() []sweepSetup {
	all := preparedSweeps()
	for _, p := range scenario.Procedures() {
		runsIt := func(s sweepSetup) bool { return strings.Fields(s.base.Procedure)[0] == p.Name }
		if !p.NeedsPatroni && !slices.ContainsFunc(all, runsIt) {
			name := strings.ToLower(wordBreak.ReplaceAllString(p.Name, "-$1"))
			all = append(all, sweepSetup{name: name, base: scenario.Scenario{Procedure: strings.TrimSpace(p.Name + " " + p.Arguments)}})
		}
	}
	return all
}

// wordBreak matches where the next word of a target's name begins.
var wordBreak = regexp.MustCompile(`:|([A-Z])`)

// preparedSweeps returns the sweeps that need more than a healthy cluster, or run in more ways.
func preparedSweeps() []sweepSetup {
	return slices.Concat(lifecycleSweeps(), membershipSweeps(), maintenanceSweeps(), securitySweeps(), recoverySweeps())
}

func lifecycleSweeps() []sweepSetup {
	const stopCluster = "stopCluster -confirm=CLUSTERID"
	return []sweepSetup{
		{name: "create", sampled: true, base: scenario.Scenario{Start: scenario.Start{Blank: true}, Procedure: "createCluster", Quiet: true}},
		{name: "destroy", sampled: true, base: scenario.Scenario{Procedure: "destroyCluster -confirm=CLUSTERID", Quiet: true}},
		{name: "purge", base: scenario.Scenario{Procedure: "purgeCluster -confirm=CLUSTERID", Quiet: true}},
		{name: "purge-host", base: scenario.Scenario{
			Start:     scenario.Start{Spares: 1, Before: []string{addSpare, "removeMember " + spareHost}},
			Procedure: "purgeHost " + spareHost + " -confirm=CONSENT",
		}},
		{name: "stop-cluster", base: scenario.Scenario{Procedure: stopCluster, Quiet: true}},
		{name: "start-cluster", base: scenario.Scenario{
			Start:     scenario.Start{Before: []string{stopCluster}},
			Procedure: "startCluster",
			Quiet:     true,
		}},
	}
}

// membershipSweeps choose the leader. A sweep compares final states, so the same member must lead in every run.
func membershipSweeps() []sweepSetup {
	return []sweepSetup{
		{name: "add", sampled: true, elsewhere: true, base: scenario.Scenario{Start: scenario.Start{Spares: 1}, Procedure: addSpare}},
		{name: "remove-leader", sampled: true, elsewhere: true, base: scenario.Scenario{
			Strikes:   []scenario.Strike{scenario.NamedFault{Kind: "lead", Target: thirdHost}.Strike()},
			Procedure: removeThird,
		}},
		{name: "replace", sampled: true, base: scenario.Scenario{
			Start:     scenario.Start{Spares: 1},
			Strikes:   []scenario.Strike{scenario.NamedFault{Kind: "lead", Target: thirdHost}.Strike()},
			Procedure: "replaceMember " + thirdHost + " " + spareHost,
		}},
		{name: "migrate", unseat: true, elsewhere: true, base: scenario.Scenario{
			Start:     scenario.Start{Spares: 3},
			Strikes:   []scenario.Strike{scenario.NamedFault{Kind: "lead", Target: firstHost}.Strike()},
			Procedure: "migrate 10.10.10.13,10.10.10.14,10.10.10.15",
		}},
	}
}

func maintenanceSweeps() []sweepSetup {
	staleEndpoint := []scenario.Strike{
		editOn(secondHost, config.EnvPath, "https://"+thirdHost+":2379", "https://10.10.10.99:2379").Strike(),
	}
	upgrade := scenario.Scenario{Start: scenario.Start{Etcd: "3.6.18"}, Procedure: "upgrade 3.7.5"}
	downgrade := scenario.Scenario{Start: scenario.Start{Etcd: "3.7.5"}, Procedure: "upgrade 3.6.18 -downgrade"}
	alarmWithoutCause := []scenario.Strike{ // the quota is small only for a while
		scenario.NamedFault{Kind: "crash", Target: thirdHost}.Lasting(moment.At{}),
		scenario.NamedFault{Kind: "quota", Value: "1KiB", Target: thirdHost}.Lasting(moment.At{}),
		scenario.NamedFault{Kind: "write", Value: "1"}.Strike(),
		scenario.NamedFault{Kind: "await-alarm"}.Strike(),
		scenario.NamedFault{Kind: "quota", Value: "8GiB", Target: thirdHost}.Lasting(moment.At{}),
		scenario.NamedFault{Kind: "await-alarm"}.Strike(),
	}
	return []sweepSetup{
		{name: "restart", sampled: true, base: scenario.Scenario{Procedure: "restart"}},
		{name: "reload", sampled: true, base: scenario.Scenario{Strikes: staleEndpoint, Procedure: "reloadConfig -restart=true"}},
		{name: "apply", base: scenario.Scenario{
			Postgres:  scenario.PostgresSteps{Var: "etcd_election_timeout: 1500"},
			Procedure: "apply " + scenario.ReviewedFlag,
		}},
		{name: "client-env", base: scenario.Scenario{Strikes: staleEndpoint, Procedure: "clientEnv -install"}},
		{name: "upgrade", sampled: true, base: withChecks(upgrade, "runs=3.7.5")},
		{name: "downgrade", base: withChecks(downgrade, "runs=3.6.18")},
		{name: "defragment", sampled: true, base: scenario.Scenario{Start: scenario.Start{Waste: 8}, Procedure: "defrag -least=1MiB"}},
		{name: "disarm", base: scenario.Scenario{Strikes: alarmWithoutCause, Procedure: "alarm:disarm", Quiet: true}},
	}
}

func securitySweeps() []sweepSetup {
	const (
		trust  = "rotateCerts -ca=trust"
		sign   = "rotateCerts -ca=sign -waive=unknown-clients -reason=scenario"
		retire = "rotateCerts -ca=retire -waive=unknown-clients -reason=scenario"
	)
	trusted := scenario.Start{Before: []string{trust}}
	signed := scenario.Start{Before: []string{trust, sign}}
	enableAuth := scenario.Scenario{Start: scenario.Start{Users: true}, Procedure: "enableAuth"}
	return []sweepSetup{
		{name: "rotate", base: scenario.Scenario{Procedure: "rotateCerts"}},
		{name: "rotate-ca-trust", base: scenario.Scenario{Procedure: trust}},
		{name: "rotate-ca-sign", base: scenario.Scenario{Start: trusted, Procedure: sign}},
		{name: "rotate-ca-retire", base: scenario.Scenario{Start: signed, Procedure: retire}},
		{name: "rotate-ca-abandon", base: scenario.Scenario{Start: trusted, Procedure: "rotateCerts -ca=abandon"}},
		{name: "enable-auth", sampled: true, base: withChecks(enableAuth, "asks-for-users")},
	}
}

func recoverySweeps() []sweepSetup {
	crashed := scenario.NamedFault{Kind: "crash", Target: thirdHost}.Lasting(moment.At{})
	wrongPort := editOn(thirdHost, config.ConfPath, thirdHost+":2379", thirdHost+":2479").Strike()
	return []sweepSetup{
		{name: "restore", base: scenario.Scenario{
			Start:     scenario.Start{Before: []string{"clientEnv -check", "snapshot DIR/s.db"}}, // the check makes revisions
			Strikes:   []scenario.Strike{scenario.NamedFault{Kind: "crash", Target: fault.Voters}.Lasting(moment.At{})},
			Procedure: restoreSnapshot,
			Quiet:     true,
		}},
		{name: "start", base: scenario.Scenario{Strikes: []scenario.Strike{crashed}, Procedure: "startMember " + thirdHost}},
		{name: "stop", base: scenario.Scenario{
			Strikes: []scenario.Strike{
				scenario.NamedFault{Kind: "lead", Target: thirdHost}.Strike(),
				scenario.NamedFault{Kind: "start-later", Target: thirdHost}.Lasting(moment.Afterwards()),
			},
			Procedure: "stopMember " + thirdHost,
		}},
		{name: "repair", base: scenario.Scenario{Strikes: []scenario.Strike{crashed, wrongPort}, Procedure: "repairMember " + thirdHost}},
		{name: "forget", base: scenario.Scenario{
			Strikes: []scenario.Strike{
				scenario.NamedFault{Kind: "power-off", Target: secondHost}.Lasting(moment.At{}),
				scenario.NamedFault{Kind: "power-off", Target: thirdHost}.Lasting(moment.At{}),
			},
			Procedure: "forgetHost " + secondHost + "," + thirdHost,
			Quiet:     true,
		}},
	}
}

// A sweepSetup describes the kill sweeps of one way to run a procedure. It always
// gives the scenario sweep-NAME in tier nightly, which tries every point.
type sweepSetup struct {
	name      string
	base      scenario.Scenario // the run without a kill
	sampled   bool              // also sample-NAME in tier pr, which tries one point
	elsewhere bool              // also sweep-NAME-elsewhere; see Sweep.Elsewhere
	unseat    bool              // see Sweep.Unseat
}

// sweepScenarios returns the scenarios of the kill sweeps.
func sweepScenarios() []scenario.Scenario {
	var all []scenario.Scenario
	for _, setup := range sweepSetups() {
		add := func(name string, tier scenario.Tier, sweep scenario.Sweep) {
			s := setup.base
			s.Name = name
			s.Suites = []string{"operator"}
			s.Tier = tier
			s.Sweep = &sweep
			all = append(all, described(s, sweepDescription(s)))
		}
		if setup.sampled {
			add("sample-"+setup.name, scenario.PR, scenario.Sweep{Points: 1})
		}
		add("sweep-"+setup.name, scenario.Nightly, scenario.Sweep{Unseat: setup.unseat})
		if setup.elsewhere {
			add("sweep-"+setup.name+"-elsewhere", scenario.Nightly, scenario.Sweep{Elsewhere: true})
		}
	}
	return all
}

func sweepDescription(s scenario.Scenario) string {
	points, where := "each point", ""
	if s.Sweep.Points > 0 {
		points = "one point, which the seed chooses,"
	}
	if s.Sweep.Elsewhere {
		where = " on another admin host"
	}
	if s.Sweep.Unseat {
		where = " under another leader"
	}
	command := scenario.ProcedureOf(s.Procedure).Name
	return "etcdrill is killed at " + points + " of " + command + ", and the command runs again" + where + ". " +
		"It must end in the same state as a run without a kill, or an interruption would leave work that nobody finishes."
}

func editOn(who fault.Role, file, old, replacement string) scenario.NamedFault {
	options := []scenario.FaultOption{{Name: "old", Value: old}, {Name: "new", Value: replacement}}
	return scenario.NamedFault{Kind: "edit", Value: file, Target: who, Options: options}
}
