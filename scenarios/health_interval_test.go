package scenarios_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios"
)

// The text of this script does not show that it removes a member, so it starts before etcd accepts that.
func TestScriptIsNotRefusedBecauseItsLabIsNew(t *testing.T) {
	testenv.Slow(t)
	scenarios.NeedNamespaces(t)
	file := filepath.Join(t.TempDir(), "hidden.yml")
	require.NoError(t, os.WriteFile(file, []byte(`script: |
  verb=remove
  id=$(etcdctl member list | grep -F //10.10.10.12: | cut -d, -f1)
  etcdctl --endpoints=https://10.10.10.10:2379 member $verb $id
expect: {voters: 2}
`), 0o644))
	res, err := scenarios.RunSuite(t.Context(), scenarios.SuiteSpec{Pattern: file, Lab: "embedded",
		PlaySpec: scenarios.PlaySpec{Seed: 1, Executable: executable(t), Root: t.TempDir(), Out: keep(t)}})
	require.NoError(t, err)
	require.Equal(t, scenarios.Pass, res.Verdict, res.Results[0].Summary.Text())
}
