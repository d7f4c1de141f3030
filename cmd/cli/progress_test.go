package cli

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestQuestionRefersToTheWarningsThatItOmits(t *testing.T) {
	warned := printedWarnings{"every write after revision 7"}
	require.Equal(t, []string{"hosts: a"}, warned.shorten([]string{"hosts: a"}))

	lines := warned.shorten([]string{"lost: every write after revision 7", "hosts: a"})
	require.Len(t, lines, 2)
	require.Equal(t, "hosts: a", lines[0])
	require.Contains(t, lines[1], "warnings above")
}
