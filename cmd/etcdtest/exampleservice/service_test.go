package main

import (
	"context"
	"flag"
	"fmt"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/cmd/etcdtest"
	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios"
)

var seeds = flag.Int64("seeds", 1, "on how many seeds each bug must be found")

var patterns = scenarios.WorkloadOptions{
	Leader: "working as the leader", Lease: leaseSeconds * time.Second,
	Key: configKey, Sees: `config is (\d+)`,
}

func TestSurvivesClientFaults(t *testing.T) {
	testenv.Slow(t)
	etcdtest.RunClientFaults(t, patterns, func(ctx context.Context, in etcdtest.Instance) error {
		return run(ctx, in.Config, in.Name, "")
	})
}

func TestEachBugIsFound(t *testing.T) {
	testenv.Slow(t)
	program := filepath.Join(t.TempDir(), "service")
	out, err := exec.CommandContext(t.Context(), "go", "build", "-o", program, ".").CombinedOutput()
	require.NoError(t, err, "%s", out)
	for _, c := range []struct {
		bug              bug
		situation, check string
	}{
		{ignoresLostSession, "instance-isolated", "one-leader"},
		{ignoresLostSession, "instance-paused", "one-leader"},
		{ignoresCompaction, "watch-compacted", "sees-latest"},
		{ignoresClosedWatch, "member-isolated", "sees-latest"},
		{ignoresNoLeader, "member-isolated", "sees-latest"},
		{keepsEndpoints, "migration", "sees-latest"},
		{trustsRevisions, "restore-by-hand", "sees-latest"},
	} {
		spec := scenarios.SuiteSpec{Pattern: "client-faults." + c.situation, Workload: program + " -bug=" + string(c.bug), WorkloadOptions: patterns}
		selected, err := spec.Select(t.Context())
		require.NoError(t, err)
		sc := selected[0]
		sc.Violations = []string{c.check}
		for seed := range *seeds {
			t.Run(fmt.Sprint(c.bug, ",", c.situation, ",", seed+1), func(t *testing.T) {
				t.Parallel()
				etcdtest.RunScenario(t, sc, etcdtest.WithSeed(seed+1))
			})
		}
	}
}
