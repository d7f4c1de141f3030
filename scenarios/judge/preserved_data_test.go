//go:build linux

package judge

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Data counts as set aside only if both the backend and the WAL are there, and they contain
// what was written.
func TestAsideHolds(t *testing.T) {
	for name, spec := range map[string]inventory.Host{"one directory": {DataDir: "/data/etcd"}, "a log elsewhere": {DataDir: "/data/etcd", WALDir: "/wal/etcd"}} {
		t.Run(name, func(t *testing.T) {
			self, err := os.Executable()
			require.NoError(t, err)
			m, err := machine.New(machine.Config{Name: "h", Root: filepath.Join(t.TempDir(), "root"), Executable: self})
			require.NoError(t, err)
			defer m.Close()
			do := func(acts ...host.Act) {
				for _, a := range acts {
					require.NoError(t, m.Do(t.Context(), a), "%s", a)
				}
			}
			log := "/data/etcd/member/wal"
			if spec.WALDir != "" {
				log = config.LogIn(spec.WALDir)
			}
			for _, dir := range []string{"/data/etcd", "/data/etcd/member", "/data/etcd/member/snap", log} {
				do(host.MakeDir{Path: dir, Mode: 0o700})
			}
			do(host.WriteFile{Path: log + "/0.wal", Content: []byte(strings.Repeat("x", 99999) + "mark-1" + strings.Repeat("x", 99999)), Mode: 0o600})
			_, err = setAsideWALContains(t.Context(), m, spec, "mark-1")
			require.ErrorContains(t, err, "was not set aside", "it is where it was")

			do(host.SetAside{Path: "/data/etcd", Stamp: "now"})
			if spec.WALDir != "" {
				do(host.SetAside{Path: spec.WALDir, Stamp: "now"})
			}
			_, err = setAsideWALContains(t.Context(), m, spec, "mark-1")
			require.ErrorContains(t, err, "there is no /data/etcd/.removed-*/member/snap/db")
			do(host.WriteFile{Path: "/data/etcd/.removed-now/member/snap/db", Mode: 0o600})
			for text, want := range map[string]bool{"mark-1": true, "mark-2": false, "": true} {
				found, err := setAsideWALContains(t.Context(), m, spec, text)
				require.NoError(t, err)
				require.Equal(t, want, found, text)
			}
		})
	}
}
