package scenarios

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestEveryProcedureHasASweep(t *testing.T) {
	var swept, names []string
	for _, setup := range sweepSetups() {
		swept = append(swept, procedureOf(setup.base.Procedure).name)
	}
	for _, p := range procedures() {
		names = append(names, p.name)
	}
	require.ElementsMatch(t, names, slices.Compact(swept))
}
