package hook

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// A Listener is the harness's end of the gate for one etcdrill process.
type Listener struct {
	listener *net.UnixListener
	Path     string // of the socket, for EnterGate
}

// Listen listens on a Unix socket in dir, whose path must be short.
func Listen(dir string) (*Listener, error) {
	f, err := os.CreateTemp(dir, "gate")
	if err != nil {
		return nil, fmt.Errorf("open the step gate: %w", err)
	}
	path := f.Name()
	if err := errors.Join(f.Close(), os.Remove(path)); err != nil {
		return nil, fmt.Errorf("open the step gate: %w", err)
	}
	l, err := net.ListenUnix("unix", &net.UnixAddr{Name: path, Net: "unix"})
	if err != nil {
		return nil, fmt.Errorf("open the step gate: %w", err)
	}
	return &Listener{l, filepath.Clean(path)}, nil
}

// Attend accepts one process, calls f for each of its moments, and sends it the result of f.
// It returns when the process exits or the gate is closed.
func (g *Listener) Attend(f func(m Moment) Reply) error {
	conn, err := g.listener.Accept()
	if errors.Is(err, net.ErrClosed) {
		return nil // no process connected
	}
	if err != nil {
		return fmt.Errorf("wait at the step gate: %w", err)
	}
	defer conn.Close()
	enc, dec := json.NewEncoder(conn), json.NewDecoder(conn)
	for {
		var m Moment
		if err := dec.Decode(&m); err != nil {
			if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, unix.ECONNRESET) {
				return nil // the process exited
			}
			return fmt.Errorf("read from etcdrill at the step gate: %w", err)
		}
		if err := enc.Encode(f(m)); err != nil {
			return nil // the process was killed while it waited
		}
	}
}

// Close ends an Attend that still waits for its process.
func (g *Listener) Close() { _ = g.listener.Close() }
