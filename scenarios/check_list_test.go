package scenarios

import (
	"regexp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestEveryCheckIsListed(t *testing.T) {
	t.Parallel()
	builtIn, err := All("", 0)
	require.NoError(t, err)
	script := Scenario{Procedure: "script true", Inspections: []Inspection{memberCount(allMembers, 1), memberCount(onlyVoters, 1)}}
	script.extras.maxWriteGap = time.Second
	list, number := CheckList(), regexp.MustCompile(`[0-9.]+$`)
	for _, sc := range append(builtIn, script) {
		for _, name := range sc.checkNames() {
			if prefix := number.ReplaceAllString(name, ""); prefix != name {
				require.Contains(t, list, "| `"+prefix)
			} else {
				require.Contains(t, list, "| `"+name+"` |")
			}
		}
	}
}

func TestStrict(t *testing.T) {
	t.Parallel()
	warned := Result{Verdict: Pass, Summary: Summary{Verdict: Pass, Warnings: []Finding{{"keys-kept", Warning, "1 key was deleted"}}}}
	skipped := Result{Verdict: Skipped, Reasons: []string{"it needs -lab=container"}}
	strict := SuiteSpec{Strict: true}
	for reason, r := range map[string]Result{"keys-kept: 1 key was deleted": warned, "it needs -lab=container": skipped} {
		require.Equal(t, r, SuiteSpec{}.strictly(t.Context(), r))
		failed := strict.strictly(t.Context(), r)
		require.Equal(t, Violation, failed.Verdict)
		require.Contains(t, failed.firstReason(), reason)
		require.Contains(t, failed.rerun(""), " -strict")
	}
	require.Equal(t, Pass, strict.strictly(t.Context(), Result{Verdict: Pass}).Verdict)
	skipped.Scenario.extras.like = map[string]string{}
	require.Equal(t, Skipped, strict.strictly(t.Context(), skipped).Verdict, "a kill point that the run did not need")
}
