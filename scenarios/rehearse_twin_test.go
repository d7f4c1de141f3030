package scenarios

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/check"
	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// An upgrade can only be rehearsed from the minor version that production runs.
func TestTwinOfAnUpgrade(t *testing.T) {
	three, _ := BuiltIn()
	for _, c := range []struct{ production, to, begins string }{
		{"3.6.16", "3.7.3", "3.6.16"},
		{"3.6.5", "3.7.3", "3.6.16"},
		{"3.5.21", "3.6.16", "3.5.35"},
		{"3.6.5", "3.6.16", ""},
		{"3.4.30", "3.5.35", ""},
		{"", "3.7.3", ""},
	} {
		twin, err := twinOf(RehearseSpec{Inventory: three, Group: "etcd", Args: []string{"upgrade", c.to}, Version: c.production})
		if c.begins == "" {
			require.Error(t, err, "%+v", c)
			continue
		}
		require.NoError(t, err, "%+v", c)
		require.Equal(t, c.begins, twin.version)
		require.Equal(t, c.production != c.begins, strings.Contains(strings.Join(twin.unknown, "\n"), "production's etcd "))
	}
	twin, err := twinOf(RehearseSpec{Inventory: three, Group: "etcd", Args: []string{"restart"}, Version: machine.EmbeddedVersion()})
	require.NoError(t, err)
	require.Empty(t, twin.version)
}

// Flags that refer to the real cluster are not passed to the twin, and the remaining command
// still has an effect.
func TestTwinIsToldNothingOfProduction(t *testing.T) {
	three, _ := BuiltIn()
	for typed, want := range map[string]string{
		"addMember 10.10.10.13 -rehearse=true -notafter=03:00 -expect=cafe": "addMember 10.10.10.13",
		"clientEnv -rehearse":              "clientEnv -install=true",
		"clientEnv -install -rehearse":     "clientEnv -install=true",
		"destroyCluster -confirm=c -clean": "destroyCluster -clean",
	} {
		twin, err := twinOf(RehearseSpec{Inventory: three, Group: "etcd", Args: strings.Fields(typed)})
		require.NoError(t, err)
		require.Equal(t, want, strings.Join(twin.args, " "), typed)
	}
}

// The report lists the steps of the rehearsed command, and not those of the commands that
// prepare the twin.
func TestTheReportTellsWhatIsRehearsed(t *testing.T) {
	three, _ := BuiltIn()
	for _, typed := range []string{
		"createCluster", "createCluster -clean=true", "destroyCluster", "purgeCluster", "purgeHost 10.10.10.13", "restore /s.db", "snapshot /s.db",
		"addMember 10.10.10.13", "compact -keep=5", "rotateCerts -ca=sign", "rotateCerts -ca=retire", "enableAuth", "clientEnv",
	} {
		twin, err := twinOf(RehearseSpec{Inventory: three, Group: "etcd", Args: strings.Fields(typed)})
		require.NoError(t, err)
		invocations, err := twin.invocations(t.Context(), &executor{})
		require.NoError(t, err)
		var told []string
		for _, r := range invocations {
			if r.main {
				told = append(told, r.title())
			}
		}
		require.Len(t, told, 1, typed)
		require.Contains(t, told[0], strings.Fields(typed)[0])
	}
}

// paper is a fake lab that has only an inventory.
type paper struct {
	labBackend
	inventory string
}

func (p paper) Inventory() string { return p.inventory }

// The inventory is checked after a run only if it listed the members before the run and the
// run was allowed to edit it.
func TestWhoAnswersForTheInventory(t *testing.T) {
	three, _ := BuiltIn()
	four, err := inventory.AddHost(three, "etcd", "10.10.10.13", 4)
	require.NoError(t, err)
	for _, c := range []struct {
		production []byte
		typed      string
		want       Verdict
	}{
		{three, "restart", Pass},
		{three, "addMember 10.10.10.13", Violation},
		{three, "addMember 10.10.10.13 -inventory=patch", Pass},
		{three, "removeMember 10.10.10.12 -inventory=none", Pass},
		{four, "restart", Pass},
	} {
		t.Run(c.typed, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "pigsty.yml")
			require.NoError(t, os.WriteFile(file, append([]byte("# of the lab\n"), three...), 0o600))
			s := &executor{summary: &Summary{Verdict: Pass}, rig: &Rig{Group: "etcd", backend: paper{inventory: file}}}
			s.follow(invocationResult{args: []string{"createCluster"}}, nil)
			require.Len(t, s.intended, 3)
			require.NoError(t, (&twin{inventory: c.production}).asProduction(t.Context(), s, Outcome{}))
			s.follow(invocationResult{args: strings.Fields(c.typed)}, nil)
			s.listed(check.Evidence{Intended: []string{"known"}})
			require.Equal(t, c.want, s.summary.Verdict, "%v", s.summary.Reasons)
		})
	}
}

func (p paper) SetInventory(content []byte) error { return os.WriteFile(p.inventory, content, 0o600) }
