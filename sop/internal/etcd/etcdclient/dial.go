package etcdclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// An Access holds the network path and the credentials for connections to members.
type Access struct {
	// TLS finds the client certificate. It is called for each request until it returns one,
	// because createCluster creates the CA.
	TLS func() (*tls.Config, error)
	// User and Password are used only if the cluster has authentication enabled.
	User, Password string
	Way            DialFunc // nil uses this machine's network
	Options        []grpc.DialOption
}

// Dialer returns a function that connects to each member separately.
func (a Access) Dialer() func(ctx context.Context, endpoint string) (*Conn, error) {
	identity := a.identity()
	return func(ctx context.Context, endpoint string) (*Conn, error) {
		var config *tls.Config
		if !strings.HasPrefix(endpoint, "http://") { // a cluster without TLS needs no certificate
			var err error
			if config, err = identity(); err != nil {
				return nil, err
			}
		}
		settings := clientv3.Config{TLS: config, DialTimeout: 2 * time.Second, DialOptions: append(slices.Clone(a.Options),
			// Reconnect quickly, because every step that restarts a member waits for it.
			// gRPC's default backoff is up to two minutes. A starting member listens for some
			// time before it answers.
			grpc.WithConnectParams(grpc.ConnectParams{MinConnectTimeout: 5 * time.Second,
				Backoff: backoff.Config{BaseDelay: 50 * time.Millisecond, Multiplier: 1.6, Jitter: 0.2, MaxDelay: 200 * time.Millisecond}}),
		)}
		c, err := Dial(settings, endpoint, a.Way)
		if err != nil || a.Password == "" {
			return c, err
		}
		asks, err := asksForUser(ctx, c)
		switch {
		case err != nil:
			return nil, errors.Join(err, c.Close())
		case !asks:
			return c, nil
		}
		_ = c.Close() // nothing was written through it
		settings.Username, settings.Password = a.User, a.Password
		return Dial(settings, endpoint, a.Way)
	}
}

// identity returns a function that calls a.TLS until it succeeds, and then caches the result.
// Calls are serialized.
func (a Access) identity() func() (*tls.Config, error) {
	var mu sync.Mutex
	var known *tls.Config
	return func() (*tls.Config, error) {
		mu.Lock()
		defer mu.Unlock()
		if known != nil {
			return known, nil
		}
		config, err := a.TLS()
		if err == nil {
			known = config
		}
		return config, err
	}
}

// asksForUser reports whether a member requires authentication.
func asksForUser(ctx context.Context, c *Conn) (bool, error) {
	// The upstream client waits for an unreachable member, but Status fails fast.
	if _, err := c.Status(ctx); unreachable(err) {
		return false, err
	}
	_, err := c.KV().Get(ctx, "\x00", clientv3.WithSerializable(), clientv3.WithKeysOnly())
	switch {
	case errors.Is(err, rpctypes.ErrUserEmpty), errors.Is(err, rpctypes.ErrPermissionDenied), errors.Is(err, rpctypes.ErrInvalidAuthToken):
		return true, nil
	}
	return false, err
}

// unreachable reports whether a call failed without reaching a member.
func unreachable(err error) bool {
	var said rpctypes.EtcdError
	return err != nil && !errors.As(err, &said) && status.Code(err) == codes.Unavailable
}

// A DialFunc opens a TCP connection. If it is nil, this machine's network is used.
type DialFunc func(ctx context.Context, address string) (net.Conn, error)

// Connect calls w, unless it is nil.
func (w DialFunc) Connect(ctx context.Context, address string) (net.Conn, error) {
	if w == nil {
		return (&net.Dialer{}).DialContext(ctx, "tcp", address)
	}
	return w(ctx, address)
}

// Dial connects to one member; see sop.DialMember.
func Dial(cfg clientv3.Config, endpoint string, network DialFunc) (*Conn, error) {
	web := &http.Transport{TLSClientConfig: cfg.TLS, DisableKeepAlives: true, DisableCompression: true} // spare the members the cost of compression
	own := &localAddrs{}
	dial := own.recording(network)
	cfg.DialOptions = append(slices.Clone(cfg.DialOptions), grpc.WithContextDialer(dial))
	web.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) { return dial(ctx, address) }
	// Only one connection: etcd's shutdown waits for a second one that has never been used.
	kept := &http.Transport{TLSClientConfig: cfg.TLS, DisableCompression: true,
		MaxConnsPerHost: 1, IdleConnTimeout: idleTimeout, TLSHandshakeTimeout: connectTimeout}
	kept.DialContext = func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, stop := context.WithTimeout(ctx, connectTimeout)
		defer stop()
		return dial(ctx, address)
	}
	cfg.Endpoints = []string{endpoint}
	cfg.Logger = zap.NewNop()
	cfg.MaxCallSendMsgSize = 0
	cfg.RejectOldCluster = false
	cfg.BackoffWaitBetween = 20 * time.Millisecond
	if cfg.Username != "" {
		if err := checkReachable(cfg.DialTimeout, endpoint, network); err != nil {
			return nil, fmt.Errorf("dial %s: %w", endpoint, err)
		}
		cfg.DialTimeout = max(cfg.DialTimeout, LoginTimeout)
	}
	m := &Conn{endpoint: endpoint, local: own, web: &http.Client{Transport: web}, keptWeb: &http.Client{Transport: kept}}
	if err := m.connect(cfg); err != nil {
		return nil, fmt.Errorf("dial %s: %w", endpoint, err)
	}
	return m, nil
}

// connect creates the upstream client behind the filter, and logs in if cfg has a user.
func (m *Conn) connect(cfg clientv3.Config) (err error) {
	m.user = cfg.Username
	m.password = cfg.Password
	cfg.Username = ""
	cfg.Password = ""
	cfg.DialOptions = append(cfg.DialOptions,
		grpc.WithChainUnaryInterceptor(m.filterCall, m.session.authenticateCall),
		grpc.WithChainStreamInterceptor(m.filterStream, m.session.authenticateStream),
	)
	m.client, err = clientv3.New(cfg)
	if err != nil || m.user == "" || m.password == "" {
		return err
	}
	ctx, stop := context.WithTimeout(m.client.Ctx(), cfg.DialTimeout)
	defer stop()
	if err := m.logIn(ctx); err != nil {
		_ = m.client.Close() // nothing was written through it
		return err
	}
	return nil
}

// connectTimeout limits each stage of opening the connection for metrics. An attempt outlives its
// request, and later requests wait for it.
const connectTimeout = 3 * time.Second

// idleTimeout is how long the connection for metrics is kept. Firewalls forget idle connections.
const idleTimeout = 30 * time.Second

// LoginTimeout is the timeout for a login at a reachable member. A login costs etcd 50 ms of
// CPU time, and all clients log in at once when authentication is enabled. A login that times
// out still costs that time, and has to be repeated.
const LoginTimeout = 8 * time.Second

// checkReachable checks that an endpoint accepts connections. A login would wait for an
// unreachable member until its timeout.
func checkReachable(timeout time.Duration, endpoint string, network DialFunc) error {
	ctx := context.Background() // not a request's context: the connection outlives the request
	if timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(ctx, timeout)
		defer stop()
	}
	c, err := network.Connect(ctx, strings.TrimPrefix(strings.TrimPrefix(endpoint, "https://"), "http://"))
	if err != nil {
		return err
	}
	return c.Close()
}

// localAddrs are the local addresses of connections, as "address:port".
type localAddrs struct {
	mu  sync.Mutex
	all []string
}

// recording returns a DialFunc that records the local address of each connection.
func (l *localAddrs) recording(network DialFunc) DialFunc {
	return func(ctx context.Context, address string) (net.Conn, error) {
		c, err := network.Connect(ctx, address)
		if err == nil {
			l.mu.Lock()
			defer l.mu.Unlock()
			l.all = append(l.all, c.LocalAddr().String())
		}
		return c, err
	}
}

// LocalAddrs distinguish etcdrill's connections from those of other clients on a member's host.
func (m *Conn) LocalAddrs() []string {
	m.local.mu.Lock()
	defer m.local.mu.Unlock()
	return slices.Clone(m.local.all)
}
