package result

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/scenarios/result/wording"
)

// TestReport checks the format of the report: ASCII, and at most 80 columns except for paths.
func TestReport(t *testing.T) {
	s := Summary{Verdict: Violation, Seed: 1, EtcdVersion: "3.7.5", AckedWrites: 123456, LostWrites: 3, MaxWriteGapMS: 12345.6, Dir: "/d",
		Checks: []Finding{{Checker: "no-acked-write-lost", Verdict: Violation}}, Unknown: []string{strings.Repeat("word ", 40)},
		Procedures: []Procedure{
			{Name: strings.Repeat("long ", 20), Verdict: Violation, Seconds: 1234.5, UnderLoad: true, MaxWriteGapMS: 12345, QuietGapMS: 12345, AckedWrites: 1234567, LostWrites: 12345, Output: "operators/1-x",
				Main: true, Steps: []Step{{Title: strings.Repeat("step ", 20), Host: "255.255.255.255", Seconds: 123.45, MaxWriteGapMS: 12345, AckedWrites: 1234567, LostWrites: 12345}}},
			{Name: "not loaded", Verdict: Pass, Seconds: 1, Main: true, Steps: []Step{{Title: "stop etcd", Host: "10.10.10.10", Seconds: 1}}},
			{Name: "beside it", Verdict: Pass, Steps: []Step{{Title: "unheard of"}}}, {Name: "never played", Verdict: Skipped, Main: true},
		},
		Time: Spent{Etcd: 1000, Health: 1000, Watch: 1000, Quiet: 1000, Own: 1000, CPU: 1000}}
	Blame(&s, Violation, "an operator said \x1b[31mred\x1b[0m and\n%s", strings.Repeat("more ", 40))
	text := s.Text()
	for line := range strings.Lines(text) {
		require.LessOrEqual(t, len(strings.TrimSuffix(line, "\n")), wording.Columns, line)
	}
	require.NotContains(t, text, "\x1b")
	require.Contains(t, text, "less /d/operators/1-x.err")
	require.Contains(t, text, "3 lost")
	require.Regexp(t, `STEP of long .* LOST\nstep .* 255\.255\.255\.255 123\.45   12345 1234567 12345\n`, text)
	require.Regexp(t, `STEP of not loaded .*\nstop etcd  .*   1\.00       -       -     -\n`, text)
	require.NotContains(t, text, "unheard of")
	require.NotContains(t, text, "STEP of never played")
}

func TestTextOfAScriptHasNoWordsForProcedures(t *testing.T) {
	script := Procedure{Name: "script ./a.sh", Command: "script ./a.sh", Main: true, Status: 1}
	require.Equal(t, "script ./a.sh: status 1", EndingText(&script))
	script.Steps = []Step{{Title: "leader changed"}}
	sum := Summary{Verdict: Violation, Procedures: []Procedure{script}, Time: Spent{Own: 1}}
	require.NotRegexp(t, `(?i)step|procedure`, sum.Text())
}

func TestFaultNamesItsHostOnce(t *testing.T) {
	on := []string{"10.10.10.1"}
	sum := Summary{Faults: []check.Fault{{Name: "wipe 10.10.10.1", Hosts: on}, {Name: "wipe leader", Hosts: on}}}
	require.Equal(t, []string{
		"wipe 10.10.10.1 at 0.0 s, until the end",
		"wipe leader (10.10.10.1) at 0.0 s, until the end",
	}, FaultLines(&sum))
}
