package runner

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
	"github.com/etcdrill/etcdrill/scenarios/internal/suite"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/sop/target"
)

// gateScenarios returns the scenarios that .ci/run runs before a merge.
func gateScenarios(t *testing.T) []scenario.Scenario {
	var names []string
	for _, s := range repository.Steps(t) {
		runsScenarios := s.Verb == "scenarios" || s.Verb == "containers"
		if s.Part == "gate" && runsScenarios {
			names = append(names, s.Args...)
		}
	}
	all, err := suite.All("", 0)
	require.NoError(t, err)
	picked, err := Pick(all, strings.Join(names, ","))
	require.NoError(t, err)
	return picked
}

func TestGateCatchesEveryMutant(t *testing.T) {
	gate := gateScenarios(t)
	for _, m := range Mutants() {
		catches := func(s scenario.Scenario) bool { return slices.Contains(m.Caught, s.Name) }
		assert.True(t, slices.ContainsFunc(gate, catches), "%s: add one of %s to .ci/gate-scenarios", m.Name, m.Caught)
	}
}

func TestGateRunsEveryProcedureToItsEnd(t *testing.T) {
	var succeeding []string
	for _, s := range gateScenarios(t) {
		commands := slices.Concat(s.Start.Before, s.Ending.Then)
		mayFail := s.Ending.Killed || s.Ending.MayDie || slices.ContainsFunc(s.Ending.Statuses, func(status int) bool { return status != 0 })
		if !mayFail {
			commands = append(commands, s.Procedure)
		}
		for _, command := range commands {
			name, _, _ := strings.Cut(strings.TrimPrefix(command, "ELSEWHERE "), " ")
			succeeding = append(succeeding, name)
		}
	}
	for _, d := range target.All() {
		if d.IsProcedure() {
			assert.True(t, slices.Contains(succeeding, d.Name), "add a scenario in which %s succeeds to .ci/gate-scenarios", d.Name)
		}
	}
}
