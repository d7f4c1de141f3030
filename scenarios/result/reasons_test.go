package result

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func record(s *Summary, checker string, v Verdict, reason string) {
	f := Finding{Checker: checker, Verdict: v, Reason: reason}
	s.Checks = append(s.Checks, f)
	BlameFinding(s, f)
}

func TestTheCauseComesFirst(t *testing.T) {
	var s Summary
	Blame(&s, Infra, "take the lab down: busy")
	Blame(&s, Violation, "script: status 1")
	Conclude(&s)
	require.False(t, StartsWithCause(&s))
	record(&s, QuorumCheck, Violation, "27 s")
	BlameFinding(&s, Finding{Checker: DiagnosisCheck, Verdict: Violation, Reason: "etcd exits"})
	Conclude(&s)
	require.Equal(t, []string{"status: etcd exits", "quorum-kept: 27 s", "script: status 1", "take the lab down: busy"}, s.Reasons)
	require.True(t, StartsWithCause(&s))
}

func TestConsequencesAreNoFurtherReasons(t *testing.T) {
	var s Summary
	record(&s, "no-acked-write-lost", Unknown, "no answer")
	Conclude(&s)
	require.Equal(t, []string{"no-acked-write-lost: no answer"}, s.Reasons, "without a violation, the doubt is the result")
	require.Equal(t, Unknown, s.Verdict)

	Blame(&s, Violation, "script: status 1")
	Blame(&s, Unknown, "crash leader was never triggered")
	Conclude(&s)
	require.Equal(t, []string{"script: status 1"}, s.Reasons)
	require.Len(t, s.Blamed, 1)
	require.Equal(t, Skipped, s.Checks[0].Verdict)
}

func TestExpectedWriteFailureExcusesOnlyTheHashes(t *testing.T) {
	for undecided, want := range map[string]Verdict{"hashes-agree": Pass, "linearizable": Unknown} {
		s := Summary{Verdict: Pass, ExpectedViolations: []string{WritesCheck}}
		record(&s, undecided, Unknown, "database space exceeded")
		record(&s, WritesCheck, Violation, "the cluster rejects every write")
		Conclude(&s)
		require.Equal(t, want, s.Verdict, undecided)
	}
}
