package cli

import (
	"go/format"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop"
)

func TestMagefileHasAFunctionForEachTarget(t *testing.T) {
	source := Magefile(
		sop.Target{Name: "offboardPg", Summary: "deletes\nkeys.", Args: []string{"CLUSTER", "TYPE"}},
		sop.Target{Name: "no-function", Summary: "has a hyphen"},
	)
	formatted, err := format.Source(source)
	require.NoError(t, err)
	require.Equal(t, string(formatted), string(source))
	require.Equal(t, magefileHead+`
// OffboardPg deletes keys.
func OffboardPg(ctx context.Context, cluster string, type_ string) error {
	return targets.Run(ctx, "offboardPg", cluster, type_)
}
`, string(source))
}
