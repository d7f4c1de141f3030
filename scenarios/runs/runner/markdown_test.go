package runner

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestMarkdownSummary(t *testing.T) {
	res := SuiteResult{Verdict: result.Violation, Results: []execute.Result{
		{Scenario: scenario.Scenario{Name: "good"}, Verdict: result.Pass, Summary: result.Summary{AckedWrites: 12, MaxWriteGapMS: 30}},
		{Scenario: scenario.Scenario{Name: "bad"}, Verdict: result.Violation, Reasons: []string{"a | <b>\n```\n# c"}},
	}}
	text := res.markdown(SuiteSpec{Pattern: "s/"})
	require.Contains(t, text, "| violation | bad | - | - | - | 0 s | a \\| \\<b\\> |\n| pass | good | 12 | 0 | 30 ms |")
	require.NotRegexp(t, "(?m)^ {0,3}(```|# c)", text)
}
