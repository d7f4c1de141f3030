//go:build linux

package machine

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/internal/keypair"
	"github.com/etcdrill/etcdrill/sop/host"
)

const (
	dialPatience = time.Second     // timeout for a dial from the host; shorter than the caller's
	getPatience  = 3 * time.Second // timeout for an HTTP request
	maxBody      = 64 << 10        // maximum bytes kept of a response
)

// lookOutside answers the parts of q about the host's addresses, HTTP requests and TLS
// handshakes.
func (m *Machine) lookOutside(ctx context.Context, q host.Question, facts *host.Facts) error {
	if l := m.config.Loopback; q.Addrs && l != nil {
		facts.Addrs = []string{l.Address.String()}
	} else if q.Addrs {
		text, err := m.networkSays(ctx, interfaceAddrs, roleAddrs)
		if err != nil {
			return fmt.Errorf("list addresses of %s: %w", m.name, err)
		}
		facts.Addrs = strings.Fields(text)
	}
	var wg sync.WaitGroup
	replies := make([]host.Reply, len(q.HTTP))
	for i, url := range q.HTTP {
		wg.Go(func() { replies[i] = m.get(ctx, url, q.HTTPCredentials[url]) })
	}
	if len(q.TLS) > 0 {
		facts.Handshakes = make([]string, len(q.TLS))
	}
	for i, h := range q.TLS {
		wg.Go(func() {
			if err := m.shake(ctx, h); err != nil {
				facts.Handshakes[i] = err.Error()
			}
		})
	}
	wg.Wait()
	if len(q.HTTP) > 0 {
		facts.HTTP = map[string]host.Reply{}
		for i, url := range q.HTTP {
			facts.HTTP[url] = replies[i]
		}
	}
	return nil
}

func (m *Machine) dials(ctx context.Context, addresses []string) map[string]string {
	ctx, cancel := context.WithTimeout(ctx, dialPatience)
	defer cancel()
	results := make([]string, len(addresses))
	var wg sync.WaitGroup
	for i, address := range addresses {
		wg.Go(func() {
			conn, err := m.dial(ctx, address)
			if err != nil {
				results[i] = err.Error()
				return
			}
			_ = conn.Close()
		})
	}
	wg.Wait()
	said := map[string]string{}
	for i, address := range addresses {
		said[address] = results[i]
	}
	return said
}

// interfaceAddrs lists the addresses in the calling thread's network namespace, sorted, one
// per line. It omits loopback and link-local addresses.
func interfaceAddrs() (string, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return "", err
	}
	var found []string
	for _, a := range all {
		n, ok := a.(*net.IPNet)
		if ok && !n.IP.IsLoopback() && !n.IP.IsLinkLocalUnicast() {
			found = append(found, n.IP.String())
		}
	}
	slices.Sort(found)
	return strings.Join(found, "\n"), nil
}

// dial connects from the host to address. A host name is resolved only through the host's own
// /etc/hosts, because a lab has no DNS.
func (m *Machine) dial(ctx context.Context, address string) (net.Conn, error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	if net.ParseIP(name) == nil {
		ip, err := m.root.lookup(name)
		if err != nil {
			return nil, err
		}
		address = net.JoinHostPort(ip, port)
	}
	return m.config.Dial(ctx, address)
}

// lookup resolves a name in the host's /etc/hosts.
func (t tree) lookup(name string) (string, error) {
	text, err := t.read("/etc/hosts")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", fmt.Errorf("lookup %s: %w", name, err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		if f := strings.Fields(line); len(f) > 1 && slices.Contains(f[1:], name) {
			return f[0], nil
		}
	}
	return "", fmt.Errorf("lookup %s: no such host", name)
}

// get sends an HTTP GET request from the host, like curl --insecure.
func (m *Machine) get(ctx context.Context, url string, c host.HTTPCredentials) host.Reply {
	config := &tls.Config{InsecureSkipVerify: true}
	if c.Cert != "" { // like curl, it connects before it loads the key
		config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			pair, err := m.loadKeyPair(c.Cert, cmp.Or(c.Key, c.Cert), c.KeyPassword)
			if err != nil {
				return nil, fmt.Errorf("cannot load the client certificate: %w", err)
			}
			return &pair, nil
		}
	}
	return m.fetch(ctx, url, config)
}

func (m *Machine) loadKeyPair(certFile, keyFile, password string) (tls.Certificate, error) {
	cert, err := m.root.read(certFile)
	if err != nil {
		return tls.Certificate{}, m.inside(err)
	}
	key, err := m.root.read(keyFile)
	if err != nil {
		return tls.Certificate{}, m.inside(err)
	}
	pair, err := keypair.Load(cert, key, password)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s and %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

func (m *Machine) fetch(ctx context.Context, url string, config *tls.Config) host.Reply {
	ctx, cancel := context.WithTimeout(ctx, getPatience)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return host.Reply{Problem: err.Error()}
	}
	transport := &http.Transport{
		DialContext:       func(ctx context.Context, _, address string) (net.Conn, error) { return m.dial(ctx, address) },
		TLSClientConfig:   config,
		DisableKeepAlives: true,
	}
	client := http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	answer, err := client.Do(r)
	if err != nil {
		return host.Reply{Problem: err.Error()}
	}
	defer func() { _ = answer.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(answer.Body, maxBody))
	if err != nil {
		return host.Reply{Problem: fmt.Sprintf("read the answer: %v", err)}
	}
	return host.Reply{Status: answer.StatusCode, Body: body}
}

// shake checks that the server accepts the client's certificate and that the client accepts
// the server's. It also sends a request, because a server reports a rejected certificate only
// after the handshake.
func (m *Machine) shake(ctx context.Context, h host.Handshake) error {
	config := &tls.Config{RootCAs: x509.NewCertPool()}
	if h.CA != "" {
		pem, err := m.root.read(h.CA)
		if err != nil {
			return m.inside(err)
		}
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return fmt.Errorf("%s: the file has no certificate", h.CA)
		}
	}
	if h.Cert != "" || h.Key != "" {
		pair, err := m.loadKeyPair(h.Cert, h.Key, "")
		if err != nil {
			return err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	if reply := m.fetch(ctx, "https://"+h.Address+"/health", config); reply.Problem != "" {
		return errors.New(reply.Problem)
	}
	return nil
}
