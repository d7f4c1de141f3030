package rig

import (
	"bytes"
	"path/filepath"
	"syscall"
)

// callsPipe is a named pipe in the tools directory. etcdctl, ssh, curl and a few others write their
// command line to it before they reach the gate, and end it with a zero byte.
const callsPipe = "calls"

// announceCall is the shell command for that. A short write to a pipe is atomic.
func announceCall() string {
	return `printf '%.2000s\0' "${0##*/} $*" >` + toolPath(callsPipe) + "\n"
}

// A CallReader reads callsPipe without waiting, which an os.File cannot do.
type CallReader struct {
	fd      int
	partial []byte
}

// OpenCalls opens the pipe of calls in a shell's tools directory.
func OpenCalls(tools string) (*CallReader, error) {
	fd, err := syscall.Open(filepath.Join(tools, callsPipe), syscall.O_RDWR|syscall.O_NONBLOCK|syscall.O_CLOEXEC, 0)
	return &CallReader{fd: fd}, err
}

// Lines returns the command lines that were written since the last call.
func (r *CallReader) Lines() (lines []string) {
	buffer := make([]byte, 1<<16)
	n, _ := syscall.Read(r.fd, buffer) // it fails if the pipe is empty
	r.partial = append(r.partial, buffer[:max(n, 0)]...)
	for {
		line, rest, whole := bytes.Cut(r.partial, []byte{0})
		if !whole {
			return lines
		}
		lines, r.partial = append(lines, string(line)), rest
	}
}

// Close closes the pipe.
func (r *CallReader) Close() { _ = syscall.Close(r.fd) } // it was only read

// Two named pipes in the tools directory make a gate. etcdctl and ssh open each for writing
// before they start, which blocks until the monitor opens it for reading. The monitor
// polls between the two. So a fault takes effect before the first such call after its event,
// however fast the script is.
const (
	GateArrive  = "arrive"
	GateProceed = "proceed"
)
