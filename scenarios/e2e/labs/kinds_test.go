package labs

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/lab/container"
	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/runs/rehearse"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

// A loopback lab runs process faults, and skips the others with a reason.
func TestLoopbackLab(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	var report strings.Builder
	res, err := runner.RunSuite(t.Context(), runner.SuiteSpec{PlaySpec: labtest.PlaySpec(t), Lab: "loopback", Report: &report,
		Pattern: "power-lost-once-promoted,leader-isolated-at-promote,disk-full-on-newcomer"})
	require.NoError(t, err)
	require.Equal(t, 1, strings.Count(report.String(), embedded.LoopbackLimits))
	require.Len(t, res.Results, 3)
	for _, r := range res.Results {
		if r.Scenario.Name == "power-lost-once-promoted" {
			require.Equal(t, result.Pass, r.Verdict, r.Reasons)
			require.Equal(t, result.Pass, r.Strikes[0].Verdict)
			continue
		}
		require.Equal(t, result.Skipped, r.Verdict, r.Reasons)
		require.Contains(t, strings.Join(r.Reasons, " "), "faults need namespaces")
	}
}

// This is how a rehearsal runs on macOS, where Docker's networks are in a virtual machine.
func TestRehearseOnContainersBehindAGate(t *testing.T) {
	testenv.Slow(t)
	if _, err := container.Answers(t.Context()); err != nil {
		t.Skip("NOT TESTED: this test needs Docker:", err)
	}
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	root, err := os.MkdirTemp("", "gate") // sockets need a short path
	require.NoError(t, err)
	t.Cleanup(func() { require.NoError(t, os.RemoveAll(root)) })
	inventory, spares := rig.BuiltIn()
	sum, err := rehearse.Rehearse(t.Context(), rehearse.RehearseSpec{
		Inventory: inventory, Args: []string{"addMember", spares[0]}, LabSpec: rehearse.LabSpec{Executable: labtest.Program(t), Out: t.TempDir(), Rate: 20, Lab: "container", Machines: rig.MachineSpec{Root: root, Cache: cache + "/etcdrill/images", Path: os.Getenv("PATH"), Gate: true}},
	})
	require.NoError(t, err)
	require.Equal(t, result.Pass, sum.Verdict, sum.Reasons)
	require.Positive(t, sum.AckedWrites)
}
