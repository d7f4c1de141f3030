package image

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIsRelease(t *testing.T) {
	for version, want := range map[string]bool{
		"3.5.0": true, "3.5.21": true, "3.6.4": true, "3.10.1": true,
		"3.4.37": false, "3.6": false, "v3.6.4": false, "3.6.04": false, "3.7.0-rc.1": false, "3.5.1\nreplace x => y": false, "": false,
	} {
		require.Equal(t, want, IsRelease(version), version)
	}
}

func TestAReleaseThatCannotBeDownloaded(t *testing.T) {
	t.Setenv("GOPROXY", "off")
	cache := t.TempDir()
	_, err := Etcd(t.Context(), cache, "3.5.999", runtime.GOARCH, nil)
	require.ErrorIs(t, err, ErrVersion)
	require.ErrorContains(t, err, "ETCDRILL_ETCD")
	left, err := os.ReadDir(cache)
	require.NoError(t, err)
	require.Empty(t, left)
}

func TestOwnBinaryNeedsNoGo(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("NOT TESTED: the binary must run on this machine")
	}
	dir := t.TempDir()
	etcd := filepath.Join(dir, "etcd")
	require.NoError(t, os.WriteFile(etcd+".go", []byte(`package main; import "os"; func main() { os.Stdout.WriteString("etcd Version: 3.5.21\n") }`), 0o600))
	said, err := exec.CommandContext(t.Context(), "go", "build", "-o", etcd, etcd+".go").CombinedOutput()
	require.NoError(t, err, "%s", said)
	t.Setenv("PATH", "")

	ctx, err := WithBinary(t.Context(), etcd)
	require.NoError(t, err)
	found, err := Etcd(ctx, t.TempDir(), "3.5.21", runtime.GOARCH, nil)
	require.NoError(t, err)
	require.Equal(t, dir, found)
	_, err = Etcd(ctx, t.TempDir(), "3.5.22", runtime.GOARCH, nil)
	require.ErrorContains(t, err, "the go command is needed")

	_, err = WithBinary(t.Context(), etcd+".go")
	require.ErrorContains(t, err, "must be named etcd")
	_, err = WithBinary(t.Context(), filepath.Join(t.TempDir(), "etcd"))
	require.ErrorIs(t, err, os.ErrNotExist)
}
