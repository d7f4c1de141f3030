package workload

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdrill/etcdrill/lab/workload/loopback"
)

// If the server's certificate is from an unknown CA, no request is sent. The test uses the
// real error from gRPC.
func TestHandshakeThatFails(t *testing.T) {
	server := httptest.NewUnstartedServer(http.NotFoundHandler())
	server.EnableHTTP2 = true
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	etcd, err := Dialer{TLS: &tls.Config{RootCAs: x509.NewCertPool()}}.Dial(t.Context(), server.URL)
	require.NoError(t, err)
	defer etcd.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	_, err = etcd.Put(ctx, "k", "v")
	require.ErrorContains(t, err, "certificate signed by unknown authority")
	require.Equal(t, verdict{Fail, false}, judge(err))
}

// A member crashes between applying a revoke and replying. An authenticated client has a
// second attempt, and the result of that attempt says nothing about the first.
func TestRevokeWhoseReplyIsLost(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	cluster, err := loopback.Start(ctx, t.TempDir(), loopback.Host(), t.Name(), 1)
	require.NoError(t, err)
	defer cluster.Close()
	witness, err := Dialer{}.Dial(ctx, cluster.Endpoint(0))
	require.NoError(t, err)
	defer witness.Close()
	lease, err := witness.Grant(ctx, 600)
	require.NoError(t, err)
	_, err = witness.Put(ctx, "k", "v", clientv3.WithLease(lease.ID))
	require.NoError(t, err)

	var ended atomic.Bool
	revoked := func() bool {
		r, err := witness.Get(ctx, "k")
		ended.Store(err == nil && r.Count == 0)
		return ended.Load()
	}
	etcd, err := Dialer{User: "root", Password: "secret", Connect: func(ctx context.Context, address string) (net.Conn, error) {
		if ended.Load() {
			return nil, syscall.ECONNREFUSED
		}
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		return endingConn{conn, revoked}, err
	}}.Dial(ctx, cluster.Endpoint(0))
	require.NoError(t, err)
	defer etcd.Close()

	err = send(ctx, etcd, &Op{Kind: Revoke, Lease: int64(lease.ID)})
	require.True(t, revoked())
	require.Equal(t, Unknown, judge(err).outcome, "%v", err)
}

// An endingConn discards what it reads and returns io.EOF once over reports true.
type endingConn struct {
	net.Conn
	over func() bool
}

func (c endingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.over() {
		return 0, io.EOF
	}
	return n, err
}

func TestJudge(t *testing.T) {
	// from converts an error as the client library does.
	from := func(err error) error { return rpctypes.Error(err) }
	for _, row := range []struct {
		err  error
		want verdict
	}{
		{nil, verdict{OK, true}},
		{from(rpctypes.ErrGRPCRequestTooManyRequests), verdict{Fail, true}},
		{from(rpctypes.ErrGRPCRequestTooLarge), verdict{Fail, true}},
		{from(rpctypes.ErrGRPCPermissionDenied), verdict{Fail, true}},
		{from(rpctypes.ErrGRPCInvalidAuthToken), verdict{Fail, true}},
		{from(rpctypes.ErrGRPCAuthOldRevision), verdict{Fail, true}},
		{from(rpctypes.ErrGRPCUserEmpty), verdict{Fail, true}},
		{from(rpctypes.ErrGRPCNotSupportedForLearner), verdict{Fail, true}},
		{status.Error(codes.Unknown, "raft proposal dropped"), verdict{Fail, true}},
		{status.Error(codes.Unavailable, `connection error: desc = "transport: Error while dialing: dial tcp 127.0.0.1:1: connect: connection refused"`), verdict{Fail, false}},
		{status.Error(codes.Unavailable, `last connection error: connection error: desc = "transport: authentication handshake failed: EOF"`), verdict{Fail, false}},

		// etcd replied, but the write may or may not have been applied.
		{from(rpctypes.ErrGRPCNoSpace), verdict{Unknown, true}}, // one member may apply it while another rejects it
		{from(rpctypes.ErrGRPCTimeout), verdict{Unknown, true}},
		{from(rpctypes.ErrGRPCTimeoutDueToLeaderFail), verdict{Unknown, true}},
		{from(rpctypes.ErrGRPCTimeoutDueToConnectionLost), verdict{Unknown, true}},
		{from(rpctypes.ErrGRPCLeaderChanged), verdict{Unknown, true}},
		{from(rpctypes.ErrGRPCStopped), verdict{Unknown, true}},
		{from(rpctypes.ErrGRPCNoLeader), verdict{Unknown, true}},

		// No reply was received.
		{context.DeadlineExceeded, verdict{Unknown, false}},
		{context.Canceled, verdict{Unknown, false}},
		{status.Error(codes.Unavailable, "error reading from server: EOF"), verdict{Unknown, false}},
		{status.Error(codes.Unavailable, "transport is closing"), verdict{Unknown, false}},
		{status.Error(codes.Internal, "stream terminated by RST_STREAM"), verdict{Unknown, false}},
		{errors.New("transport: Error while dialing"), verdict{Unknown, false}}, // its origin is unknown
	} {
		require.Equal(t, row.want, judge(row.err), "%v", row.err)
	}
}
