package file

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestWritingGrowsLinearlyWithTheScenariosOfAFile(t *testing.T) {
	allocations := func(count int) float64 {
		var documents []string
		for i := range count {
			documents = append(documents, fmt.Sprintf("name: own-%d\nrun: restart\n", i))
		}
		content, path := strings.Join(documents, "---\n"), filepath.Join(t.TempDir(), "many.yml")
		require.NoError(t, os.WriteFile(path, []byte(content), 0o600))
		all, _, err := ReadAll(t.Context(), []string{path}, &scenario.Inventories{})
		require.NoError(t, err)
		return testing.AllocsPerRun(1, func() {
			text, err := Text(all)
			require.NoError(t, err)
			require.Equal(t, content, text)
		})
	}
	require.Less(t, allocations(100), 12*allocations(10))
}
