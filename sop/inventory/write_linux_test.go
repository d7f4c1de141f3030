package inventory

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// A file that is a mount point cannot be replaced. CheckWritable reports this before anything
// is changed.
func TestMounted(t *testing.T) {
	path := filepath.Join(t.TempDir(), "pigsty.yml")
	require.NoError(t, os.WriteFile(path, []byte("etcd:\n"), 0o600))
	said := make(chan [3]error)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread and its mounts are discarded
		err := unix.Unshare(unix.CLONE_NEWNS)
		if err == nil {
			err = errors.Join(unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""), unix.Mount(path, path, "", unix.MS_BIND, ""))
		}
		said <- [3]error{err, CheckWritable(path), Write(path, []byte("etcd:\n"), []byte("dcs:\n"))}
	}()
	got := <-said
	if got[0] != nil {
		t.Skipf("NOT TESTED: nothing can be mounted here: %v", got[0])
	}
	require.ErrorIs(t, got[2], unix.EBUSY)
	require.ErrorContains(t, got[1], "is a mount point")
	left, err := os.ReadDir(filepath.Dir(path))
	require.NoError(t, err)
	require.Len(t, left, 1)
}
