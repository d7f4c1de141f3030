package workload

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Etcd is the client of one member that loads, faults and checkers use. It is a *clientv3.Client with a single
// endpoint, unless a test replaces some of its methods.
type Etcd interface {
	clientv3.KV
	clientv3.Lease
	clientv3.Watcher
	clientv3.Cluster
	clientv3.Maintenance
	clientv3.Auth
	ActiveConnection() *grpc.ClientConn
}

// A Dial connects to the member at one endpoint only.
type Dial func(ctx context.Context, endpoint string) (Etcd, error)

// Fixed returns a function that always returns the same endpoints.
func Fixed(endpoints ...string) func() []string {
	return func() []string { return endpoints }
}

const (
	// A refused connection is retried after connectBackoff at first, and after
	// connectBackoffMax at most. gRPC's default of one second would be measured as a write gap
	// of etcd.
	connectBackoff    = 10 * time.Millisecond
	connectBackoffMax = 20 * time.Millisecond
	// connectTimeout limits an attempt to connect to a host that does not respond.
	connectTimeout = time.Second
	// loginTimeout limits authentication. An abandoned attempt costs etcd as much as a
	// completed one, 50 ms of CPU time or more, and each retry adds another. With the short
	// timeout of a call, a busy member would never authenticate any client.
	loginTimeout = 5 * time.Second
)

// A Dialer makes clients that fail fast: one attempt for each call, no waiting for a
// refused connection, and no backoff.
type Dialer struct {
	TLS      *tls.Config // nil for plain http endpoints
	User     string      // empty if authentication is disabled
	Password string
	// Connect opens a connection to "host:port" in a network other than this process's, such
	// as a lab's. If it is nil, the default dialer is used.
	Connect func(ctx context.Context, address string) (net.Conn, error)
}

// Dial is a Dial. It blocks only to authenticate a user, and may then outlast its context.
func (d Dialer) Dial(ctx context.Context, endpoint string) (Etcd, error) {
	options := []grpc.DialOption{
		grpc.WithChainUnaryInterceptor(failFast, sendOnce),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: connectBackoff, Multiplier: 1.5, Jitter: 0.2, MaxDelay: connectBackoffMax},
			MinConnectTimeout: connectTimeout,
		}),
	}
	if d.Connect != nil {
		options = append(options, grpc.WithContextDialer(d.Connect))
	}
	// clientv3 authenticates in New and takes no separate context for that. Canceling a
	// context in the config would also close the client.
	within := connectTimeout
	if deadline, ok := ctx.Deadline(); ok {
		within = max(time.Until(deadline), time.Millisecond)
	}
	tries := uint(1) // MaxUnaryRetries includes the first attempt
	if d.User != "" {
		within = max(within, loginTimeout)
		tries = 2 // the first may only report that a new login is needed
	}
	c, err := clientv3.New(clientv3.Config{
		Endpoints:       []string{endpoint},
		TLS:             d.TLS,
		Username:        d.User,
		Password:        d.Password,
		DialTimeout:     within,
		DialOptions:     options,
		MaxUnaryRetries: tries,
		Logger:          zap.NewNop(),
	})
	if err != nil {
		return nil, fmt.Errorf("dial %s: %w", endpoint, err)
	}
	connected := clientv3.NewMaintenanceFromMaintenanceClient(clientv3.RetryMaintenanceClient(c, c.ActiveConnection()), c)
	c.Maintenance = statusOnConnection{c.Maintenance, connected, endpoint}
	return c, nil
}

// statusOnConnection asks for the status of a client's own member on the client's connection.
// clientv3 opens a new one for each call, and monitors would spend most of their time on TLS handshakes.
type statusOnConnection struct {
	clientv3.Maintenance
	connected clientv3.Maintenance
	endpoint  string
}

// Status implements clientv3.Maintenance.
func (m statusOnConnection) Status(ctx context.Context, endpoint string) (*clientv3.StatusResponse, error) {
	if endpoint == m.endpoint {
		return m.connected.Status(ctx, endpoint)
	}
	return m.Maintenance.Status(ctx, endpoint)
}

// failFast disables the wait-for-ready option that clientv3 sets on each call, so that a
// refused connection fails the call instead of blocking it until its deadline.
func failFast(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	return invoke(ctx, method, req, reply, cc, append(opts, grpc.WaitForReady(false))...)
}

// unanswered is the context key for the error of an attempt that failed with
// codes.Unavailable.
type unanswered struct{}

// once marks the context of a call that must not be retried when its member is unavailable.
func once(ctx context.Context) context.Context {
	return context.WithValue(ctx, unanswered{}, new(error))
}

// sendOnce reserves an authenticated client's second attempt for logging in again. clientv3
// would also use it to retry a grant or revoke whose reply was lost, and return only the
// result of the retry. A revoke that was applied would then be reported as "connection
// refused" or "lease not found".
func sendOnce(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	first, marked := ctx.Value(unanswered{}).(*error)
	if marked && *first != nil {
		return *first
	}
	err := invoke(ctx, method, req, reply, cc, opts...)
	if marked && status.Code(err) == codes.Unavailable {
		*first = err
	}
	return err
}
