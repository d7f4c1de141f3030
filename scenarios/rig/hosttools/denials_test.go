package hosttools

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestDenialsAreFoundAcrossWrites(t *testing.T) {
	parts := []string{
		"ionice: ioprio_set failed: Operation", " not permitted\nError: etcdserver: permission denied\n",
		"2026-01-02T03:04:05Z node systemd[1]: Failed to open: Permission denied\n",
		strings.Repeat("x", 2*longestDenial), "\nnice: cannot set niceness: Permission denied\n",
	}
	var passed strings.Builder
	var found []string
	scanner := &denialScanner{to: &passed, found: func(line string) { found = append(found, line) }}
	for _, part := range parts {
		_, err := scanner.Write([]byte(part))
		require.NoError(t, err)
	}
	require.Equal(t, []string{"ionice: ioprio_set failed: Operation not permitted", "nice: cannot set niceness: Permission denied"}, found)
	require.Equal(t, strings.Join(parts, ""), passed.String())
}
