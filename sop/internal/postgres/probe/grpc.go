package probe

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// A grpcSession makes the requests of vip-manager.
type grpcSession struct {
	conn    *connection
	client  *grpc.ClientConn
	request Request
}

func newGRPCSession(c *connection, r Request) (grpcSession, error) {
	var used atomic.Bool
	client, err := grpc.NewClient("passthrough:///"+r.Address(), grpc.WithNoProxy(),
		grpc.WithTransportCredentials(insecure.NewCredentials()), // c already has the client's TLS
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if used.Swap(true) {
				return nil, errors.New("the connection was closed")
			}
			return c, nil
		}))
	return grpcSession{c, client, r}, err
}

// rangeRequest counts the keys that a client reads. That needs the same permission as reading them.
func rangeRequest(request Request) *pb.RangeRequest {
	key := request.Reads
	r := &pb.RangeRequest{Key: []byte(key), Serializable: !request.ThroughProxy, CountOnly: true}
	if strings.HasSuffix(key, "/") {
		r.RangeEnd = []byte(clientv3.GetPrefixRangeEnd(key))
	}
	return r
}

func (s grpcSession) read(ctx context.Context, token string) error {
	ctx, stop := context.WithTimeout(ctx, s.conn.timeout)
	defer stop()
	if token != "" {
		ctx = metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, token)
	}
	reply, err := pb.NewKVClient(s.client).Range(ctx, rangeRequest(s.request))
	s.conn.origin = Origin{Cluster: reply.GetHeader().GetClusterId(), Member: reply.GetHeader().GetMemberId()}
	return s.convert(err)
}

func (s grpcSession) login(ctx context.Context) (string, error) {
	ctx, stop := context.WithTimeout(ctx, s.conn.timeout)
	defer stop()
	reply, err := pb.NewAuthClient(s.client).Authenticate(ctx, &pb.AuthenticateRequest{Name: s.request.User, Password: s.request.Password})
	return reply.GetToken(), s.convert(err)
}

func (s grpcSession) convert(err error) error {
	switch message := status.Convert(err).Message(); {
	case err == nil:
		return nil
	case isEtcdMessage(message):
		return etcdError(message)
	default:
		return s.conn.explain(errors.New(message))
	}
}
