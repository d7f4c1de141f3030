package result

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func atSecond(n int64) time.Time { return time.Unix(n, 0).UTC() }

// playbookRun has an outage from 50 s to 55 s, and its script ends at 90 s.
func playbookRun() Summary {
	return Summary{
		Outages: []Outage{{Began: atSecond(20), Seconds: 2, Excuse: "faults"}, {Began: atSecond(50), Seconds: 5}},
		Procedures: []Procedure{{Began: atSecond(10), Seconds: 80, Verdict: Pass, Steps: []Step{
			{ID: "task:stop", Title: `handler "stop"`, Host: "a", Began: atSecond(45), Seconds: 15},
			{ID: "leader-changed", Title: "leader changed", Began: atSecond(49), Seconds: 41},
			{ID: "task:start", Title: `task "start"`, Host: "a, b", Began: atSecond(60), Seconds: 20},
		}}},
	}
}

func TestViolationsNameTheirTasks(t *testing.T) {
	s := playbookRun()
	record(&s, QuorumCheck, Violation, "5 s\nmore")
	record(&s, BackupCheck, Violation, "empty")
	record(&s, "starts-at-boot", Violation, "disabled")
	kind := FindingKind(s.Blamed[0])
	Conclude(&s)
	for range 2 { // scenario:check does it again
		Locate(&s, nil, map[string]time.Time{BackupCheck: atSecond(70)})
	}
	require.Equal(t, []string{
		`quorum-kept: 5 s (during the handler "stop" on a)` + "\nmore", // it was over before the other began
		`backup-restored: empty (during the task "start")`,
		`starts-at-boot: disabled (found after the last task "start")`,
	}, s.Reasons)
	require.Equal(t, atSecond(50), s.ViolatedAt)
	require.Equal(t, kind, FindingKind(s.Blamed[0]))
}

func TestReasonOfAnOlderReleaseKeepsItsOneTask(t *testing.T) {
	for _, reason := range []string{`disabled (found after the last task "start")`, `Ansible task "start" failed on a`} {
		s := playbookRun()
		BlameFinding(&s, WithStoredTask(Finding{Verdict: Violation, Reason: reason}))
		Locate(&s, nil, nil)
		require.Equal(t, []string{reason}, s.Reasons)
	}
}

func TestCauseOfAnOutageComesBeforeIt(t *testing.T) {
	s := playbookRun()
	record(&s, QuorumCheck, Violation, "5 s")
	record(&s, RecoversCheck, Violation, "no recovery: etcd exits")
	Reword(&s, s.Blamed[1], "no recovery")
	record(&s, DiagnosisCheck, Violation, "etcd exits")
	Conclude(&s)
	Locate(&s, nil, map[string]time.Time{DiagnosisCheck: atSecond(52)})
	require.Contains(t, s.Reasons[0], "status: etcd exits")
	require.Equal(t, 1, strings.Count(strings.Join(s.Reasons, "\n"), "etcd exits"))
	require.Equal(t, atSecond(52), s.ViolatedAt)
}

func TestUnknownMomentIsNotTheEndOfTheScript(t *testing.T) {
	s := playbookRun()
	record(&s, "starts-at-boot", Violation, "disabled")
	Locate(&s, nil, nil)
	require.Zero(t, s.ViolatedAt)
}

func TestRecoveryText(t *testing.T) {
	const writes = "writes worked again 4.0 s after the script began"
	s := Summary{Procedures: []Procedure{{Command: "createCluster", FirstWriteSeconds: 1}}}
	require.Empty(t, RecoveryText(&s))
	s.Procedures = append(s.Procedures, Procedure{Command: "script ./restore.sh", FirstWriteSeconds: 4})
	for f, want := range map[Finding]string{
		{Checker: BackupCheck, Verdict: Violation, Reason: "empty"}:                writes,
		{Checker: BackupCheck, Verdict: Pass, Reason: "the backup lacked 1 write"}: writes + "; the backup lacked 1 write",
		{Checker: BackupCheck, Verdict: Pass, Reason: ""}:                          writes + "; no earlier write is missing",
	} {
		s.Checks = []Finding{f}
		require.Equal(t, want, RecoveryText(&s))
	}
	s.Checks, s.LostWrites = []Finding{{Checker: BackupCheck, Verdict: Pass, Reason: ""}}, 1
	require.Equal(t, writes, RecoveryText(&s))
}

func TestScriptThatFailsFirstComesFirst(t *testing.T) {
	for name, c := range map[string]struct {
		check   string
		at      time.Time
		isFirst bool
	}{
		"a later failure":            {RestartCheck, atSecond(95), true},
		"the state that it has left": {ClientsCheck, time.Time{}, true},
		"an earlier failure":         {LogsCheck, atSecond(30), false},
		"damage without a time":      {DiagnosisCheck, time.Time{}, false},
	} {
		s := Summary{Procedures: []Procedure{{Command: "script ./x.sh", Began: atSecond(10), Seconds: 80, Verdict: Violation}}}
		Blame(&s, Violation, "no such file")
		record(&s, c.check, Violation, "other")
		Conclude(&s)
		Locate(&s, nil, map[string]time.Time{c.check: c.at})
		require.Equal(t, c.isFirst, s.Reasons[0] == "no such file", name)
	}
}

func TestUndecideKeepsOtherViolations(t *testing.T) {
	var s Summary
	record(&s, WritesCheck, Violation, "no write")
	Undecide(&s, "unreached", []string{GatewayCheck})
	require.Equal(t, Violation, s.Verdict)

	Undecide(&s, "unreached", []string{WritesCheck})
	require.Equal(t, Unknown, s.Verdict)
	require.Equal(t, []string{"unreached"}, s.Reasons)

	record(&s, ClientsCheck, Violation, "locked out")
	record(&s, GatewayCheck, Violation, "no answer")
	Undecide(&s, "unreached", []string{GatewayCheck})
	Conclude(&s)
	require.Equal(t, Violation, s.Verdict)
	require.Equal(t, []string{"clients: locked out"}, s.Reasons)
}
