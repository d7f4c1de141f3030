package result

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCircumstancesJoinTheFirstViolationWithoutACause(t *testing.T) {
	var s Summary
	record(&s, QuorumCheck, Violation, "5 s")
	record(&s, "voters", Violation, "3, expected 4\nmore")
	record(&s, "members", Violation, "3, expected 4")
	AddCircumstances(&s, nil)
	AddCircumstances(&s, []string{"a is down", "b is a learner"})
	want := []string{"quorum-kept: 5 s", "voters: 3, expected 4; at the end, a is down, and b is a learner\nmore", "members: 3, expected 4"}
	require.Equal(t, want, s.Reasons)
	require.Equal(t, want[1], reasonOf(s.Blamed[1]))
}
