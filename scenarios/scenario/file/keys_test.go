package file

import (
	"encoding/json"
	"maps"
	"os"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestScenarioFileKeysAreInSchema(t *testing.T) {
	var s struct {
		Properties map[string]struct{ Properties map[string]any }
	}
	schema, err := os.ReadFile("../../" + schemaFile)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(schema, &s))
	f := &reader{}
	keys, expect := slices.Sorted(maps.Keys(f.keys())), slices.Sorted(maps.Keys(f.expectKeys()))
	require.Equal(t, keys, slices.Sorted(maps.Keys(s.Properties)))
	require.Equal(t, slices.Sorted(maps.Keys(f.workloadKeys())), slices.Sorted(maps.Keys(s.Properties["workload"].Properties)))
	require.Equal(t, expect, slices.Sorted(maps.Keys(s.Properties["expect"].Properties)))
}
