//go:build !linux

package ssh_test

import (
	"syscall"
	"testing"
)

func ownNamespaces(t *testing.T) *syscall.SysProcAttr {
	t.Skip("NOT TESTED: this test needs Linux")
	return nil
}
