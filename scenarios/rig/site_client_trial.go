package rig

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
)

// A Lockout says why a member that runs does not let a client in.
type Lockout struct{ Reason string }

func (l *Lockout) Error() string { return l.Reason }

func lockout(format string, args ...any) error { return &Lockout{fmt.Sprintf(format, args...)} }

// errNoMember is the result of a trial at an endpoint where no member is known to listen.
var errNoMember = errors.New("no member listens there")

// TrySiteClient connects to each endpoint of a client with the client's protocol, scheme, CA, certificate and login.
// An error is a *Lockout, unless the endpoint has no member that answers, or the lab does not understand the file.
func (r *Rig) TrySiteClient(ctx context.Context, c SiteClient) []error {
	if c.Unparsed != nil {
		return []error{c.Unparsed}
	}
	protocol, tryLogin := protocolGRPC, r.tryLogin
	if c.isPatroni {
		protocol, tryLogin = protocolHTTP, r.tryPatroni
	}
	config, unusable := r.tlsOf(ctx, c)
	results := make([]error, len(c.URLs))
	var login error
	isLoginKnown := c.key == ""
	for i, endpoint := range c.URLs {
		results[i] = r.tryEndpoint(ctx, c.Host, endpoint, protocol, config, unusable)
		if results[i] != nil {
			continue
		}
		if !isLoginKnown { // all members have the same users
			login = tryLogin(ctx, c, endpoint, config)
			_, isLockout := errors.AsType[*Lockout](login)
			isLoginKnown = login == nil || isLockout
		}
		results[i] = login
	}
	return results
}

// tlsOf reads the files that a client names. Without a CA, the client relies on those of its system, which the
// lab does not judge.
func (r *Rig) tlsOf(ctx context.Context, c SiteClient) (*tls.Config, error) {
	config := &tls.Config{InsecureSkipVerify: c.ca == "", RootCAs: x509.NewCertPool()}
	if c.ca != "" {
		content, err := r.readFile(ctx, c.Host, c.ca)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, lockout("its CA file %s does not exist", c.ca)
		} else if err != nil {
			return nil, err
		}
		config.RootCAs.AppendCertsFromPEM(content)
	}
	if c.keyPair.cert == "" {
		return config, nil
	}
	pair, err := r.keyPairOf(ctx, c)
	if errors.Is(err, fs.ErrNotExist) || pair != nil && err != nil {
		return nil, lockout("its certificate %s cannot be used: %v", c.keyPair.cert, err)
	}
	config.GetClientCertificate = present(pair)
	return config, err
}

func (r *Rig) keyPairOf(ctx context.Context, c SiteClient) (*tls.Certificate, error) {
	files := c.keyPair
	if files.key == "" {
		files.key = files.cert // one file may have both
	}
	return r.readKeyPair(ctx, c.Host, files)
}

// ExpiryOf returns when a client's certificate expires, or the zero time if it has none that can be used.
func (r *Rig) ExpiryOf(ctx context.Context, c SiteClient) time.Time {
	if c.keyPair.cert == "" {
		return time.Time{}
	}
	pair, err := r.keyPairOf(ctx, c)
	if err != nil {
		return time.Time{}
	}
	return pair.Leaf.NotAfter
}

// resolve returns the host and the listener that an endpoint stands for on another host. The name is empty if the
// endpoint is no URL.
func (r *Rig) resolve(from, endpoint string) (u *url.URL, name string, l listener) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, "", l
	}
	if l = listenerAt(u); l.loopback != "" {
		return u, from, l
	}
	return u, r.Address(u.Hostname()), l
}

// tryEndpoint connects to an endpoint as it is written, for a client on a host. unusable is the error of its TLS files.
func (r *Rig) tryEndpoint(ctx context.Context, from, endpoint, protocol string, config *tls.Config, unusable error) error {
	u, name, wanted := r.resolve(from, endpoint)
	m := r.followed.member(name)
	if m == nil {
		return errNoMember
	}
	onPort := slices.DeleteFunc(slices.Concat(m.listeners, m.httpListeners), func(l listener) bool { return l.port != wanted.port })
	if len(onPort) > 0 && wanted.isPublic() && !slices.ContainsFunc(onPort, listener.isPublic) {
		return lockout("etcd listens on port %s only at %s (listen-client-urls)", wanted.port, onPort[0].loopback)
	}
	conn, err := r.openListener(ctx, embedded.Client, name, wanted)
	if err != nil {
		return err
	}
	defer conn.Close()
	switch {
	case len(onPort) == 0:
		return errNoMember
	case !slices.ContainsFunc(onPort, func(l listener) bool { return l.scheme == wanted.scheme }):
		return lockout("it uses %s, and etcd serves %s", wanted.scheme, onPort[0].scheme)
	case !m.speaks(protocol, wanted.port):
		return wrongProtocol(protocol, wanted.port)
	case wanted.scheme == "http":
		return nil
	case unusable != nil:
		return unusable
	}
	config = config.Clone()
	config.ServerName = u.Hostname()
	config.NextProtos = []string{protocol}
	return explainHandshake(tryConnection(ctx, conn, config))
}

// speaks reports whether a port serves a protocol. With listen-client-http-urls, each port has only one.
func (m *knownMember) speaks(protocol, port string) bool {
	serving := m.listeners
	if protocol == protocolHTTP && len(m.httpListeners) > 0 {
		serving = m.httpListeners
	}
	return slices.ContainsFunc(serving, func(l listener) bool { return l.port == port })
}

func wrongProtocol(protocol, port string) error {
	if protocol == protocolHTTP {
		return lockout("it speaks HTTP, and port %s serves only gRPC because of listen-client-http-urls", port)
	}
	return lockout("it speaks gRPC, and port %s of listen-client-http-urls serves only HTTP", port)
}

// explainHandshake makes a Lockout of the errors that no delay or outage causes.
func explainHandshake(err error) error {
	if failed, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return lockout("it rejects etcd's certificate: %v", failed.Err)
	}
	if rejectsCertificate(err) {
		return lockout("etcd demands a client certificate that it does not have: %v", err)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return lockout("etcd ends the TLS handshake: %v", err)
	}
	return err
}

// tryLogin reads the key of a client that speaks gRPC.
func (r *Rig) tryLogin(ctx context.Context, c SiteClient, endpoint string, config *tls.Config) error {
	_, name, l := r.resolve(c.Host, endpoint)
	connect := func(ctx context.Context, _ string) (net.Conn, error) {
		return r.openListener(ctx, embedded.Client, name, l)
	}
	etcd, err := workload.Dialer{TLS: config, Connect: connect, User: c.user, Password: c.password}.Dial(ctx, endpoint)
	if err == nil {
		defer etcd.Close()
		_, err = etcd.Get(ctx, c.key, clientv3.WithSerializable(), clientv3.WithCountOnly())
	}
	switch {
	case !workload.IsLoginRejected(err):
		return err
	case c.user == "":
		return lockout("authentication is enabled, and it has no user")
	case etcd == nil:
		return lockout("authentication fails for its user %q", c.user)
	}
	return lockout("its user %q may not read %s", c.user, c.key)
}

// TryAdminHost connects to the member on a host with the CA of files/pki, as etcdrill does. Errors are those
// of TrySiteClient.
func (r *Rig) TryAdminHost(ctx context.Context, name string) error {
	endpoint, err := r.ClientURL(name)
	if err != nil {
		return err
	}
	config, err := ClientTLS(r.PKI())
	if u, _ := url.Parse(endpoint); err != nil || u.Scheme != "https" {
		return errors.New("the admin host uses no CA")
	}
	return r.tryEndpoint(ctx, embedded.Admin, endpoint, protocolGRPC, config, nil)
}

// TryAdvertised connects to a URL that the member on a host advertises, as it is written. The member's
// certificate must be valid for that URL, and come from a CA of the admin host, the member or one of the clients.
func (r *Rig) TryAdvertised(ctx context.Context, name, endpoint string, clients []SiteClient) error {
	m := r.followed.member(name)
	if m == nil {
		return errNoMember
	}
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	for _, cert := range pemFilesIn(r.PKI().Root).certs {
		config.RootCAs.AppendCertsFromPEM(cert)
	}
	config.RootCAs.AppendCertsFromPEM(m.trustedPEM)
	for _, c := range clients {
		if c.ca != "" {
			content, _ := r.readFile(ctx, c.Host, c.ca) // TrySiteClient reports that
			config.RootCAs.AppendCertsFromPEM(content)
		}
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return r.certificateFor(ctx, endpoint)
	}
	return r.tryEndpoint(ctx, embedded.Client, endpoint, protocolGRPC, config, nil)
}

// PatroniLacksCommonName reports whether there is a Patroni among the clients, and each has a certificate without
// a common name.
func (r *Rig) PatroniLacksCommonName(ctx context.Context, clients []SiteClient) (lacks bool) {
	for _, c := range clients {
		if !c.isPatroni {
			continue
		}
		pair, err := r.readKeyPair(ctx, c.Host, c.keyPair)
		if err != nil || pair.Leaf.Subject.CommonName != "" {
			return false
		}
		lacks = true
	}
	return lacks
}
