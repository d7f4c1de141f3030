package command

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/target"
)

func TestCallsOfEveryReleaseBind(t *testing.T) {
	x := targetOf(target.Declaration{
		Args:  []target.Arg{{Name: "HOST"}},
		Flags: []target.Flag{{Name: "newest", Added: 4}, {Name: "newer", Added: 3}, {Name: "old"}},
	})
	params := []any{"h", new("a"), new("b"), new("c"), new("d")}
	for n, want := range map[int]map[string]string{
		1: nil,
		2: {"old": "a"},
		3: {"old": "a", "newer": "b"},
		4: {"old": "a", "newer": "b", "newest": "c"},
		5: nil,
	} {
		c, err := x.bind(params[:n])
		require.Equal(t, want == nil, err != nil, "%d parameters: %v", n, err)
		require.Equal(t, want, c.Flags)
	}
}
