package judge

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
)

// The lost writes must be exactly those that were reported as lost.
func TestLossIsHeldAgainstWhatWasTold(t *testing.T) {
	all := []ackedWrite{{"a", 7}, {"b", 8}, {"c", 9}}
	require.NoError(t, loss{From: 8, To: 9, Kept: 1, Lost: all[1:]}.compare(all))
	require.ErrorContains(t, loss{From: 8, To: 8, Kept: 1, Lost: all[1:]}.compare(all), "c at revision 9, lost is true")
	require.ErrorContains(t, loss{From: 8, To: 9, Kept: 2, Lost: all[2:]}.compare(all), "b at revision 8, lost is false")
	require.ErrorIs(t, loss{From: 8, To: 9, Kept: 3}.compare(all), rig.ErrInfrastructure, "nothing was tried")
}
