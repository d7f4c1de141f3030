package judge

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/test/bufconn"
)

// serve answers the requests of etcd's client until the test ends.
func (n *node) serve() {
	n.listener = bufconn.Listen(4 << 10)
	server := grpc.NewServer(grpc.UnaryInterceptor(n.answer), grpc.ReadBufferSize(0), grpc.WriteBufferSize(0))
	pb.RegisterKVServer(server, &pb.UnimplementedKVServer{})
	pb.RegisterClusterServer(server, &pb.UnimplementedClusterServer{})
	pb.RegisterMaintenanceServer(server, &pb.UnimplementedMaintenanceServer{})
	pb.RegisterAuthServer(server, &pb.UnimplementedAuthServer{})
	toGRPC := n.serveGateway()
	go func() { _ = server.Serve(toGRPC) }()
	n.lab.t.Cleanup(server.Stop)
}

func (n *node) answer(ctx context.Context, request any, info *grpc.UnaryServerInfo, unknown grpc.UnaryHandler) (any, error) {
	l := n.lab
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := n.rejection(ctx, path.Base(info.FullMethod)); err != nil {
		return nil, err
	}
	header := &pb.ResponseHeader{ClusterId: n.cluster, MemberId: n.id, Revision: l.revision - n.lag}
	switch r := request.(type) {
	case *pb.StatusRequest:
		isLearner := slices.ContainsFunc(l.list, func(m *pb.Member) bool { return m.ID == n.id && m.IsLearner })
		return &pb.StatusResponse{Header: header, Leader: n.leader, IsLearner: isLearner, Errors: n.alarms}, nil
	case *pb.MemberListRequest:
		if n.ownList != nil {
			return &pb.MemberListResponse{Header: header, Members: n.ownList}, nil
		}
		return &pb.MemberListResponse{Header: header, Members: l.list}, nil
	case *pb.RangeRequest:
		found := l.keysIn(string(r.Key), string(r.RangeEnd))
		return &pb.RangeResponse{Header: header, Kvs: found, Count: int64(len(found))}, nil
	case *pb.PutRequest:
		put(string(r.Key), string(r.Value))(l)
		header.Revision = l.revision
		return &pb.PutResponse{Header: header}, nil
	case *pb.TxnRequest:
		return &pb.TxnResponse{Header: header}, nil
	case *pb.AlarmRequest:
		return &pb.AlarmResponse{}, nil
	case *pb.AuthenticateRequest:
		return l.logIn(r.Name)
	case *pb.AuthUserListRequest:
		return &pb.AuthUserListResponse{}, nil
	case *pb.AuthRoleListRequest:
		return &pb.AuthRoleListResponse{}, nil
	}
	return unknown(ctx, request)
}

func (n *node) rejection(ctx context.Context, method string) error {
	user := strings.Join(metadata.ValueFromIncomingContext(ctx, rpctypes.TokenFieldNameGRPC), "")
	needed := map[string]string{"Range": "read", "Put": "write", "Txn": "write"}[method]
	switch {
	case !n.answers:
		return rpctypes.ErrGRPCStopped
	case n.lab.rights != nil && !strings.Contains(n.lab.rights[user], needed):
		return rpctypes.ErrGRPCPermissionDenied
	}
	return n.failures[method]
}

func (l *lab) logIn(user string) (*pb.AuthenticateResponse, error) {
	switch {
	case l.rights == nil:
		return nil, rpctypes.ErrGRPCAuthNotEnabled
	case l.rights[user] == "":
		return nil, rpctypes.ErrGRPCAuthFailed
	}
	return &pb.AuthenticateResponse{Token: user}, nil
}

func (l *lab) keysIn(from, to string) (found []*mvccpb.KeyValue) {
	for _, key := range slices.Sorted(maps.Keys(l.keys)) {
		isBeforeEnd := key < to || to == firstKey
		if key == from || (key > from && isBeforeEnd) {
			found = append(found, l.keys[key])
		}
	}
	return found
}
