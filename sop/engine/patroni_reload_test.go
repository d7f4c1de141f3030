package engine

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine/perform"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
)

func TestReloadThatRunsOutOfTime(t *testing.T) {
	reload := func(unitState string) error {
		r := newStubRun(t, viewtest.Voters(1).View())
		h := r.hosts[viewtest.A]
		h.doErr = context.DeadlineExceeded
		h.facts.Units[config.PatroniUnit] = host.Unit{Active: unitState}
		ctx, stop := context.WithTimeout(t.Context(), 0)
		defer stop()
		return perform.ReloadPatroni(ctx, r.observer, plan.TellPatroni{Host: h.name}, r.view)
	}
	require.ErrorAs(t, reload("reloading"), &perform.HarmlessFailure{})
	require.ErrorIs(t, reload("active"), context.DeadlineExceeded, "it may not have been sent")
}

func TestScriptAbovePatroniGetsNoSignal(t *testing.T) {
	belowScript := viewtest.FactsOf(viewtest.A, func(f *host.Facts) {
		f.Units[config.PatroniUnit] = host.Unit{Active: "active", PID: 10}
		f.Processes = map[string][]host.Process{"patroni": {{PID: 11, Unit: config.PatroniUnit}}}
	})
	r := newStubRun(t, viewtest.Voters(1).Edit(belowScript).View())
	err := perform.ReloadPatroni(t.Context(), r.observer, plan.TellPatroni{Host: viewtest.A}, r.view)
	require.ErrorAs(t, err, &perform.HarmlessFailure{})
	require.ErrorContains(t, err, "make Patroni the main process")
	require.Empty(t, r.hosts[viewtest.A].done)
}
