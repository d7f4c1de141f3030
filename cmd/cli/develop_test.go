package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPackagesWithOneNameGetSeparateDirectories(t *testing.T) {
	groups := withDistinctNames([]string{"a/report", "a/plan", "b/report", "c/report", "b/plan"})
	require.Equal(t, [][]string{{"a/report", "a/plan"}, {"b/report", "b/plan"}, {"c/report"}}, groups)
}
