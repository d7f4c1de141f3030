package etcdclient

import (
	"context"
	"fmt"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// LoggedIn reports whether the member asked for a user and accepted it.
func (m *Conn) LoggedIn() bool { return m.user != "" && m.borrowed == nil }

// Login returns an auth token for this connection's user. The token is valid on every member.
func (m *Conn) Login(ctx context.Context) (string, error) {
	r, err := pb.NewAuthClient(m.conn()).Authenticate(ctx, &pb.AuthenticateRequest{Name: m.user, Password: m.password})
	if err != nil {
		return "", rpctypes.Error(err)
	}
	return r.Token, nil
}

// A borrowedToken authenticates requests to a learner. A learner rejects logins, but accepts a
// token that a voter issued.
type borrowedToken struct {
	login func(ctx context.Context) (string, error)

	mu    sync.Mutex
	token string
}

// BorrowsToken reports whether the connection needs a voter's token. It then serves only Status.
func (m *Conn) BorrowsToken() bool { return m.borrowed != nil }

// BorrowFrom sets where such a connection gets its tokens. Call it before any request.
func (m *Conn) BorrowFrom(login func(ctx context.Context) (string, error)) {
	if m.borrowed != nil {
		m.borrowed.login = login
	}
}

// Status reads the member's status. A borrowed token that has expired is renewed once.
func (m *Conn) Status(ctx context.Context) (*pb.StatusResponse, error) {
	b := m.borrowed
	if b == nil || b.login == nil {
		return m.status(ctx)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	for try := 0; ; try++ {
		if b.token == "" {
			token, err := b.login(ctx)
			if err != nil {
				return nil, fmt.Errorf("get an auth token for the learner from a voter: %w", err)
			}
			b.token = token
		}
		r, err := m.status(metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, b.token))
		if !Is(err, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthOldRevision) {
			return r, err
		}
		if b.token = ""; try > 0 {
			return nil, err
		}
	}
}
