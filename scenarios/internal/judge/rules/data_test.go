package rules

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The lost writes must be exactly those that were reported as lost.
func TestLossIsHeldAgainstWhatWasTold(t *testing.T) {
	all := []AckedWrite{{"a", 7}, {"b", 8}, {"c", 9}}
	require.NoError(t, LossAsReported(Loss{From: 8, To: 9, Kept: 1, Lost: all[1:]}, all))
	require.ErrorContains(t, LossAsReported(Loss{From: 8, To: 8, Kept: 1, Lost: all[1:]}, all), "c at revision 9, lost is true")
	require.ErrorContains(t, LossAsReported(Loss{From: 8, To: 9, Kept: 2, Lost: all[2:]}, all), "b at revision 8, lost is false")
	require.ErrorIs(t, LossAsReported(Loss{From: 8, To: 9, Kept: 3}, all), ErrNothingToCompare, "nothing was tried")
}
