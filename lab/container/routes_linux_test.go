package container

import (
	"net/netip"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRoutesOfAllTables(t *testing.T) {
	all, err := routes()
	require.NoError(t, err)
	require.Contains(t, all, netip.MustParsePrefix("127.0.0.0/8"), "it is in the table local, not in main")
	for _, p := range all {
		require.True(t, p.Addr().Is4() && p.Bits() >= 8, p)
	}
}
