package labs

import (
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/rig/layout"
)

// idleScenario lasts longer than status waits for anything: it gives a service or an activity up to a minute.
const idleScenario = "script: sleep 62\nload: {rate: 5, clients: 1}\n"

// A script that does nothing gets no warning, whichever tool has installed the cluster.
func TestDoingNothingPassesStrictly(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	labtest.NeedNamespaces(t)
	const database = "    pg-a:\n      hosts: {10.10.10.12: {pg_seq: 1, pg_role: primary, pg_cluster: pg-a}}\n"
	dir := t.TempDir()
	require.NoError(t, os.WriteFile(filepath.Join(dir, "site.yml"), []byte(rig.BuiltInInventory+database), 0o644))
	starts := map[string]string{"pigsty": "inventory: site.yml"}
	for _, l := range layout.All() {
		starts[l.Name] = "layout: " + l.Name
	}
	var labs sync.WaitGroup // they all wait at the same time, whatever -parallel is
	defer labs.Wait()
	for name, start := range starts {
		file := filepath.Join(dir, name+".yml")
		require.NoError(t, os.WriteFile(file, []byte(idleScenario+start), 0o644))
		labs.Go(func() {
			t.Run(name, func(t *testing.T) {
				sum := labtest.RunEmbedded(t, file)[name]
				require.Equal(t, result.Pass, sum.Verdict, sum.Text())
				require.Contains(t, sum.Checks, result.Finding{Checker: "margins-kept", Verdict: result.Pass})
				require.Empty(t, sum.Warnings)
			})
		})
	}
}
