package rig

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAScriptsFailureStartsWithItsError(t *testing.T) {
	const playbook = "TASK [probe] ***\nfatal: [h1]: FAILED! => {\"msg\": \"no\"}\n...ignoring\n" +
		"TASK [etcd : add member] ***\nok: [h2]\n\x1b[0;31mfatal: [h1 -> localhost]: FAILED! => {\"msg\": \"non-zero\", \"stderr\": \"a\\nError: unhealthy cluster\"}\x1b[0m\n" +
		"TASK [cleanup] ***\nfatal: [h1]: FAILED! => {\"msg\": \"no\"}\n...ignoring\nPLAY RECAP ***\nh1   : ok=3 failed=1\n"
	for want, o := range map[string]Outcome{
		"": {},
		`: Ansible task "etcd : add member" failed on h1 -> localhost: Error: unhealthy cluster`: {Stdout: playbook},
		": Error: deadline exceeded": {Stdout: "step 1\n", Stderr: "Error: deadline exceeded\n{\"level\":\"warn\",\"msg\":\"retrying\"}\n"},
		": Job for etcd failed.":     {Stderr: "Job for etcd failed.\nSee \"systemctl status etcd\" and \"journalctl -xeu etcd\" for details.\n"},
		": conflict":                 {Stderr: `{"level":"fatal","msg":"conflict","stacktrace":"main.main"}`},
		": done":                     {Stdout: "10%\r50%\r\x1b[1mdone\x1b[0m\r\n 5 / 9 55.00% [====>    ] 1 p/s\n"},
	} {
		headline, _, _ := strings.Cut(ScriptError(o), "\n")
		require.Equal(t, want, headline)
	}
}

func TestScriptErrorKeepsTheStreamsApart(t *testing.T) {
	o := Outcome{Stdout: "starting\ngiving up\n", Stderr: strings.Repeat("failed\n", 25)}
	want := ": failed\n(standard output)\nstarting\ngiving up\n(standard error)\nfailed (repeated)"
	require.Equal(t, want, ScriptError(o))
}
