package suite

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestEveryProcedureHasASweep(t *testing.T) {
	var swept, names []string
	commands := map[string]string{}
	for _, setup := range sweepSetups() {
		commands[setup.name] = setup.base.Procedure
		swept = append(swept, scenario.ProcedureOf(setup.base.Procedure).Name)
	}
	for _, p := range scenario.Procedures() {
		if !p.NeedsPatroni {
			names = append(names, p.Name)
		}
	}
	require.ElementsMatch(t, names, slices.Compact(swept))
	require.Equal(t, "moveLeader", commands["move-leader"])
	require.Equal(t, "compact -revision=5", commands["compact"])
}
