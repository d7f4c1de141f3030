package rig

import (
	"context"
	"crypto/rand"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/lab/workload"
	"github.com/etcdrill/etcdrill/sop/pki"
)

// TLS returns a client TLS configuration with a certificate from the lab's CA. It fails before
// a cluster has been created. It is nil for a layout without TLS.
func (r *Rig) TLS() (*tls.Config, error) {
	if r.PlainHTTP() {
		return nil, nil
	}
	config, err := ClientTLS(r.PKI())
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrInfrastructure, err)
	}
	return config, nil
}

// ClientTLS returns a TLS configuration with a new client certificate from a CA.
func ClientTLS(keys pki.Dir) (*tls.Config, error) {
	ca, err := keys.Load()
	if err != nil {
		return nil, err
	}
	p, err := ca.Issue(rand.Reader, time.Now(), pki.Leaf{Name: clientName, Host: "127.0.0.1", Validity: 24 * time.Hour})
	if err != nil {
		return nil, err
	}
	return pki.TLSConfig(ca.CertPEM, p.CertPEM, p.KeyPEM)
}

// Dial connects to one member from a host of the lab, for loads and checkers. It logs in
// as root if authentication is enabled.
func (r *Rig) Dial(at string) (workload.Dial, error) {
	if r.Password != "" {
		return r.DialAs(at, RootUser, r.Password)
	}
	return r.DialAs(at, "", "")
}

// DialAs is Dial for a user. An empty user does not log in. A password that a script has given root replaces
// root's old one, and the lack of a user.
func (r *Rig) DialAs(at, user, password string) (workload.Dial, error) {
	config, noTLS := r.TLS()
	if noTLS != nil && !r.Follows() {
		return nil, noTLS
	}
	return func(ctx context.Context, endpoint string) (workload.Etcd, error) {
		if !r.observes(endpoint) {
			return workload.Dialer{TLS: config, Connect: r.Connector(at), User: user, Password: password}.Dial(ctx, endpoint)
		}
		dial := func(ctx context.Context, user, password string) (workload.Etcd, error) {
			return r.dialMember(ctx, at, endpoint, user, password)
		}
		return r.logIn(ctx, dial, user, password)
	}, nil
}

// LogInAs connects from the lab's client host with exactly this login.
func (r *Rig) LogInAs(ctx context.Context, endpoint, user, password string) (workload.Etcd, error) {
	if r.observes(endpoint) {
		return r.dialMember(ctx, embedded.Client, endpoint, user, password)
	}
	config, err := r.TLS()
	if err != nil {
		return nil, err
	}
	return workload.Dialer{TLS: config, Connect: r.Connector(embedded.Client), User: user, Password: password}.Dial(ctx, endpoint)
}

// dialMember makes a client whose connections come from connectToMember. To gRPC they are plain.
func (r *Rig) dialMember(ctx context.Context, at, endpoint, user, password string) (workload.Etcd, error) {
	connect := func(ctx context.Context, _ string) (net.Conn, error) {
		return r.connectToMember(ctx, at, endpoint, protocolGRPC)
	}
	plain := strings.Replace(endpoint, "https://", "http://", 1)
	etcd, err := workload.Dialer{Connect: connect, User: user, Password: password}.Dial(ctx, plain)
	if client, ok := etcd.(*clientv3.Client); ok {
		client.Maintenance = ownMember{client.Maintenance, plain}
	}
	return etcd, err
}

// ownMember sends the requests that name an endpoint to the client's own.
type ownMember struct {
	clientv3.Maintenance
	endpoint string
}

// Status implements clientv3.Maintenance.
func (m ownMember) Status(ctx context.Context, _ string) (*clientv3.StatusResponse, error) {
	return m.Maintenance.Status(ctx, m.endpoint)
}

// HashKV implements clientv3.Maintenance.
func (m ownMember) HashKV(ctx context.Context, _ string, revision int64) (*clientv3.HashKVResponse, error) {
	return m.Maintenance.HashKV(ctx, m.endpoint, revision)
}

// HTTPConnector is Dial for HTTP requests from the lab's client host. Its connections are past any TLS handshake.
func (r *Rig) HTTPConnector() (func(ctx context.Context, endpoint string) (net.Conn, error), error) {
	config, noTLS := r.TLS()
	if noTLS != nil && !r.Follows() {
		return nil, noTLS
	}
	return func(ctx context.Context, endpoint string) (net.Conn, error) {
		if r.observes(endpoint) {
			return r.connectToMember(ctx, embedded.Client, endpoint, protocolHTTP)
		}
		scheme, address, _ := strings.Cut(endpoint, "://")
		conn, err := r.Connector(embedded.Client)(ctx, address)
		if err != nil || scheme == "http" || config == nil {
			return conn, err
		}
		verifying := config.Clone()
		verifying.ServerName, _, _ = net.SplitHostPort(address)
		return handshake(ctx, conn, verifying)
	}, nil
}

// Client connects to the member on a host, from the lab's client host.
func (r *Rig) Client(ctx context.Context, name string) (workload.Etcd, error) {
	dial, err := r.Dial(embedded.Client)
	if err != nil {
		return nil, err
	}
	return r.ClientWith(ctx, dial, name)
}

// ClientWith is like Client, but uses the given dial function.
func (r *Rig) ClientWith(ctx context.Context, dial workload.Dial, name string) (workload.Etcd, error) {
	url, err := r.ClientURL(name)
	if err != nil {
		return nil, err
	}
	return dial(ctx, url)
}

// ClientURL returns the client URL that a member on a host has, or would have.
func (r *Rig) ClientURL(name string) (string, error) {
	usual, err := r.usualClientURL(name)
	return r.followed.member(name).clientURL(usual), err
}

// usualClientURL is the client URL of the inventory or the layout. While a script runs, it is that of its start.
func (r *Rig) usualClientURL(name string) (string, error) {
	if url := r.pinnedURL(name); url != "" {
		return url, nil
	}
	if h, ok := r.Layout.Host(name); ok {
		return h.ClientURL, nil
	}
	g, h, err := r.InventoryHost(name)
	if err != nil {
		return "", err
	}
	return g.ClientURL(h), nil
}

// PeerURL returns the peer URL that a member on a host has, or would have.
func (r *Rig) PeerURL(name string) (string, error) {
	if h, ok := r.Layout.Host(name); ok {
		return h.PeerURL, nil
	}
	g, h, err := r.InventoryHost(name)
	if err != nil {
		return "", err
	}
	return g.PeerURL(h), nil
}

// Endpoints returns the client URLs of hosts, with the standard port.
func Endpoints(hosts ...string) []string {
	urls := make([]string, len(hosts))
	for i, h := range hosts {
		urls[i] = "https://" + h + ":2379"
		if strings.Contains(h, ":") {
			urls[i] = "https://[" + h + "]:2379"
		}
	}
	return urls
}

// Connector is backend.Lab.Connect for addresses that may have host names.
func (r *Rig) Connector(at string) func(ctx context.Context, address string) (net.Conn, error) {
	dial := r.Backend.Connect(at)
	return func(ctx context.Context, address string) (net.Conn, error) {
		if name, port, err := net.SplitHostPort(address); err == nil {
			address = net.JoinHostPort(r.Address(name), port)
		}
		return dial(ctx, address)
	}
}

// The users that are created in a lab before authentication is enabled.
const (
	RootUser     = "root"
	RootRole     = "root"     // has all permissions
	DeputyUser   = "deputy"   // also has the root role
	LoadUser     = "load"     // the workload's clients
	PostgresUser = "postgres" // Patroni and vip-manager
	LabPassword  = "lab"      // used only in disposable labs
)
