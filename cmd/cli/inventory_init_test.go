package cli

import (
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/view"
)

func TestInventoryOfOne(t *testing.T) {
	for _, name := range []string{"db1", "fd00::1", "no"} {
		inv, err := inventoryOfOne(name, "a{{b}}@corp")
		require.NoError(t, err)
		require.Equal(t, "a{{b}}@corp", inv.Host(name).SSHUser)
	}
	_, err := inventoryOfOne("db1:22", "")
	require.Error(t, err)
}

func TestInventoryCheckRefusesAnOversizedGroup(t *testing.T) {
	p := programFor(t, "inventory:check")
	require.NoError(t, os.WriteFile(os.Getenv(envInventory), []byte("etcd:\n  hosts:\n    db[1:2000]:\n"), 0o600))
	err := p.inventoryCheck(t.Context(), p.call)
	require.ErrorIs(t, err, view.ErrInventory)
	require.ErrorContains(t, err, "has 2000 hosts")
}

// The shell empties the file of "inventory:init HOST > $INVENTORY", which may have been a lab's.
func TestEmptiedInventoryIsNotTakenForProduction(t *testing.T) {
	programFor(t, "status")
	_, err := labMark()
	require.NoError(t, err)
	require.NoError(t, os.Truncate(os.Getenv(envInventory), 0))
	_, err = labMark()
	require.ErrorIs(t, err, view.ErrInventory)
}
