package fake

import (
	"errors"
	"os"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// ObeyFileModes has the test's goroutine access files as a user who is not root.
func ObeyFileModes(t *testing.T) {
	runtime.LockOSThread()
	require.NoError(t, unix.Setfsuid(65534))
	t.Cleanup(func() {
		require.NoError(t, unix.Setfsuid(0))
		runtime.UnlockOSThread()
	})
}

// MakeImmutable keeps even root from writing a file.
func MakeImmutable(t testing.TB, path string) {
	f, err := os.Open(path)
	require.NoError(t, err)
	set := func(flags int) error { return unix.IoctlSetPointerInt(int(f.Fd()), unix.FS_IOC_SETFLAGS, flags) }
	const immutable = 0x10 // FS_IMMUTABLE_FL
	if err := set(immutable); err != nil {
		f.Close()
		t.Skipf("NOT TESTED: root can write every file here: %v", err)
	}
	t.Cleanup(func() { require.NoError(t, errors.Join(set(0), f.Close())) })
}
