package scenarios

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

// Keys issued on the second admin host are copied back, because the end state is checked on
// the first.
func TestKeysComeBackFromElsewhere(t *testing.T) {
	r := &Rig{backend: hollow{dir: t.TempDir()}}
	keep := func(inventory, name string) string {
		file := filepath.Join(filepath.Dir(inventory), "files", "pki", name)
		require.NoError(t, os.MkdirAll(filepath.Dir(file), 0o700))
		require.NoError(t, os.WriteFile(file, []byte(name), 0o600))
		return file
	}
	require.NoError(t, os.WriteFile(r.Inventory(), nil, 0o600))
	ca := keep(r.Inventory(), "ca/ca.key")

	require.NoError(t, r.goElsewhere())
	keep(r.elsewhere(), "etcd/etcd-4.key")
	require.NoError(t, r.comeBack())

	for _, file := range []string{ca, filepath.Join(filepath.Dir(ca), "..", "etcd", "etcd-4.key")} {
		info, err := os.Stat(file)
		require.NoError(t, err)
		require.Equal(t, os.FileMode(0o600), info.Mode(), file)
	}
}
