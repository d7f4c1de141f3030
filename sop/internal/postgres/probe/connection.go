package probe

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"
)

// A connection leads from a client's host to a member. Only release closes it, so that a TLS
// alert can still be read after gRPC has given up.
type connection struct {
	net.Conn
	reader  *bufio.Reader // for HTTP
	raw     *watchedConn
	timeout time.Duration
	release func()
	origin  Origin // of the last answer to a read
}

// connect opens a connection, with TLS unless config is nil. Release it even after an error.
func connect(ctx context.Context, from Forwarder, address string, config *tls.Config, timeout time.Duration) (*connection, error) {
	c := &connection{raw: &watchedConn{}, timeout: timeout, release: func() {}}
	dialing, stop := context.WithTimeout(ctx, timeout)
	defer stop()
	conn, err := from.DialContext(dialing, address)
	if err != nil {
		return c, err
	}
	unwatch := context.AfterFunc(ctx, func() { _ = conn.Close() })
	c.raw.Conn, c.Conn = conn, c.raw
	c.release = func() {
		unwatch()
		_ = c.Conn.Close() // nothing is pending
	}
	if config != nil {
		secure := tls.Client(c.raw, config)
		c.Conn, err = secure, secure.HandshakeContext(dialing)
	}
	c.reader = bufio.NewReader(c.Conn)
	return c, err
}

// Close implements net.Conn. It only ends pending reads and writes.
func (c *connection) Close() error { return c.SetDeadline(time.Unix(1, 0)) }

// limit allows reads and writes for a time, or until stop is called.
func (c *connection) limit(timeout time.Duration) (stop func() bool) {
	_ = c.SetDeadline(time.Time{}) // on a closed connection the read or write fails too
	return time.AfterFunc(timeout, func() { _ = c.Close() }).Stop
}

func (c *connection) received() bool { return c.raw.received.Load() }

// explain returns the TLS alert that made a request fail, or else err. With TLS 1.3, a member
// rejects a certificate after the handshake, and a write may fail before the alert is read.
func (c *connection) explain(err error) error {
	const alertWait = 100 * time.Millisecond
	defer c.limit(alertWait)()
	if _, readErr := c.Read(make([]byte, 1)); isAlert(readErr) {
		return readErr
	}
	return err
}

// A watchedConn records whether anything was received.
type watchedConn struct {
	net.Conn
	received atomic.Bool
}

func (w *watchedConn) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if n > 0 {
		w.received.Store(true)
	}
	return n, err
}
