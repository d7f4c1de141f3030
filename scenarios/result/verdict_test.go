package result

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExpectedViolations(t *testing.T) {
	verdict := func(found ...Finding) Verdict {
		s := Summary{Verdict: Pass, ExpectedViolations: []string{"voters"}, Checks: found}
		for _, f := range found {
			if f.Verdict != Pass {
				BlameFinding(&s, f)
			}
		}
		RequireViolations(&s)
		return s.Verdict
	}
	voters := func(v Verdict) Finding { return Finding{Checker: "voters", Verdict: v} }
	require.Equal(t, Pass, verdict(voters(Violation)))
	require.Equal(t, Violation, verdict(voters(Pass)))
	require.Equal(t, Infra, verdict(voters(Infra)))
	require.Equal(t, Violation, verdict(voters(Violation), Finding{Checker: "linearizable", Verdict: Violation}))
}

func TestWorse(t *testing.T) {
	for _, tt := range []struct{ a, b, want Verdict }{
		{Pass, Pass, Pass}, {Pass, Unknown, Unknown}, {Unknown, Violation, Violation},
		{Infra, Unknown, Infra}, {Violation, Infra, Violation}, {Skipped, Pass, Skipped},
	} {
		require.Equal(t, tt.want, Worse(tt.a, tt.b))
		require.Equal(t, tt.want, Worse(tt.b, tt.a))
	}
}
