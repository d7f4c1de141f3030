package rig

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdrill/etcdrill/lab/embedded"
)

// With a procedure of etcdrill, the lab's clients connect as the inventory says, and verify the members. A
// script can change every setting. The clients then become observers, which get in wherever they can, and the
// site's own clients are judged from their files.

// The protocols of a connection, as TLS names them.
const (
	protocolGRPC = "h2"
	protocolHTTP = "http/1.1"
)

// ErrUnreached means that a member runs, but that the lab has no way to talk to it.
var ErrUnreached = errors.New("the lab cannot talk to etcd")

// retryRejectedAfter limits the searches for a certificate or a password, which cost much CPU time.
const retryRejectedAfter = time.Second

// observes reports whether the lab's clients reach an endpoint through connectToMember.
func (r *Rig) observes(endpoint string) bool {
	u, err := url.Parse(endpoint)
	if err != nil || r.followed == nil {
		return false
	}
	r.followed.mu.Lock()
	defer r.followed.mu.Unlock()
	return r.followed.voters != nil || r.followed.members[r.Address(u.Hostname())] != nil
}

// connectToMember connects from a host of the lab to the member on the host of an endpoint, and completes any
// TLS handshake. The port, the scheme and the certificate follow from the settings of the running process.
// Those of the endpoint count only until a process has been read.
func (r *Rig) connectToMember(ctx context.Context, at, endpoint, protocol string) (net.Conn, error) {
	name, m, l, err := r.listenerFor(endpoint, protocol)
	if err != nil {
		return nil, err
	}
	open := func() (net.Conn, error) { return r.openListener(ctx, at, name, l) }
	if l.scheme == "http" {
		return open()
	}
	certificate, err := r.acceptedCertificate(ctx, name, m, protocol, open)
	if err != nil {
		return nil, err
	}
	conn, err := open()
	if err != nil {
		return nil, err
	}
	return handshake(ctx, conn, observerTLS(certificate, protocol))
}

// OpenClientPort opens a TCP connection to the port that connectToMember uses.
func (r *Rig) OpenClientPort(ctx context.Context, at, endpoint string) (net.Conn, error) {
	name, _, l, err := r.listenerFor(endpoint, protocolGRPC)
	if err != nil {
		return nil, err
	}
	return r.openListener(ctx, at, name, l)
}

func (r *Rig) listenerFor(endpoint, protocol string) (name string, _ *knownMember, _ listener, _ error) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return "", nil, listener{}, err
	}
	name = r.Address(u.Hostname())
	m := r.followed.member(name)
	if m == nil {
		return name, &knownMember{}, listenerAt(u), nil
	}
	listeners := m.listeners
	if protocol == protocolHTTP && len(m.httpListeners) > 0 {
		listeners = m.httpListeners
	}
	l, ok := bestListener(listeners, listenerAt(u))
	if !ok {
		return name, m, l, errNoPort(name)
	}
	return name, m, l, nil
}

func errNoPort(name string) error {
	return fmt.Errorf("%w on %s: it serves clients on no TCP port", ErrUnreached, name)
}

// openListener connects from the member's own host if it has to.
func (r *Rig) openListener(ctx context.Context, at, name string, l listener) (net.Conn, error) {
	if l.loopback != "" && r.Backend.Kind() != LoopbackLab { // those hosts share this machine's loopback
		return r.Backend.Connect(name)(ctx, net.JoinHostPort(l.loopback, l.port))
	}
	return r.Backend.Connect(at)(ctx, net.JoinHostPort(name, l.port))
}

// certificateFor returns a certificate that the member at an endpoint with TLS accepts.
func (r *Rig) certificateFor(ctx context.Context, endpoint string) (*tls.Certificate, error) {
	name, m, l, err := r.listenerFor(endpoint, protocolGRPC)
	if err != nil {
		return nil, err
	}
	open := func() (net.Conn, error) { return r.openListener(ctx, embedded.Client, name, l) }
	return r.acceptedCertificate(ctx, name, m, protocolGRPC, open)
}

// acceptedCertificate tries the certificates in turn. The result holds for as long as the process runs, because
// etcd reads its trusted CAs only at its start.
func (r *Rig) acceptedCertificate(
	ctx context.Context, name string, m *knownMember, protocol string, open func() (net.Conn, error),
) (*tls.Certificate, error) {
	f := r.followed
	f.mu.Lock()
	accepted, rejection, rejectedAt := m.accepted, m.rejection, m.rejectedAt
	f.mu.Unlock()
	if accepted != nil || time.Since(rejectedAt) < retryRejectedAfter {
		return accepted, rejection
	}
	var alert, failure error
	for certificate := range r.clientCertificates(ctx, name, m.keyPairs) {
		conn, err := open()
		if err != nil {
			return nil, err
		}
		failure = tryConnection(ctx, conn, observerTLS(certificate, protocol))
		if failure == nil {
			f.noteAccepted(m, certificate)
			return certificate, nil
		}
		if ctx.Err() != nil {
			return nil, failure
		}
		if alert == nil && rejectsCertificate(failure) {
			alert = failure
		}
	}
	if alert == nil || ctx.Err() != nil {
		return nil, cmp.Or(ctx.Err(), failure)
	}
	rejection = fmt.Errorf("%w on %s: it accepts neither its own certificate nor one from files/pki (%v)", ErrUnreached, name, alert)
	f.mu.Lock()
	defer f.mu.Unlock()
	m.rejection, m.rejectedAt = rejection, time.Now()
	f.noteUnreached(rejection)
	return nil, rejection
}

// rejectsCertificate reports whether the server has sent an alert about the client's certificate. Go has no
// exported type for an alert that it receives.
func rejectsCertificate(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "remote error" && strings.Contains(op.Err.Error(), "certificate")
}

// observerTLS does not verify the member, and presents the certificate whichever CAs the member names.
func observerTLS(certificate *tls.Certificate, protocol string) *tls.Config {
	return &tls.Config{InsecureSkipVerify: true, NextProtos: []string{protocol}, GetClientCertificate: present(certificate)}
}

func present(certificate *tls.Certificate) func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil }
}

// handshake closes the connection if it fails.
func handshake(ctx context.Context, conn net.Conn, config *tls.Config) (net.Conn, error) {
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = conn.Close() // nothing was sent
		return nil, err
	}
	return secure, nil
}

// http2Preface begins a connection of HTTP/2. It ends with an empty frame of settings.
const http2Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\x00\x00\x00\x04\x00\x00\x00\x00\x00"

// tryConnection makes a handshake and a request, and closes the connection. With TLS 1.3, only the answer shows
// whether the server has accepted the client's certificate.
func tryConnection(ctx context.Context, conn net.Conn, config *tls.Config) error {
	secure, err := handshake(ctx, conn, config)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	request := "GET /version HTTP/1.0\r\n\r\n"
	if slices.Contains(config.NextProtos, protocolGRPC) {
		request = http2Preface
	}
	_, _ = io.WriteString(secure, request) // the read has the reason
	_, err = secure.Read(make([]byte, 1))
	return err
}

// An unreachedPeriod is when members have turned the lab's clients away.
type unreachedPeriod struct {
	reason      error
	first, last time.Time
}

// noteUnreached needs the mutex.
func (f *followed) noteUnreached(reason error) {
	now := time.Now()
	f.unreached = unreachedPeriod{reason: reason, first: cmp.Or(f.unreached.first, now), last: now}
}

// Unreached returns why the lab cannot talk to the running member on one of the hosts, or nil.
func (r *Rig) Unreached(hosts []string) error {
	f := r.followed
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, name := range hosts {
		switch m := f.members[name]; {
		case m == nil || m.hasExited:
		case len(m.listeners) == 0:
			return errNoPort(name)
		case m.rejection != nil:
			return m.rejection
		}
	}
	return f.loginRejection
}

// WasUnreached returns why members have turned the lab's clients away for more than a moment, or nil.
func (r *Rig) WasUnreached() error {
	f := r.followed
	if f == nil {
		return nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.unreached.last.Sub(f.unreached.first) < 2*retryRejectedAfter {
		return nil
	}
	return f.unreached.reason
}
