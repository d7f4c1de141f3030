package runner

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
)

func TestStrict(t *testing.T) {
	t.Parallel()
	warned := execute.Result{Verdict: result.Pass, Summary: result.Summary{Verdict: result.Pass, Warnings: []result.Finding{{Checker: "keys-kept", Verdict: result.Warning, Reason: "1 key was deleted"}}}}
	skipped := execute.Result{Verdict: result.Skipped, Reasons: []string{"it needs -lab=container"}}
	strict := SuiteSpec{Strict: true}
	for reason, r := range map[string]execute.Result{"keys-kept: 1 key was deleted": warned, "it needs -lab=container": skipped} {
		require.Equal(t, r, SuiteSpec{}.applyStrict(t.Context(), r))
		failed := strict.applyStrict(t.Context(), r)
		require.Equal(t, result.Violation, failed.Verdict)
		require.Contains(t, FirstReason(failed), reason)
		require.Contains(t, execute.RerunCommand(failed, ""), " -strict")
	}
	require.Equal(t, result.Pass, strict.applyStrict(t.Context(), execute.Result{Verdict: result.Pass}).Verdict)
	skipped.Scenario.FinalState = map[string]string{}
	require.Equal(t, result.Skipped, strict.applyStrict(t.Context(), skipped).Verdict, "a kill point that the run did not need")
}

func TestStrictAllowsOnlyWhatTheScenarioExpects(t *testing.T) {
	t.Parallel()
	var sc scenario.Scenario
	sc.Warnings = []string{"keys-kept"}
	sc.SkippedOn = []string{"embedded"}
	warned := func(name string) execute.Result {
		summary := result.Summary{Warnings: []result.Finding{{Checker: name}}}
		return execute.Result{Scenario: sc, Verdict: result.Pass, Summary: summary}
	}
	skipped := execute.Result{Scenario: sc, Verdict: result.Skipped, Reasons: []string{"it needs another lab"}}
	verdict := func(lab string, r execute.Result) result.Verdict {
		return SuiteSpec{Strict: true, Lab: lab}.applyStrict(t.Context(), r).Verdict
	}
	require.Equal(t, result.Pass, verdict("embedded", warned("keys-kept")))
	require.Equal(t, result.Violation, verdict("embedded", warned("clients")))
	require.Equal(t, result.Skipped, verdict("embedded", skipped))
	require.Equal(t, result.Violation, verdict("container", skipped))
}

func TestRunDoesNotPassWithoutAScenarioOfTheUser(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		file      string
		skippedOn []string
		want      result.Verdict
	}{
		"a file":                           {file: "b.yml", want: result.Unknown},
		"a file that expects it":           {file: "b.yml", skippedOn: []string{"loopback"}, want: result.Pass},
		"a file that expects it elsewhere": {file: "b.yml", skippedOn: []string{"embedded"}, want: result.Unknown},
		"a built-in scenario":              {want: result.Pass},
	} {
		skipped := execute.Result{Scenario: scenario.Scenario{Name: "b"}, Verdict: result.Skipped, Reasons: []string{"it needs namespaces"}}
		skipped.Scenario.File = c.file
		skipped.Scenario.SkippedOn = c.skippedOn
		res := SuiteResult{Results: []execute.Result{{Verdict: result.Pass}, skipped}}
		var report strings.Builder
		spec := SuiteSpec{Lab: "loopback", Report: &report}
		spec.Out = t.TempDir()

		require.NoError(t, spec.conclude(t.Context(), &res, time.Now()))
		require.Equal(t, c.want, res.Verdict, name)
		require.Equal(t, c.want == result.Unknown, strings.Contains(report.String(), "the run cannot pass without b;"), name)
	}
}
