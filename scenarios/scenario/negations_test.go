package scenario

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestANegatedCommandCanFailAScript(t *testing.T) {
	for script, passes := range map[string]bool{
		"! true":                                     false,
		"! false":                                    true,
		"! false\n! true":                            false,
		"! true; true":                               false,
		"true && ! true":                             false,
		"!(true)":                                    false,
		"! echo a | grep -q a # why\n# so\n":         false,
		"if true; then\n  ! true\nfi":                false,
		"f() { ! true; true; }; f":                   false,
		"! grep -q old <<<old":                       false,
		"! grep -q old <<<new":                       true,
		"! echo a b | awk '/a/ && /b/ {exit 0}'":     false,
		"! echo a |\n  grep -q a":                    false,
		"! echo a |\n  grep -q b":                    true,
		"! grep -q old <<END\nold\nEND":              false,
		"! grep -q old <<END\nnew\nEND":              true,
		"! cat <<END | grep -q old\nold\nEND":        false,
		"echo é >/dev/null; ! { ! false; }":          false,
		"! true || echo ignored":                     true,
		"if\n  ! true\nthen false; fi":               true,
		"while ! true; do false; done":               true,
		"grep -qx '! true' <<END\n! true\ntrue\nEND": true,
		"test \"$(echo '\n! true\n' | wc -c)\" = 9":  true,
	} {
		script += "\ntrue"
		rewritten, err := WithFailingNegations(script)
		require.NoError(t, err, script)
		require.Equal(t, strings.Count(script, "\n"), strings.Count(rewritten, "\n"), "line numbers stay")
		require.NoError(t, exec.CommandContext(t.Context(), "bash", "-nc", rewritten).Run(), rewritten)
		err = exec.CommandContext(t.Context(), "bash", "-ec", rewritten).Run()
		require.Equal(t, passes, err == nil, "%s: %v", rewritten, err)
	}
	_, err := WithFailingNegations("! grep 'old")
	require.ErrorContains(t, err, "cannot parse the shell command: 1:8")
}
