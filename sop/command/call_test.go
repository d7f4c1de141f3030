package command

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
)

func TestCallsOfEveryReleaseBind(t *testing.T) {
	x := target.Named("removeMember")
	original := len(x.Args) + len(x.OriginalFlags())
	require.Greater(t, len(x.Flags), len(x.OriginalFlags()))
	params := []any{"h"}
	for i, f := range x.Flags {
		require.Equal(t, i < len(x.OriginalFlags()), slices.ContainsFunc(x.OriginalFlags(), func(o target.Flag) bool { return o.Name == f.Name }),
			"a newer flag comes after the original ones")
		params = append(params, new(f.Name))
	}
	params = append(params, new("one too many"))
	for n := range len(params) + 1 {
		c, err := bindParams(x, params[:n])
		if n < original || n == len(params) {
			require.Error(t, err, "%d parameters", n)
			continue
		}
		require.NoError(t, err)
		require.Len(t, c.Flags, n-1)
		for name, value := range c.Flags {
			require.Equal(t, name, value)
		}
	}
}
