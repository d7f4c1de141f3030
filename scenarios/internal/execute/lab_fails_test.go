package execute

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/scenarios/internal/judge"
	"github.com/etcdrill/etcdrill/scenarios/internal/result"
	"github.com/etcdrill/etcdrill/scenarios/internal/rig"
	"github.com/etcdrill/etcdrill/scenarios/internal/scenario"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/host"
)

func executorOnFakeLab(t *testing.T, gone bool) *Executor {
	t.Helper()
	dir := t.TempDir()
	return &Executor{Evidence: judge.Evidence{Dir: result.Dir(dir), Summary: &result.Summary{Verdict: result.Pass}, Rig: &rig.Rig{Backend: fake.Lab{Root: dir, Unreachable: gone}}}}
}

// A failure of the lab during a check is an infrastructure error, not a violation.
func TestLabFails(t *testing.T) {
	late := fmt.Errorf("ask the member: %w", context.DeadlineExceeded)
	for name, row := range map[string]struct {
		found error
		gone  bool
		want  result.Verdict
	}{
		"a finding":                       {errors.New("it is off the list"), false, result.Violation},
		"a finding in a lab that is gone": {errors.New("it does not answer"), true, result.Infra},
		"a host that cannot be asked":     {fmt.Errorf("look: %w", host.ErrUnreachable), false, result.Infra},
		"no answer in time":               {late, false, result.Infra},
		"no answer where one is due":      {fmt.Errorf("%w: %w", fault.ErrBroken, late), false, result.Violation},
	} {
		t.Run(name, func(t *testing.T) {
			ex := executorOnFakeLab(t, row.gone)
			p := &scenarioRunner{injector: &Injector{}, sc: scenario.Scenario{Inspections: []judge.Inspection{judge.NewInspection("x", func(context.Context, *judge.Evidence) error { return row.found })}}}
			require.NoError(t, p.finalChecks(t.Context(), ex, rig.Outcome{}))
			require.Equal(t, row.want, ex.Summary.Verdict)
			require.Equal(t, row.want, ex.Summary.Checks[0].Verdict)
		})
	}
	t.Run("no certificate for the load", func(t *testing.T) {
		ex := executorOnFakeLab(t, false)
		ex.runAll(t.Context(), []Invocation{{UnderLoad: true}})
		require.Equal(t, result.Infra, ex.Summary.Verdict, "%v", ex.Summary.Reasons)
	})
}

// A scenario whose faults the lab does not support is recorded as skipped.
func TestSkippedIsKept(t *testing.T) {
	ex := executorOnFakeLab(t, false)
	p := &scenarioRunner{sc: scenario.Scenario{Procedure: "restart", Strikes: []scenario.Strike{{Fault: fault.DiskFull(fault.Leader)}}}}
	invocations, err := p.invocations(t.Context(), ex)
	require.NoError(t, err)
	require.Empty(t, invocations)
	require.Equal(t, result.Skipped, ex.Summary.Verdict)
}
