package suite

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/scenarios/suites"
)

// The hosts of the built-in inventory: its three members, and the first spare host.
const (
	firstHost  = "10.10.10.10"
	secondHost = "10.10.10.11"
	thirdHost  = "10.10.10.12"
	spareHost  = "10.10.10.13"
)

// The commands that both the kill sweeps and the layouts run.
const (
	addSpare        = "addMember " + spareHost
	removeThird     = "removeMember " + thirdHost + " -waive=spare -reason=scenario"
	restoreSnapshot = "restore DIR/s.db -confirm=CONSENT"
)

// ForContainers returns the scenarios for a container lab. It omits the kill sweeps, which are
// hundreds of runs, and the random walk, most of whose faults containers do not support. The
// tiers smoke and pr get a few scenarios that cover the supported kinds of faults and the
// procedures that do the most on hosts. All others are in tier nightly.
func ForContainers(all []scenario.Scenario) []scenario.Scenario {
	few := map[string]scenario.Tier{
		"add": scenario.Smoke, "destroy-safeguarded": scenario.Smoke,
		"remove-leader": scenario.PR, "restart-leader-killed-between": scenario.PR, "leader-paused-at-promote": scenario.PR, "power-lost-once-promoted": scenario.PR,
		"leader-isolated-at-promote": scenario.PR, "disk-full-on-newcomer": scenario.PR, "certificate-expired": scenario.PR,
		"add-killed-once-announced": scenario.PR, "second-operator-removes": scenario.PR,
		"migrate-killed-then-to-others": scenario.PR, "replace-dead": scenario.PR, "upgrade-killed-once-put": scenario.PR,
		"restore-killed-while-restoring": scenario.PR, "survivor-that-runs": scenario.PR,
	}
	var rows []scenario.Scenario
	for _, s := range all {
		if s.Sweep != nil || s.Tier == scenario.Soak {
			continue
		}
		if s.Tier = scenario.Nightly; few[s.Name] != "" {
			s.Tier = few[s.Name]
		}
		rows = append(rows, s)
	}
	return rows
}

// All returns all scenarios: those of the suites and the kill sweeps, and those of a
// random walk from the seed or of ClientFaults if the pattern names them.
func All(pattern string, seed int64) ([]scenario.Scenario, error) {
	all := slices.Concat(Rows(), sweepScenarios())
	if strings.Contains(pattern, ClientFaults) {
		all = append(all, clientFaults()...)
	}
	for _, p := range strings.Split(pattern, ",") {
		if s, ok := WalkScenarioNamed(p, seed); ok && !slices.ContainsFunc(all, func(row scenario.Scenario) bool { return row.Name == p }) {
			all = append(all, s)
		}
	}
	seen := map[string]bool{}
	for _, s := range all {
		if seen[s.Name] {
			return nil, fmt.Errorf("%w: two scenarios are named %s", scenario.ErrScenario, s.Name)
		}
		seen[s.Name] = true
	}
	return all, nil
}

// Rows returns the built-in scenarios, by suite. Those of the kill sweeps are generated
// from the procedures and are not included.
func Rows() []scenario.Scenario {
	walk := scenario.Scenario{Name: scenario.WalkName, Suites: []string{"soak"}, Tier: scenario.Soak, Procedure: "restart"}
	return slices.Concat(copiesOf(fromFiles()), layoutScenarios(), []scenario.Scenario{described(walk, walkDescription)})
}

// fromFiles reads the files only once, because that takes a third of a second.
var fromFiles = sync.OnceValue(readFiles)

// copiesOf returns scenarios that a caller may change.
func copiesOf(all []scenario.Scenario) (copies []scenario.Scenario) {
	for _, sc := range all {
		sc.Suites = slices.Clone(sc.Suites)
		sc.Strikes = slices.Clone(sc.Strikes)
		sc.Swarm = slices.Clone(sc.Swarm)
		sc.Inspections = slices.Clone(sc.Inspections)
		sc.Start.Before = slices.Clone(sc.Start.Before)
		sc.Ending.Statuses = slices.Clone(sc.Ending.Statuses)
		sc.Ending.Then = slices.Clone(sc.Ending.Then)
		if sc.Start.Postgres != nil {
			sc.Start.Postgres = new(*sc.Start.Postgres)
		}
		copies = append(copies, sc)
	}
	return copies
}

// readFiles reads the folder of each suite. The files are part of the binary, so an error in one is a bug.
func readFiles() (all []scenario.Scenario) {
	for _, name := range scenario.Suites() {
		paths, err := fs.Glob(suites.Files, name+"/*.yml")
		must(err)
		for _, path := range paths {
			content, err := suites.Files.ReadFile(path)
			must(err)
			some, err := file.ReadBuiltIn(path, content)
			must(err)
			all = append(all, some...)
		}
	}
	return all
}

// ClientFaults is the suite that tests a user's own client. It needs one, so it belongs to no tier.
const ClientFaults = "client-faults"

func clientFaults() []scenario.Scenario {
	all, err := file.ReadBuiltIn(ClientFaults+".yml", suites.ClientFaults)
	must(err)
	return all
}

func must(err error) {
	if err != nil {
		panic(fmt.Errorf("a built-in scenario is invalid: %w", err))
	}
}

func described(sc scenario.Scenario, description string) scenario.Scenario {
	sc.Description = description
	return sc
}

// withChecks adds checks, as expect.checks does in a file.
func withChecks(sc scenario.Scenario, checks ...string) scenario.Scenario {
	for _, c := range checks {
		_, err := scenario.ApplyTerm(&sc, scenario.CheckTerms(), c)
		must(err)
	}
	return sc
}
