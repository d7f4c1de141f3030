//go:build linux

package machine_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/lab/embedded/machine"
	"github.com/etcdrill/etcdrill/sop/host"
)

func TestPutProgram(t *testing.T) {
	m := newMachine(t)
	from := filepath.Join(t.TempDir(), "etcd")
	content := []byte("etcdrill embedded etcd " + machine.EmbeddedVersion() + "\n")
	require.NoError(t, os.WriteFile(from, content, 0o600))
	a := host.PutProgram{From: from, Path: "/opt/bin/etcd", SHA256: fmt.Sprintf("%X", sha256.Sum256(content))}
	err := m.Do(t.Context(), a)
	var failure *host.Failure
	require.ErrorAs(t, err, &failure)
	require.Contains(t, failure.Output, "No such file or directory")
	do(t, m, host.MakeDir{Path: "/opt/bin", Mode: 0o755}, a, a)
	f := file(t, m, a.Path)
	require.Equal(t, content, f.Content)
	require.Equal(t, "root:root 755", fmt.Sprintf("%s:%s %o", f.Owner, f.Group, f.Mode))
	require.Equal(t, machine.EmbeddedVersion(), look(t, m, host.Question{Etcd: a.Path}).Etcd.Version)

	require.NoError(t, os.WriteFile(from, []byte("something else"), 0o600))
	require.ErrorContains(t, m.Do(t.Context(), a), "sha256")
	require.Equal(t, content, file(t, m, a.Path).Content, "what was there stays")
	a.From = "etcd"
	require.ErrorContains(t, m.Do(t.Context(), a), "not an absolute path")
	a.From = from + ".none"
	require.ErrorContains(t, m.Do(t.Context(), a), "no such file")
}

func TestCopyProgram(t *testing.T) {
	m := newMachine(t)
	do(t, m, host.CopyProgram{From: "/usr/bin/etcd", Path: "/usr/bin/etcd-kept"})
	require.Equal(t, file(t, m, "/usr/bin/etcd").Content, file(t, m, "/usr/bin/etcd-kept").Content)
	require.Equal(t, machine.EmbeddedVersion(), look(t, m, host.Question{Programs: []string{"/usr/bin/etcd-kept"}}).Programs["/usr/bin/etcd-kept"].Version)
	require.ErrorContains(t, m.Do(t.Context(), host.CopyProgram{From: "/usr/bin/none", Path: "/usr/bin/etcd"}), "cannot stat")
}

// The etcd versions that a machine is configured with are available as packages.
func TestPackages(t *testing.T) {
	other := filepath.Join(t.TempDir(), "etcd")
	require.NoError(t, os.WriteFile(other, []byte("#!/bin/sh"), 0o755))
	m := newMachine(t, func(c *machine.Config) { c.Versions = map[string]string{"3.6.18": other} })
	require.Equal(t, []string{"3.6.18", machine.EmbeddedVersion()}, look(t, m, host.Question{Package: "etcd"}).Offers)
	require.Empty(t, look(t, m, host.Question{Package: "postgresql"}).Offers)
	do(t, m, host.InstallPackage{Package: "etcd", Version: "3.6.18*"})
	require.Equal(t, "#!/bin/sh", string(file(t, m, "/usr/bin/etcd").Content))
	do(t, m, host.InstallPackage{Package: "etcd"})
	require.Equal(t, "#!/bin/sh", string(file(t, m, "/usr/bin/etcd").Content), "what is there stays")
	require.ErrorContains(t, m.Do(t.Context(), host.InstallPackage{Package: "etcd", Version: "3.4.30"}), "Version '3.4.30' for 'etcd' was not found")
}

func TestInstallPackageWithoutManager(t *testing.T) {
	m := newMachine(t)
	err := m.Do(t.Context(), host.InstallPackage{Package: "etcd-server"})
	var failure *host.Failure
	require.ErrorAs(t, err, &failure)
	require.Equal(t, "cannot install etcd-server: neither apt-get nor dnf is on this host", failure.Output)
}

func TestAddUser(t *testing.T) {
	m := newMachine(t)
	before := file(t, m, "/etc/passwd").Content
	do(t, m, host.AddUser{Name: "etcd", Home: "/elsewhere"})
	require.Equal(t, before, file(t, m, "/etc/passwd").Content, "one that is there is left as it is")
	a := host.AddUser{Name: "etcd2", Home: "/var/lib/etcd2"}
	do(t, m, a, a)
	require.True(t, look(t, m, host.Question{Users: []string{"etcd2"}}).Users["etcd2"])
	require.Equal(t, string(before)+"etcd2:x:60999:60999::/var/lib/etcd2:/usr/sbin/nologin\n", string(file(t, m, "/etc/passwd").Content))
	do(t, m, host.MakeDir{Path: "/data/etcd2", Owner: "etcd2", Group: "etcd2", Mode: 0o700}, host.AddUser{Name: "third", Home: "/"})
	require.Contains(t, string(file(t, m, "/etc/passwd").Content), "\nthird:x:60998:60998::/:")
	require.ErrorContains(t, m.Do(t.Context(), host.AddUser{Name: "admin"}), "group admin exists")
	require.ErrorContains(t, m.Do(t.Context(), host.AddUser{Name: "a:b"}), "invalid user name")
}
