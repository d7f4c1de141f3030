//go:build !linux

package embedded

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"syscall"
)

var errNotLinux = fmt.Errorf("embedded and loopback labs need Linux: start Docker and use a lab of kind container, which is the default here (%w)", errors.ErrUnsupported)

// Main returns at once: on this system, no lab executes this binary.
func Main([]string) {}

// Up fails on this system, with an error that wraps errors.ErrUnsupported.
func Up(context.Context, Spec) (*Lab, error) { return nil, errNotLinux }

// Namespaces fails on this system, with an error that wraps errors.ErrUnsupported.
func Namespaces(context.Context, string) error { return errNotLinux }

// Doctor reports that this system has no embedded labs.
func Doctor(context.Context, string) []Check {
	return []Check{{Name: "embedded labs", Detail: "they need Linux; labs on this system use Docker"}}
}

func peerPID(*net.UnixConn) int                    { return 0 }
func openProcess(int) (*os.File, error)            { return nil, errNotLinux }
func signalProcess(*os.File, syscall.Signal) error { return errNotLinux }
func (confinement) exec() error                    { return errNotLinux }
