//go:build linux

package embedded

import (
	"errors"
	"unsafe"

	"golang.org/x/sys/unix"
)

// peek returns the PID of a child that has exited, without reaping it. It returns 0 if there
// is none.
func peek() (int, error) {
	var info unix.Siginfo
	for {
		err := unix.Waitid(unix.P_ALL, 0, &info, unix.WEXITED|unix.WNOHANG|unix.WNOWAIT, nil)
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil {
			return 0, err
		}
		break
	}
	// struct siginfo has three ints, followed by a pointer-aligned union that begins with the
	// PID.
	word := unsafe.Sizeof(uintptr(0))
	at := (3*unsafe.Sizeof(int32(0)) + word - 1) / word * word
	return int(*(*int32)(unsafe.Add(unsafe.Pointer(&info), at))), nil
}
