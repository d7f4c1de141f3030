package perform

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// CallFunction calls a user's function with a client that it may close without harm to the run.
func CallFunction(ctx context.Context, conn observe.Etcd, a plan.CallEtcd) error {
	c := clientv3.NewCtxClient(ctx)
	defer c.Close()
	c.KV = conn.KV()
	c.Lease = sharedLease{conn.Lease()}
	c.Auth = clientv3.NewAuthFromAuthClient(conn.Auth(), c)
	if upstream, ok := conn.KV().(*clientv3.Client); ok {
		c.Cluster = upstream.Cluster
		c.Maintenance = upstream.Maintenance
		c.Watcher = clientv3.NewWatcher(upstream)
	}
	return a.Func(ctx, c)
}

type sharedLease struct{ clientv3.Lease }

func (sharedLease) Close() error { return nil }
