package embedded

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/lab/embedded/baddisk"
	"github.com/etcdrill/etcdrill/lab/embedded/netswitch"
	"github.com/etcdrill/etcdrill/sop/host"
)

// The control protocol has one request per connection. A message in either direction is a
// four-byte length followed by JSON. File descriptors are sent with the length.

type op string

const (
	opInfo   op = "info"
	opLook   op = "look"
	opDo     op = "do"
	opFetch  op = "fetch"
	opExec   op = "exec"
	opSocket op = "socket"
	opPower  op = "power"
	opSignal op = "signal"
	opLink   op = "link"
	opHeal   op = "heal"
	opDown   op = "down"

	opInstall  op = "install"
	opCounters op = "counters"
	opClock    op = "clock"
	opDisk     op = "disk"
	opReboot   op = "reboot"

	opConnections op = "connections"
	opReset       op = "reset"
)

type request struct {
	Op       op
	At       string          `json:",omitempty"` // the target host; for a link, the sender
	To       string          `json:",omitempty"`
	Question *host.Question  `json:",omitempty"`
	Act      json.RawMessage `json:",omitempty"`
	Token    string          `json:",omitempty"` // do: see host.RequireToken
	Path     string          `json:",omitempty"` // the program to execute or the file to fetch
	Argv     []string        `json:",omitempty"`
	Env      []string        `json:",omitempty"`
	Dir      string          `json:",omitempty"`
	Address  netip.AddrPort  `json:",omitzero"` // socket: what it is to be connected to; reset: the other end
	V6       bool            `json:",omitempty"`
	On       bool            `json:",omitempty"`
	Signal   syscall.Signal  `json:",omitempty"`
	Rule     *netswitch.Rule `json:",omitempty"`
	Console  bool            `json:",omitempty"` // look, do, fetch: ignore the links to Admin
	Keep     bool            `json:",omitempty"` // down: keep the directory
	Version  string          `json:",omitempty"`
	Offset   time.Duration   `json:",omitempty"` // clock: the offset; reboot: the delay
	Disk     *baddisk.Fault  `json:",omitempty"` // disk: the fault; nil requests only the counts
}

type reply struct {
	Error *wireError    `json:",omitempty"`
	Info  *Info         `json:",omitempty"`
	Facts *host.Facts   `json:",omitempty"`
	PID   int           `json:",omitempty"` // in the PID namespace outside the lab
	Exit  *int          `json:",omitempty"`
	CPU   time.Duration `json:",omitempty"` // CPU time of a process that has exited
	Done  []string      `json:",omitempty"`

	Address netip.AddrPort `json:",omitzero"` // to connect the socket to

	Connections []Connection `json:",omitempty"`

	Counters map[netswitch.Link]netswitch.Counter `json:",omitempty"`
	Counts   *baddisk.Counts                      `json:",omitempty"`
}

// maxFrame is the maximum size of a request or reply. The largest ones contain a file.
const maxFrame = 64 << 20

func send(c *net.UnixConn, v any, fds ...int) error {
	body, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("write message: %w", err)
	}
	frame := append(binary.BigEndian.AppendUint32(make([]byte, 0, 4+len(body)), uint32(len(body))), body...)
	var rights []byte
	if len(fds) > 0 {
		rights = unix.UnixRights(fds...)
	}
	n, _, err := c.WriteMsgUnix(frame, rights, nil)
	if err == nil && n < len(frame) {
		_, err = c.Write(frame[n:])
	}
	if err != nil {
		return fmt.Errorf("send message: %w", err)
	}
	return nil
}

// receive reads one message; the caller owns the files.
func receive(c *net.UnixConn, v any) (files []*os.File, err error) {
	defer func() {
		if err != nil {
			closeAll(files)
			files = nil
		}
	}()
	head := make([]byte, 4)
	oob := make([]byte, unix.CmsgSpace(8*4))
	n, oobn, _, _, err := c.ReadMsgUnix(head, oob)
	if err != nil {
		return nil, fmt.Errorf("receive message: %w", err)
	}
	if oobn > 0 {
		if files, err = rights(oob[:oobn]); err != nil {
			return files, err
		}
	}
	if n == 0 {
		return files, io.EOF
	}
	if _, err = io.ReadFull(c, head[n:]); err != nil {
		return files, fmt.Errorf("receive message: %w", err)
	}
	size := binary.BigEndian.Uint32(head)
	if size > maxFrame {
		return files, fmt.Errorf("receive message: %d bytes are too many", size)
	}
	body := make([]byte, size)
	if _, err = io.ReadFull(c, body); err != nil {
		return files, fmt.Errorf("receive message: %w", err)
	}
	if err = json.Unmarshal(body, v); err != nil {
		return files, fmt.Errorf("read message: %w", err)
	}
	return files, nil
}

func rights(oob []byte) ([]*os.File, error) {
	messages, err := unix.ParseSocketControlMessage(oob)
	if err != nil {
		return nil, fmt.Errorf("read file descriptors: %w", err)
	}
	var files []*os.File
	for _, m := range messages {
		fds, err := unix.ParseUnixRights(&m)
		if err != nil {
			continue
		}
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "received"))
		}
	}
	return files, nil
}

func closeAll(files []*os.File) {
	for _, f := range files {
		_ = f.Close()
	}
}

// A wireError carries an error across the socket, and preserves the parts that callers check.
type wireError struct {
	Text    string
	Kind    string        `json:",omitempty"`
	Failure *host.Failure `json:",omitempty"` // its Err is in Text and Kind
}

// errorKinds are the sentinel errors that are preserved across the socket.
var errorKinds = map[string]error{
	"unreachable": host.ErrUnreachable,
	"unknown":     host.ErrUnknown,
	"claimed":     host.ErrClaimed,
	"unclaimed":   host.ErrUnclaimed,
	"no-host":     ErrNoHost,
	"off":         ErrPoweredOff,
	"not-exist":   os.ErrNotExist,
	"permission":  os.ErrPermission,
	"unsupported": errors.ErrUnsupported,
	"no-route":    syscall.ENETUNREACH,
	"refused":     syscall.ECONNREFUSED,
}

func toWire(err error) *wireError {
	if err == nil {
		return nil
	}
	w := &wireError{}
	for kind, sentinel := range errorKinds {
		if errors.Is(err, sentinel) {
			w.Kind = kind
		}
	}
	if failure, ok := errors.AsType[*host.Failure](err); ok {
		w.Failure = &host.Failure{Host: failure.Host, Act: failure.Act, Output: failure.Output}
		err = failure.Err
	}
	if err != nil {
		w.Text = err.Error()
	}
	return w
}

func (w *wireError) err() error {
	if w == nil {
		return nil
	}
	inner := error(&remoteError{text: w.Text, sentinel: errorKinds[w.Kind]})
	if w.Failure == nil {
		return inner
	}
	f := *w.Failure
	if w.Text != "" || w.Kind != "" {
		f.Err = inner
	}
	return &f
}

// A remoteError is an error from the supervisor, with its original message.
type remoteError struct {
	text     string
	sentinel error
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.sentinel }

// encode marshals a value that is known to be valid as JSON. It panics on an error.
func encode(v any) []byte {
	b, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(err)
	}
	return append(b, '\n')
}
