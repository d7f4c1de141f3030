package fake_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/testdata/contract"
)

func onFakeEtcd(t *testing.T, test func(t *testing.T, c observe.Etcd)) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		c, err := g.Operator().Site.Observer().MemberConn(g.T.Context(), "https://"+fake.Hosts[0]+":2379")
		require.NoError(g.T, err)
		test(g.T.(*testing.T), c)
	})
}

func TestFakeEtcdKeepsTheContract(t *testing.T) {
	onFakeEtcd(t, func(t *testing.T, c observe.Etcd) { contract.Check(t, c, "https://"+fake.Hosts[1]+":2380") })
}

// Where the versions differ, the fake gives the answer that has less.
func TestKeysOnlyReadHasNoLease(t *testing.T) {
	onFakeEtcd(t, func(t *testing.T, c observe.Etcd) {
		lease, err := c.Lease().Grant(t.Context(), 60)
		require.NoError(t, err)
		_, err = c.KV().Put(t.Context(), "/leased", "value", clientv3.WithLease(lease.ID))
		require.NoError(t, err)
		reply, err := c.KV().Get(t.Context(), "/leased", clientv3.WithKeysOnly())
		require.NoError(t, err)
		require.Zero(t, reply.Kvs[0].Lease)
	})
}
