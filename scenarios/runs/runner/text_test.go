package runner

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func TestInvariantsThatNoScenarioEvaluatedAreReported(t *testing.T) {
	sum := result.Summary{Invariants: []result.InvariantUse{{Name: "early", Step: "add-learner", Evaluated: 1, Suspended: 0}, {Name: "under-fault", Step: "promote", Evaluated: 0, Suspended: 1}, {Name: "late", Step: "refresh-config", Evaluated: 0, Suspended: 0}}}
	other := result.Summary{Invariants: []result.InvariantUse{{Name: "early", Step: "add-learner", Evaluated: 0, Suspended: 0}, {Name: "under-fault", Step: "promote", Evaluated: 2, Suspended: 0}}}
	add := scenario.Scenario{Procedure: "addMember " + fake.Host13}
	res := SuiteResult{Results: []execute.Result{{Scenario: add, Summary: sum}, {Scenario: add, Summary: other}}}
	text := res.Text(SuiteSpec{})
	require.Contains(t, text, "NEVER EVALUATED addMember: invariant late (step refresh-config was not reached)\n")
	require.Equal(t, 1, strings.Count(text, "NEVER EVALUATED"))
}

func TestFailureOfAScriptHasNoWordsForProcedures(t *testing.T) {
	const command = "script ./a.sh"
	faults, err := scenario.ParseFaults("crash:leader", command)
	require.NoError(t, err)
	r := execute.Result{Scenario: scenario.Scenario{Procedure: command, Strikes: faults}, Verdict: result.Violation}
	r.Summary.Procedures = []result.Procedure{
		{Command: "createCluster", Output: "01", Verdict: result.Pass},
		{Command: command, Output: "02", Verdict: result.Violation, Status: 1},
	}
	text := Failure(r, "")
	require.Contains(t, text, "02.err: script ./a.sh: status 1")
	require.NotRegexp(t, "step|procedure", text)
}
