package labs

import (
	"flag"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/execute"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

var etcdBugs = flag.Bool("etcd-bugs", false, "run TestKnownEtcdBugs, which builds several releases of etcd")

// Each scenario of docs/development/suites.md fails for its reason on the release that it names, and
// passes on a fixed one.
func TestKnownEtcdBugs(t *testing.T) {
	if !*etcdBugs {
		t.Skip("NOT TESTED: it needs -etcd-bugs")
	}
	for issue, reason := range map[string]string{
		"14370": "no-acked-write-lost", "14685": "data-corrupt", "15220": "before the event", "18089": `did not print "DELETE"`, "19557": "too many learner members",
	} {
		t.Run(issue, func(t *testing.T) {
			run := func(version string) execute.Result {
				spec := runner.SuiteSpec{Lab: "embedded"}
				if issue == "19557" {
					spec = labtest.ContainerSuite(t)
				}
				spec.Pattern, spec.Etcd, spec.Report = "../../etcd-bugs/"+issue+".yml", version, t.Output()
				spec.PlaySpec = execute.PlaySpec{Seed: 1, Executable: labtest.Program(t), Root: t.TempDir(), Out: labtest.OutputDir(t), Cache: labtest.EtcdCache(t)}
				res, err := runner.RunSuite(t.Context(), spec)
				require.NoError(t, err)
				return res.Results[0]
			}
			affected := run("")
			require.Equal(t, result.Violation, affected.Verdict)
			require.Contains(t, strings.Join(affected.Reasons, "\n")+affected.Summary.Text(), reason)
			require.Equal(t, result.Pass, run("3.5.37").Verdict)
		})
	}
}
