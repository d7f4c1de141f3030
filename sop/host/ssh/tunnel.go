package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// Through returns a dial function that tunnels through the connections to hosts. It uses the
// host that the address names. If the address names none of the hosts, or ssh cannot reach
// that host, it uses another one. Through opens all connections in parallel before it returns.
func (c *Client) Through(ctx context.Context, hosts []inventory.Host) func(ctx context.Context, address string) (net.Conn, error) {
	var machines []*Machine
	var wg sync.WaitGroup
	for _, h := range hosts {
		if spec, err := SpecOf(h); err == nil { // otherwise an observation reports the error
			m := c.Host(spec)
			machines = append(machines, m)
			if !spec.Local {
				wg.Go(func() { _, _ = m.link.connect(ctx) }) // a dial reports the error
			}
		}
	}
	wg.Wait()
	return func(ctx context.Context, address string) (net.Conn, error) {
		name, _, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		named := func(m *Machine) bool { return m.Name() == name }
		own := slices.Concat(slices.DeleteFunc(slices.Clone(machines), func(m *Machine) bool { return !named(m) }),
			slices.DeleteFunc(slices.Clone(machines), named))
		err = errors.New("there is no host to tunnel through")
		for _, m := range own {
			conn, merr := m.DialContext(ctx, address)
			if merr == nil {
				return conn, nil
			}
			if err = merr; !errors.Is(err, host.ErrUnreachable) || ctx.Err() != nil {
				break
			}
		}
		return nil, err
	}
}

// DialContext connects to an address from the host, through the existing ssh connection. If
// nothing listens there, only the first Read fails, with ssh's message. An immediate error is
// an *Unreachable.
func (m *Machine) DialContext(ctx context.Context, address string) (net.Conn, error) {
	if m.link.spec.Local {
		var d net.Dialer
		return d.DialContext(ctx, "tcp", address)
	}
	m.link.countTunnels(1)
	defer m.link.countTunnels(-1)
	m.link.client.used(m.link)
	a, err := m.link.connect(ctx)
	if err != nil {
		return nil, err
	}
	syscall.ForkLock.RLock() // macOS has no SOCK_CLOEXEC
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(fds[0])
		unix.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return nil, fmt.Errorf("tunnel through %s: %w", m.Name(), err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "tunnel"), os.NewFile(uintptr(fds[1]), "tunnel")
	defer theirs.Close()
	conn, err := net.FileConn(ours)
	_ = ours.Close() // conn has a duplicate
	if err != nil {
		return nil, fmt.Errorf("tunnel through %s: %w", m.Name(), err)
	}
	cmd := exec.Command(m.link.client.config.Program, clientArgs(m.link.spec, a.socket, "-W", bracketed(address))...)
	cmd.Stdin, cmd.Stdout = theirs, theirs
	p, err := m.link.client.start(cmd, syscall.SIGKILL)
	if err != nil {
		return nil, errors.Join(&Unreachable{Host: m.Name(), Said: err.Error()}, conn.Close())
	}
	m.link.countTunnels(1)
	t := &tunnel{Conn: conn, link: m.link, process: p, to: address, through: m.Name()}
	t.mu.Lock() // if the client is already closed, Close runs immediately
	t.unwatch = context.AfterFunc(m.link.client.ctx, func() { _ = t.Close() })
	t.mu.Unlock()
	return t, nil
}

// bracketed formats an address for ssh -W.
func bracketed(address string) string {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	return net.JoinHostPort(name, port)
}

// A tunnel is a connection through ssh -W.
type tunnel struct {
	net.Conn
	link    *link
	process *process
	to      string
	through string // name of the host

	once   sync.Once
	closed error

	mu      sync.Mutex
	unwatch func() bool
	got     bool // at least one byte was received
}

// Read implements net.Conn. EOF before the first byte is reported as a failure to connect.
func (t *tunnel) Read(b []byte) (int, error) {
	n, err := t.Conn.Read(b)
	t.mu.Lock()
	t.got = t.got || n > 0
	got := t.got
	t.mu.Unlock()
	if err == nil || got || !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		return n, err
	}
	<-t.process.done // ssh has closed its end of the socket
	said := t.process.stderr.String()
	switch {
	case strings.Contains(said, "forwarding request failed"):
		// ssh does not print the remote end's reason.
		said += " (the host cannot connect to that address, or its sshd has AllowTcpForwarding no)"
	case said == "":
		said = "the connection was closed"
	}
	return n, fmt.Errorf("tunnel through %s to %s: %s", t.through, t.to, said)
}

// Close implements net.Conn.
func (t *tunnel) Close() error {
	t.once.Do(func() {
		t.mu.Lock()
		unwatch := t.unwatch
		t.mu.Unlock()
		unwatch()
		t.closed = t.Conn.Close()
		t.process.signal(syscall.SIGKILL)
		t.link.countTunnels(-1)
	})
	return t.closed
}

// RemoteAddr implements net.Conn.
func (t *tunnel) RemoteAddr() net.Addr { return tunnelled(t.to) }

// tunnelled is the remote address of a tunnel.
type tunnelled string

func (tunnelled) Network() string  { return "tcp" }
func (a tunnelled) String() string { return string(a) }
