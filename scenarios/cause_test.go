package scenarios

import (
	"strings"
	"testing"
	"time"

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
		": done":                     {Stdout: "10%\r50%\r\x1b[1mdone\x1b[0m\r\n 5 / 9 55.00% [====>    ] 1 p/s\n"},
	} {
		headline, _, _ := strings.Cut(scriptError(o), "\n")
		require.Equal(t, want, headline)
	}
}

func TestTheCauseComesFirst(t *testing.T) {
	var s Summary
	s.blamed(Finding{Checker: "no-acked-write-lost", Verdict: Unknown, Reason: "no answer"})
	s.blame(Violation, "script: status 1")
	s.causeFirst()
	require.False(t, explained(s.Reasons))
	s.blamed(Finding{Checker: quorumCheck, Verdict: Violation, Reason: "27 s"})
	s.blamed(Finding{Checker: diagnosisCheck, Verdict: Violation, Reason: "etcd exits"})
	s.causeFirst()
	require.Equal(t, []string{"status: etcd exits", "quorum-kept: 27 s", "script: status 1", "no-acked-write-lost: no answer"}, s.Reasons)
	require.True(t, explained(s.Reasons))
}

func TestDecidingMessageOfAFailedStart(t *testing.T) {
	entry := func(second, level, message string) string {
		return `{"level":"` + level + `","ts":"2026-01-01T00:00:0` + second + `Z","msg":"` + message + "\"}\n"
	}
	start := entry("1", "error", "before the restart") + "so is this\n" + entry("3", "warn", "at every start")
	for want, rest := range map[string]string{
		"failed to verify flags: x": "etcdrill-member: failed to verify flags: x\n2026-01-01T00:00:04Z h systemd[1]: etcd.service: Main process exited\n",
		"rejected connection":       entry("4", "warn", "rejected connection") + entry("5", "warn", "rejected connection") + entry("6", "warn", "once") + "== other.log\n",
		"no such file":              entry("4", "error", "a consequence") + entry("5", "fatal", "no such file"),
	} {
		require.Equal(t, want, decidingMessage(start+rest, time.Date(2026, 1, 1, 0, 0, 2, 0, time.UTC)))
	}
}
