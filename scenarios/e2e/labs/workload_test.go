package labs

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/result"
)

func TestHowAWorkloadEnds(t *testing.T) {
	results := runScenarioFiles(t, "testdata/workloads/")
	exits, neverReady, restarts := results[0], results[1], results[2]

	require.Equal(t, result.Violation, exits.Verdict)
	require.Equal(t, "workload: instance-1 exited with status 3: the real error\nstarted\nthe real error", exits.Reasons[0])
	page, err := os.ReadFile(result.Dir(exits.Dir).Path(result.ReportFile))
	require.NoError(t, err)
	require.Contains(t, string(page), "Output of the workload around")

	require.Equal(t, result.Unknown, neverReady.Verdict)
	require.Contains(t, strings.Join(neverReady.Reasons, "\n"), "no line that matches ready; its last line: starting")

	require.Equal(t, result.Pass, restarts.Verdict, restarts.Reasons)
	var instances []result.Instance
	require.NoError(t, result.Dir(restarts.Dir).Read(result.WorkloadFile, &instances))
	require.Greater(t, len(instances[1].Runs), 1)
}
