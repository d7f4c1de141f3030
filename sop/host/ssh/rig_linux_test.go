package ssh_test

import (
	"syscall"
	"testing"
)

func ownNamespaces(*testing.T) *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL}
}
