package labs

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

// raisesPriority needs a privilege that the root of the embedded lab lacks.
const raisesPriority = `ssh 10.10.10.10 'sudo ionice -c2 -n0 -p $(pgrep -x etcd)'`

// runFiles runs scenario files, given by name, and returns their results and the JUnit file.
func runFiles(t *testing.T, spec runner.SuiteSpec, files map[string]string) (map[string]execute.Result, string) {
	spec.Pattern, spec.Report = t.TempDir(), t.Output()
	spec.PlaySpec = execute.PlaySpec{Seed: 1, Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t)}
	for name, text := range files {
		require.NoError(t, os.WriteFile(filepath.Join(spec.Pattern, name+".yml"), []byte(text), 0o644))
	}
	res, err := runner.RunSuite(t.Context(), spec)
	require.NoError(t, err)
	results := map[string]execute.Result{}
	for _, r := range res.Results {
		results[r.Scenario.Name] = r
	}
	junit, err := res.JUnit(spec)
	require.NoError(t, err)
	return results, string(junit)
}

func TestScriptFallsBackToTheContainerLab(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedRootLab(t)
	spec := labtest.ContainerSuite(t)
	spec.Lab = ""
	results, junit := runFiles(t, spec, map[string]string{
		// The run on the embedded lab must not leave its lock behind.
		"any-lab":    "script: mkdir lock || exit; trap 'rmdir lock' EXIT; " + raisesPriority + " || sleep 60",
		"chosen-lab": "lab: embedded\nscript: " + raisesPriority,
	})
	require.Equal(t, result.Pass, results["any-lab"].Verdict, results["any-lab"].Reasons)
	require.Contains(t, results["any-lab"].Summary.Rerun, "-lab=container")
	require.Contains(t, junit, `name="lab" value="container, because the embedded lab does not support a privilege of root`)
	require.Equal(t, result.Unknown, results["chosen-lab"].Verdict)
}

// The spec has no directory for a container lab, so none can start.
func TestOnlyDenialsOfRootAreLimitsOfTheLab(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedRootLab(t)
	results, _ := runFiles(t, runner.SuiteSpec{}, map[string]string{
		"root":         `script: ssh 10.10.10.10 'sudo ionice -c2 -n0 -p $(pgrep -x etcd) 2>/dev/null'`,
		"without-sudo": `script: ssh 10.10.10.10 chown dba /etc/etcd`,
		"below-root":   `script: ssh root@10.10.10.10 sudo -u etcd chown etcd /etc`,
	})
	require.Equal(t, result.Unknown, results["root"].Verdict)
	require.Contains(t, results["root"].Reasons[0], "a privilege of root on 10.10.10.10 (ionice:")
	require.Contains(t, results["root"].Reasons[1], "the container lab cannot run the scenario")
	require.Equal(t, result.Violation, results["without-sudo"].Verdict)
	require.Equal(t, result.Violation, results["below-root"].Verdict)
}
