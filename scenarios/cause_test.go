package scenarios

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
