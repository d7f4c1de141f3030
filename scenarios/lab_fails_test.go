package scenarios

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/fault"
	"github.com/etcdrill/etcdrill/sop/host"
)

func hollowStage(t *testing.T, gone bool) *executor {
	t.Helper()
	dir := t.TempDir()
	return &executor{evidence: evidence{dir: runDir(dir), summary: &Summary{Verdict: Pass}, rig: &Rig{backend: hollow{dir: dir, gone: gone}}}}
}

// A failure of the lab during a check is an infrastructure error, not a violation.
func TestLabFails(t *testing.T) {
	late := fmt.Errorf("ask the member: %w", context.DeadlineExceeded)
	for name, row := range map[string]struct {
		found error
		gone  bool
		want  Verdict
	}{
		"a finding":                       {errors.New("it is off the list"), false, Violation},
		"a finding in a lab that is gone": {errors.New("it does not answer"), true, Infra},
		"a host that cannot be asked":     {fmt.Errorf("look: %w", host.ErrUnreachable), false, Infra},
		"no answer in time":               {late, false, Infra},
		"no answer where one is due":      {fmt.Errorf("%w: %w", fault.ErrBroken, late), false, Violation},
	} {
		t.Run(name, func(t *testing.T) {
			s := hollowStage(t, row.gone)
			p := &scenarioRunner{injector: &injector{}, sc: Scenario{Inspections: []Inspection{{"x", func(context.Context, *evidence) error { return row.found }}}}}
			require.NoError(t, p.rest(t.Context(), s, Outcome{}))
			require.Equal(t, row.want, s.summary.Verdict)
			require.Equal(t, row.want, s.summary.Checks[0].Verdict)
		})
	}
	t.Run("no certificate for the load", func(t *testing.T) {
		s := hollowStage(t, false)
		s.play(t.Context(), []invocation{{loaded: true}})
		require.Equal(t, Infra, s.summary.Verdict, "%v", s.summary.Reasons)
	})
}

// A scenario whose faults the lab does not support is recorded as skipped.
func TestSkippedIsKept(t *testing.T) {
	s := hollowStage(t, false)
	p := &scenarioRunner{sc: Scenario{Procedure: "restart", Strikes: []Strike{{Fault: fault.DiskFull(fault.Leader)}}}}
	invocations, err := p.invocations(t.Context(), s)
	require.NoError(t, err)
	require.Empty(t, invocations)
	require.Equal(t, Skipped, s.summary.Verdict)
}
