package execute

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/judge"
	"github.com/etcdrill/etcdrill/scenarios/result"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// The inventory is checked after a run only if it listed the members before the run and the
// run was allowed to edit it.
func TestWhoAnswersForTheInventory(t *testing.T) {
	three, _ := rig.BuiltIn()
	four, err := inventory.AddHost(three, "etcd", "10.10.10.13", 4)
	require.NoError(t, err)
	for _, c := range []struct {
		production []byte
		typed      string
		want       result.Verdict
	}{
		{three, "restart", result.Pass},
		{three, "addMember 10.10.10.13", result.Violation},
		{three, "addMember 10.10.10.13 -inventory=patch", result.Pass},
		{three, "removeMember 10.10.10.12 -inventory=none", result.Pass},
		{four, "restart", result.Pass},
	} {
		t.Run(c.typed, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "pigsty.yml")
			require.NoError(t, os.WriteFile(file, append([]byte("# of the lab\n"), three...), 0o600))
			ex := &Executor{Evidence: judge.Evidence{Summary: &result.Summary{Verdict: result.Pass}, Rig: &rig.Rig{Group: "etcd", Backend: fake.InventoryLab{Path: file}}}}
			ex.updateMembers(invocationResult{args: []string{"createCluster"}}, nil)
			require.Len(t, ex.Members, 3)
			require.NoError(t, InstallInventory(c.production).Do(t.Context(), ex))
			ex.updateMembers(invocationResult{args: strings.Fields(c.typed)}, nil)
			ex.IntendedPeers = []string{"known"}
			require.NoError(t, ex.CheckInventory(t.Context()))
			require.Equal(t, c.want, ex.Summary.Verdict, "%v", ex.Summary.Reasons)
		})
	}
}

// The stories have an executor without a rig.
func TestMembersAreFollowedWithoutARig(t *testing.T) {
	ex := &Executor{Evidence: judge.Evidence{Members: []string{fake.Host10, fake.Host12}}}
	ex.updateMembers(invocationResult{args: []string{"removeMember", fake.Host12}}, nil)
	require.Equal(t, []string{fake.Host10}, ex.Members)
}

func TestCapturedTwinKeepsItsFilesBeforeEnableAuth(t *testing.T) {
	steps := UsersSetUp(&rig.Twin{Captured: &rig.CapturedTwin{}})
	require.Len(t, steps, 1)
	require.Equal(t, "create users", steps[0].Title())
}
