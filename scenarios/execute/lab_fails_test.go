package execute

import (
	"context"
	"errors"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

func executorOnFakeLab(t *testing.T) *Executor {
	t.Helper()
	dir := t.TempDir()
	ex := &Executor{Evidence: judge.Evidence{Dir: result.Dir(dir), Summary: &result.Summary{Verdict: result.Pass}, Rig: &rig.Rig{Backend: fake.Lab{Root: dir}}}}
	ex.Executor = ex
	return ex
}

func TestFailedSetUpIsNoViolation(t *testing.T) {
	row := func(name string, phases Phases, want result.Verdict) {
		ex := executorOnFakeLab(t)
		ex.runPhases(t.Context(), phases)
		ex.voidIfSetUpFailed()
		require.Equal(t, want, ex.Summary.Verdict, name)
		require.Len(t, ex.Summary.Reasons, 1, name)
	}
	fails := Action{Do: func(context.Context, *Executor) error { return errors.New("invalid group") }}
	asserted := fails
	asserted.isAssertion = true
	row("the lab's own step fails", Phases{SetUp: []Step{fails}, Test: []Step{fails}}, result.Infra)
	row("a command of before fails", Phases{SetUp: []Step{asserted}}, result.Violation)
	row("the test fails", Phases{Test: []Step{fails}}, result.Violation)
	row("the load has no certificate", Phases{Test: []Step{LoadAlone(0)}}, result.Infra)
}

// A scenario whose faults the lab does not support is recorded as skipped.
func TestSkippedIsKept(t *testing.T) {
	ex := executorOnFakeLab(t)
	p := &scenarioRunner{sc: scenario.Scenario{Procedure: "restart", Strikes: []scenario.Strike{{Fault: fault.DiskFull(fault.Leader)}}}}
	phases, err := p.phases(t.Context(), ex)
	require.NoError(t, err)
	require.Zero(t, phases)
	require.Equal(t, result.Skipped, ex.Summary.Verdict)
}
