package describe

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestOnlyAPatroniInUseMakesADatabaseHost(t *testing.T) {
	const file = "/etc/shop.yml"
	unit := host.Unit{Load: "loaded", Active: "inactive", Args: []string{"/usr/bin/patroni", file}}
	for name, isConfigured := range map[string]bool{"configured and stopped": true, "only installed": false} {
		found, err := hasPatroni(func(q host.Question) (host.Facts, error) {
			exists := isConfigured && slices.Contains(q.Files, file)
			return host.Facts{
				Units: map[string]host.Unit{config.PatroniUnit: unit},
				Files: map[string]host.File{file: {Exists: exists}},
			}, nil
		})
		require.NoError(t, err)
		require.Equal(t, isConfigured, found, name)
	}
}
