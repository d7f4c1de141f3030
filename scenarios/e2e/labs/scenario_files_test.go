package labs

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
	"github.com/etcdrill/etcdrill/scenarios/scenario/file"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// runScenarioFiles runs the files of a directory in embedded labs, as a slow and parallel test.
func runScenarioFiles(t *testing.T, dir string) []execute.Result {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	t.Parallel()
	res, err := runner.RunSuite(t.Context(), runner.SuiteSpec{Pattern: dir,
		PlaySpec: execute.PlaySpec{Seed: 1, Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t)}})
	require.NoError(t, err)
	return res.Results
}

// Each kind of expectation can fail.
func TestScenarioFilesInLabs(t *testing.T) {
	results := runScenarioFiles(t, "testdata/files/")
	got := map[string]execute.Result{}
	for _, r := range results {
		got[r.Scenario.Name] = r
	}
	require.Equal(t, result.Pass, got["stops-halfway"].Verdict, got["stops-halfway"].Reasons)
	var failed []string
	for _, f := range got["wrong-expectations"].Summary.Blamed {
		failed = append(failed, f.Checker)
	}
	require.ElementsMatch(t, []string{"voters", "members", "first-line-fails", "max-write-gap"}, failed, got["wrong-expectations"].Reasons)
}

// A member that was stopped in the capture is not held against the scenario.
func TestScenarioFilesFromCapture(t *testing.T) {
	results := runScenarioFiles(t, "testdata/from/")
	require.Len(t, results, 2)
	for _, r := range results {
		require.Equal(t, result.Pass, r.Verdict, r.Reasons)
	}
}

// The script that scenario:init writes passes, without a warning.
func TestStarterScriptPasses(t *testing.T) {
	inv, err := inventory.Read("testdata/layouts/inventory.yml")
	require.NoError(t, err)
	dir := t.TempDir()
	_, err = file.WriteStarters(t.Context(), dir, inv, "etcd", scenarios.Schema)
	require.NoError(t, err)
	r := runScenarioFiles(t, filepath.Join(dir, "runbook.yml"))[0]
	require.Equal(t, result.Pass, r.Verdict, r.Reasons)
	require.Empty(t, r.Summary.Warnings)
}

// The script of the GitHub Action, with a program that prints its arguments.
func TestActionScript(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	action, err := filepath.Abs("../../../.github/actions/scenarios")
	require.NoError(t, err)
	require.NoError(t, os.MkdirAll(filepath.Join(dir, ".etcdrill/runs/earlier"), 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(dir, "program"), []byte("#!/bin/sh\nprintf '[%s]' \"$@\"; mkdir .etcdrill/runs/new; exit 4\n"), 0o644))
	// Another test may fork while the file is open for writing, so a child makes the copy that runs.
	cmd := exec.CommandContext(t.Context(), "sh", "-c", `install program etcdrill && "$GITHUB_ACTION_PATH/run.sh"`)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GITHUB_ACTION_PATH="+action, "RUNNER_TEMP="+dir, "GITHUB_OUTPUT=output", "GITHUB_STEP_SUMMARY=summary",
		"INPUT_SCENARIOS=a b; $(touch x)", "INPUT_INVENTORY=my *.yml", "INPUT_LAB=embedded", "INPUT_SHARD=2/4", "INPUT_SEED=1", "INPUT_STRICT=true", "INPUT_ETCDRILL=./etcdrill", "INPUT_SUDO=false", "INPUT_ARTIFACT=e")
	out, _ := cmd.CombinedOutput()
	require.Equal(t, 4, cmd.ProcessState.ExitCode(), "%s", out)
	require.Contains(t, string(out), "[scenario:run][a b; $(touch x)][-inventory=my *.yml][-lab=embedded][-shard=2/4][-seed=1][-strict]")
	output, err := os.ReadFile(filepath.Join(dir, "output"))
	require.NoError(t, err)
	require.Contains(t, string(output), "artifact=e-embedded-2-of-4\n")
	results := strings.TrimPrefix(strings.Split(string(output), "\n")[0], "results=")
	require.DirExists(t, filepath.Join(results, "new"))
	require.NoDirExists(t, filepath.Join(results, "earlier"))
	summary, err := os.ReadFile(filepath.Join(dir, "summary"))
	require.NoError(t, err)
	require.Contains(t, string(summary), "no scenario was run")
}
