package runbooks

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/runs/runner"
)

// etcd refuses to add a member in the first five seconds of any other. These scripts do not retry.
func TestScriptIsNotRefusedBecauseItsLabIsNew(t *testing.T) {
	testenv.Slow(t)
	labtest.NeedNamespaces(t)
	const addsLearner = `script: etcdctl member add spare --learner --peer-urls=http://10.10.10.13:2380
hosts: [10.10.10.13]
expect: {members: 4, voters: 3}
`
	setups := map[string]string{
		"created":   "",
		"layout":    "layout: percona",
		"restarted": "before: [shell: for n in 10 11 12; do ssh 10.10.10.$n sudo systemctl restart etcd; done]",
	}
	dir := t.TempDir()
	for name, setup := range setups {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name+".yml"), []byte(addsLearner+setup), 0o644))
	}
	sums := labtest.RunScenarios(t, runner.SuiteSpec{Lab: "embedded"}, dir)
	for name := range setups {
		require.Equal(t, result.Pass, sums[name].Verdict, sums[name].Text())
	}
}
