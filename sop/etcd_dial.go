package sop

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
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
	Way            Way // nil uses this machine's network
	Options        []grpc.DialOption
}

// Dialer returns a Dialer that connects to each member separately.
func (a Access) Dialer() Dialer {
	identity := a.identity()
	return func(ctx context.Context, endpoint string) (Etcd, error) {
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
		c, err := DialMember(settings, endpoint, a.Way)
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
		return DialMember(settings, endpoint, a.Way)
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
func asksForUser(ctx context.Context, c Etcd) (bool, error) {
	// The upstream client waits for an unreachable member, but Status fails fast.
	if _, err := c.Status(ctx); unheard(err) {
		return false, err
	}
	_, err := c.KV().Get(ctx, "\x00", clientv3.WithSerializable(), clientv3.WithKeysOnly())
	switch {
	case errors.Is(err, rpctypes.ErrUserEmpty), errors.Is(err, rpctypes.ErrPermissionDenied), errors.Is(err, rpctypes.ErrInvalidAuthToken):
		return true, nil
	}
	return false, err
}

// unheard reports whether a call failed without reaching a member.
func unheard(err error) bool {
	var said rpctypes.EtcdError
	return err != nil && !errors.As(err, &said) && status.Code(err) == codes.Unavailable
}
