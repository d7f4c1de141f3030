package labtest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// Act changes a host directly, as an administrator with a shell would.
func Act(t *testing.T, rig *rig.Rig, name string, acts ...host.Act) {
	t.Helper()
	for _, a := range acts {
		require.NoError(t, rig.Lab.Host(name).Do(t.Context(), a), "%s on %s", a, name)
	}
}

// Facts reads etcd's unit, files, directories and ports on a host.
func Facts(t *testing.T, rig *rig.Rig, name string) host.Facts {
	t.Helper()
	f, err := rig.Lab.Host(name).Look(t.Context(), host.Question{Units: []string{config.UnitName}, Dirs: []string{config.DefaultDataDir, config.ConfDir, WALDir},
		Files: []string{config.ConfPath, config.EnvPath, config.UnitPath}, Ports: []int{2379, 2380}})
	require.NoError(t, err)
	return f
}

// UnitOf returns the state of etcd's unit on a host.
func UnitOf(t *testing.T, rig *rig.Rig, name string) host.Unit {
	t.Helper()
	return Facts(t, rig, name).Units[config.UnitName]
}

// Crash kills a member and stops its unit so that it is not restarted. The data is kept.
func Crash(t *testing.T, rig *rig.Rig, name string) {
	t.Helper()
	require.NoError(t, rig.Lab.Member(t.Context(), name, syscall.SIGKILL))
	Act(t, rig, name, host.Systemctl{Verb: host.Stop, Unit: config.UnitName})
	require.False(t, UnitOf(t, rig, name).Runs())
}

// StartOtherCluster starts an unrelated single-member cluster without TLS on a host.
func StartOtherCluster(t *testing.T, rig *rig.Rig, name, token string) {
	t.Helper()
	conf := strings.NewReplacer("HOST", name, "TOKEN", token).Replace(`name: other
data-dir: /data/etcd
listen-peer-urls: http://HOST:2380
listen-client-urls: http://HOST:2379
initial-advertise-peer-urls: http://HOST:2380
advertise-client-urls: http://HOST:2379
initial-cluster: other=http://HOST:2380
initial-cluster-state: new
initial-cluster-token: TOKEN
`)
	Act(t, rig, name,
		host.MakeDir{Path: config.ConfDir, Owner: "etcd", Group: "etcd", Mode: 0o750},
		host.MakeDir{Path: config.DefaultDataDir, Owner: "etcd", Group: "etcd", Mode: 0o700},
		host.WriteFile{Path: config.ConfPath, Content: []byte(conf), Owner: "etcd", Group: "etcd", Mode: 0o644},
		host.WriteFile{Path: config.UnitPath, Content: config.Unit(config.UnitSpec{DataDir: config.DefaultDataDir}), Owner: "root", Group: "root", Mode: 0o644},
		host.Systemctl{Verb: host.DaemonReload},
		host.Systemctl{Verb: host.Start, Unit: config.UnitName})
}

// SumOfFile returns the SHA-256 of a local file, in hexadecimal.
func SumOfFile(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	require.NoError(t, err)
	return fmt.Sprintf("%x", sha256.Sum256(content))
}

// RequireRetired checks that etcd on a host is permanently stopped and that its data is set
// aside.
func RequireRetired(t *testing.T, rig *rig.Rig, name string) {
	t.Helper()
	f := Facts(t, rig, name)
	u := f.Units[config.UnitName]
	require.False(t, u.Runs(), "%s on %s is %s", config.UnitName, name, u.Active)
	require.NotContains(t, []string{"enabled", "masked"}, u.Enabled)
	err := rig.Lab.Host(name).Do(t.Context(), host.Systemctl{Verb: host.Start, Unit: config.UnitName})
	require.Error(t, err, "nobody starts it again, nor does a boot")
	d := f.Dirs[config.DefaultDataDir]
	require.Empty(t, d.Entries)
	require.NotEmpty(t, d.Aside)
	require.Positive(t, d.Aside[len(d.Aside)-1].Bytes)
}
