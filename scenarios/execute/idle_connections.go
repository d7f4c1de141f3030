package execute

import (
	"context"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/sop/target"
)

// connectToEachMember gives the load's host an idle connection to each member while a runbook runs, as etcd's own
// client would have. A client of the load has only one, and moves on when its member stops. So a runbook that stops
// the members in turn would find them all on the last one, and safeguard stale-clients would refuse.
func (ex *Executor) connectToEachMember(ctx context.Context, args []string) (disconnect func()) {
	var clients []*clientv3.Client
	disconnect = func() {
		for _, c := range clients {
			_ = c.Close() // nothing was sent
		}
	}
	if custom, _ := target.CustomNamed(args[0]); custom.Runbook == nil || ex.Load == nil {
		return disconnect
	}
	dial, err := ex.Rig.DialAs(embedded.Client, "", "")
	if err != nil {
		return disconnect // there is no cluster to connect to
	}
	for _, name := range ex.Members {
		etcd, _ := ex.Rig.ClientWith(ctx, dial, name) // a member that is down needs none
		if c, isConnected := etcd.(*clientv3.Client); isConnected {
			c.ActiveConnection().Connect()
			clients = append(clients, c)
		}
	}
	return disconnect
}
