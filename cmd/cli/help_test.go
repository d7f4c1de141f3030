package cli

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/repository"
)

func TestHelpListsTheDevelopersTargetsOnlyInAClone(t *testing.T) {
	helpIn := func(dir, line string) string {
		t.Chdir(dir)
		p := programFor(t, line)
		require.NoError(t, p.Run(t.Context(), p.call))
		return p.stdout.String()
	}
	clone := repository.Root(t)
	for _, line := range []string{"help", "help targets"} {
		require.Contains(t, helpIn(clone, line), "Develop etcdrill")
		require.NotContains(t, helpIn(t.TempDir(), line), "Develop etcdrill")
	}
	require.Contains(t, helpIn(t.TempDir(), "lint --help"), "go vet")
}
