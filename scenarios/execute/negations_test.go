package execute

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANegatedCommandCanFailAScript(t *testing.T) {
	for script, passes := range map[string]bool{
		"! true\ntrue":          false,
		"! false\ntrue":         true,
		"! false\n! true\ntrue": false,
		"! echo a | grep -q a # why\n# so\n\ntrue": false,
		"if true; then\n  ! true\nfi\ntrue":        false,
		"! true || echo ignored\ntrue":             true,
		"if\n  ! true\nthen false; fi\ntrue":       true,
		"! echo a |\n  grep -q b\ntrue":            true,
		"grep -qx true <<END\n! true\ntrue\nEND":   true,
	} {
		err := exec.CommandContext(t.Context(), "bash", "-ec", withFailingNegations(script)).Run()
		require.Equal(t, passes, err == nil, "%s: %v", script, err)
	}
}
