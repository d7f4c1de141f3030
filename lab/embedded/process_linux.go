package embedded

import (
	"net"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// peerPID returns the PID of the listening process, in the caller's PID namespace.
func peerPID(conn *net.UnixConn) int {
	raw, err := conn.SyscallConn()
	if err != nil {
		return 0
	}
	pid := 0
	_ = raw.Control(func(fd uintptr) {
		if cred, err := unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED); err == nil {
			pid = int(cred.Pid)
		}
	})
	return pid
}

// openProcess returns a reference to a process. Unlike a PID, it is never reused.
func openProcess(pid int) (*os.File, error) {
	fd, err := unix.PidfdOpen(pid, 0)
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(fd), "process"), nil
}

func signalProcess(ref *os.File, sig syscall.Signal) error {
	return unix.PidfdSendSignal(int(ref.Fd()), sig, nil, 0)
}
