package labtest

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
)

// ThreeHosts is an inventory of Host10 to Host12.
const ThreeHosts = rig.BuiltInInventory

// OneHost is an inventory of Host10.
const OneHost = `all:
  children:
    etcd:
      hosts:
        10.10.10.10: { etcd_seq: 1 }
      vars:
        etcd_cluster: etcd
`

// WALDir is the WAL directory in some of the labs.
const WALDir = "/wal/etcd"

// The hosts of the inventories, and spares.
const (
	Host10 = "10.10.10.10"
	Host11 = "10.10.10.11"
	Host12 = "10.10.10.12"
	Host13 = "10.10.10.13"
	Host14 = "10.10.10.14"
	Host15 = "10.10.10.15"
	Host16 = "10.10.10.16"
	Host17 = "10.10.10.17"
)

// Rate is the request rate of a test's workload, per second. An unlimited workload would
// starve parallel tests of CPU.
const Rate = 20

// HasNamespaces reports whether this user can make an embedded lab with namespaces.
func HasNamespaces(t *testing.T) bool {
	t.Helper()
	kind, err := rig.ChooseLab(t.Context(), "", "", io.Discard)
	require.NoError(t, err)
	return kind == rig.EmbeddedLab
}

// NeedNamespaces skips a test that needs the inventory's own addresses, or network faults.
func NeedNamespaces(t *testing.T) {
	t.Helper()
	if !HasNamespaces(t) {
		t.Skip("NOT TESTED: this test needs a lab with namespaces; lab:doctor says how to allow them")
	}
}

// NeedRootLab skips a test that needs an embedded lab with real file owners.
func NeedRootLab(t *testing.T) {
	NeedNamespaces(t)
	if os.Getuid() != 0 {
		t.Skip("NOT TESTED: this test needs root")
	}
}

// Build starts an embedded lab without a cluster, and removes it when the test ends.
func Build(t *testing.T, inventory string, spares ...string) *rig.Rig {
	t.Helper()
	return BuildSpec(t, rig.Spec{Inventory: []byte(inventory), Spares: spares})
}

// BuildSpec is Build for any spec.
func BuildSpec(t *testing.T, spec rig.Spec) *rig.Rig {
	t.Helper()
	NeedNamespaces(t)
	spec.Root, spec.Seed = t.TempDir(), 1
	spec.Crowded = true // the tests of a package run several labs at once
	rig, err := rig.Build(t.Context(), spec)
	require.NoError(t, err)
	t.Cleanup(func() {
		if t.Failed() {
			logMembers(t, rig)
		}
		require.NoError(t, rig.Lab.Down(context.Background()))
	})
	return rig
}

// WithEtcds returns a spec for real members of the given etcd version. The empty string means
// the version that is linked in. Other versions are built on first use and kept in the user's
// cache.
func WithEtcds(t *testing.T, version string, more ...string) rig.Spec {
	t.Helper()
	if version == "" {
		return rig.Spec{Inventory: []byte(ThreeHosts)}
	}
	testenv.Slow(t)
	versions, err := rig.Etcds(t.Context(), EtcdCache(t), t.Output(), append(more, version)...)
	require.NoError(t, err)
	return rig.Spec{Inventory: []byte(ThreeHosts), Version: version, Versions: versions}
}

// logMembers logs the end of each member's log.
func logMembers(t *testing.T, rig *rig.Rig) {
	t.Helper()
	const most = 40
	for _, name := range rig.Lab.Info().Hosts {
		content, err := os.ReadFile(filepath.Join(rig.Lab.Root(name), "var", "log", "journal-"+config.UnitName+".log"))
		if err != nil {
			continue // no log
		}
		all := strings.Split(string(content), "\n")
		t.Logf("etcd on %s:\n%s", name, strings.Join(all[max(0, len(all)-most):], "\n"))
	}
}
