//go:build linux

package machine

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// systemd does not expand what a variable's value contains.
func TestExpandSubstitutesOnce(t *testing.T) {
	require.Equal(t, []string{"-${B}-b-${open", "1", "2"}, expand([]string{"-${A}-${B}-${open", "$C"}, []string{"A=${B}", "B=b", "C=1 2"}))
}

func TestCommentBetweenContinuedLines(t *testing.T) {
	var d definition
	require.NoError(t, d.read("[Service]\nExecStart=/usr/bin/etcd \\\n  # why\n  --name=a\n; end"))
	require.Equal(t, []string{"/usr/bin/etcd", "--name=a"}, d.exec)
}
