package rig

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/scenarios/testdata/fake"
)

// Keys issued on the second admin host are copied back, because the end state is checked on
// the first.
func TestKeysComeBackFromElsewhere(t *testing.T) {
	r := &Rig{Backend: fake.Lab{Root: t.TempDir()}}
	keep := func(inventory, name string) string {
		file := filepath.Join(filepath.Dir(inventory), "files", "pki", name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(name), 0o600))
		return file
	}
	require.NoError(t, os.WriteFile(r.Inventory(), nil, 0o600))
	ca := keep(r.Inventory(), "ca/ca.key")

	require.NoError(t, r.CopyToSecondAdmin())
	keep(r.SecondInventory(), "etcd/etcd-4.key")
	require.NoError(t, r.CopyFromSecondAdmin())

	for _, file := range []string{ca, filepath.Join(filepath.Dir(ca), "..", "etcd", "etcd-4.key")} {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode(), file)
	}
}
