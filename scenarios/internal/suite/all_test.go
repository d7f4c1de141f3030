package suite

import (
	"go/parser"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestRowsMakeSense(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	suites, tiers := map[string]int{}, map[scenario.Tier]int{}
	for _, s := range all {
		require.NoError(t, s.Check())
		for _, name := range s.Suites {
			suites[name]++
		}
		tiers[s.Tier]++
		require.NotEmpty(t, s.Tier, s.Name)
		require.Subset(t, scenario.Suites(), s.Suites, s.Name)
		require.NotEmpty(t, s.Description, s.Name)
	}
	for _, name := range scenario.Suites() {
		require.Positive(t, suites[name], "suite %s is empty", name)
	}
	for _, tier := range scenario.Tiers() {
		require.Positive(t, tiers[tier], "tier %s has nothing of its own", tier)
	}
}

// A scenario that accepts exit status 0 must not also accept a refusal (status 3). Faults are
// removed before the follow-up commands, so it would pass an implementation that always
// refuses.
func TestNobodySurvivesByRefusing(t *testing.T) {
	all, err := All("walk-7", 3)
	require.NoError(t, err)
	for _, s := range all {
		if slices.Contains(s.Ending.Statuses, 0) {
			require.NotContains(t, s.Ending.Statuses, 3, s.Name)
		}
	}
}

// In scenarios with a second etcdrill process, the lock must be what refuses that process.
func TestTheLockIsWhatRefusesASecondOperator(t *testing.T) {
	for _, s := range Rows() {
		for _, k := range s.Strikes {
			if k.Fault.Kind() == "operator second" {
				require.Contains(t, k.Fault.Source(), `"refused by safeguard lock", 3)`, s.Name)
			}
		}
	}
}

// A scenario is printed as equivalent Go source.
func TestSource(t *testing.T) {
	all, err := All("walk-1", 5)
	require.NoError(t, err)
	for _, s := range all {
		_, err := parser.ParseExpr("[]Scenario{\n" + s.Source() + "}")
		require.NoError(t, err, "%s:\n%s", s.Name, s.Source())
	}
	i := slices.IndexFunc(all, func(s scenario.Scenario) bool { return s.Name == "leader-paused-at-promote" })
	require.Contains(t, all[i].Source(),
		`{At: At{Step: "promote", State: "recorded", Nth: 0}, Fault: fault.Pause(fault.Leader), For: 3 * time.Second},`)
}

func TestBuiltInScenariosUseStepIDs(t *testing.T) {
	all, err := All("", 0)
	require.NoError(t, err)
	for n := range 100 {
		all = append(all, WalkScenario(1, n))
	}
	for _, s := range all {
		steps := slices.Clone(s.Swarm)
		for _, k := range s.Strikes {
			steps = append(steps, k.At.Step)
		}
		require.Subset(t, append(scenario.ProcedureOf(s.Procedure).StepNames(), ""), steps, s.Name)
	}
}
