package result

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTheCauseComesFirst(t *testing.T) {
	var s Summary
	BlameFinding(&s, Finding{Checker: "no-acked-write-lost", Verdict: Unknown, Reason: "no answer"})
	Blame(&s, Violation, "script: status 1")
	SortReasons(&s)
	require.False(t, StartsWithCause(s.Reasons))
	BlameFinding(&s, Finding{Checker: QuorumCheck, Verdict: Violation, Reason: "27 s"})
	BlameFinding(&s, Finding{Checker: DiagnosisCheck, Verdict: Violation, Reason: "etcd exits"})
	SortReasons(&s)
	require.Equal(t, []string{"status: etcd exits", "quorum-kept: 27 s", "script: status 1", "no-acked-write-lost: no answer"}, s.Reasons)
	require.True(t, StartsWithCause(s.Reasons))
}
