package dcs_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/postgres/dcs"
)

func TestPermanentSlotsHaveThreeNames(t *testing.T) {
	for text, isPermanent := range map[string]bool{
		`{"slots":{"s":{}}}`:                            true,
		`{"permanent_slots":{"s":{}}}`:                  true,
		`{"permanent_replication_slots":{"s":{}}}`:      true,
		`{"permanent_slots":{},"slots":{"s":{}}}`:       true,
		`{"permanent_slots":{"t":{}},"slots":{"s":{}}}`: false, // Patroni reads only the first
	} {
		config := dcs.ParseConfig([]byte(text))
		require.True(t, config.HasPermanentSlots(), text)
		require.Equal(t, isPermanent, config.IsPermanentSlot("s"), text)
	}
}
