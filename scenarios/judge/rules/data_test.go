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

func TestKeepsKeysComparesKeysAndValues(t *testing.T) {
	type keys = map[string]string
	row := func(name string, n int, found keys, want string) {
		t.Run(name, func(t *testing.T) {
			err := KeepsKeys("A", found, []AckedWrite{{"a", 7}, {"b", 8}}, n, "x")
			if want == "" {
				require.NoError(t, err)
			} else {
				require.ErrorContains(t, err, want)
			}
		})
	}
	row("all keys are there", 2, keys{"a": "x", "b": "x"}, "")
	row("a restore has kept the first", 1, keys{"a": "x"}, "")
	row("a restore has kept none", 0, nil, "")
	row("the later one is there instead", 1, keys{"b": "x"}, ": 1 missing, such as a; 1 unexpected, such as b")
	row("a key was replaced by another", 2, keys{"a": "x", "c": "x"}, ": 1 missing, such as b; 1 unexpected, such as c")
	row("a value has changed", 2, keys{"a": "x", "b": ""}, ": 1 with another value, such as b")
	row("too few keys were written", 3, keys{"a": "x", "b": "x", "c": "x"}, "only 2 were acknowledged")
}
