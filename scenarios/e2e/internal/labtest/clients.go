package labtest

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/etcdrill/etcdrill/lab/embedded"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
)

// Client returns a client that connects from the lab's client host to the members on hosts.
func (g *Cluster) Client(hosts ...string) (*clientv3.Client, error) {
	config, err := g.TLS()
	if err != nil {
		return nil, err
	}
	return clientv3.New(clientv3.Config{Endpoints: rig.Endpoints(hosts...), TLS: config, Logger: zap.NewNop(),
		Username: g.Login[0], Password: g.Login[1], DialTimeout: 10 * time.Second, MaxCallSendMsgSize: 4 << 20,
		DialOptions: []grpc.DialOption{grpc.WithContextDialer(g.Lab.DialContext("client"))}})
}

// Ask calls f with a client, so that a test can access the cluster directly.
func (g *Cluster) Ask(t *testing.T, hosts []string, f func(ctx context.Context, c *clientv3.Client)) {
	t.Helper()
	g.Change(func() {
		c, err := g.Client(hosts...)
		require.NoError(t, err)
		defer c.Close()
		ctx, stop := context.WithTimeout(t.Context(), 30*time.Second)
		defer stop()
		f(ctx, c)
	})
}

// PutKeys writes the keys PREFIX/1 to PREFIX/N and returns the revision of the last write.
func (g *Cluster) PutKeys(t *testing.T, at, prefix string, n int) (revision int64) {
	t.Helper()
	g.Ask(t, []string{at}, func(ctx context.Context, c *clientv3.Client) {
		for i := range n {
			r, err := c.Put(ctx, fmt.Sprintf("%s/%d", prefix, i+1), fmt.Sprint(i+1))
			require.NoError(t, err)
			revision = r.Header.Revision
		}
	})
	return revision
}

// CountKeys returns the number of keys under a prefix in one member's local data.
func (g *Cluster) CountKeys(t *testing.T, at, prefix string) (n int64) {
	t.Helper()
	g.Ask(t, []string{at}, func(ctx context.Context, c *clientv3.Client) {
		r, err := c.Get(ctx, prefix+"/", clientv3.WithPrefix(), clientv3.WithCountOnly(), clientv3.WithSerializable())
		require.NoError(t, err)
		n = r.Count
	})
	return n
}

// FillQuota writes 1 MiB values until etcd rejects them.
func (g *Cluster) FillQuota(t *testing.T, key string) (written int) {
	t.Helper()
	g.Ask(t, []string{Host10}, func(ctx context.Context, c *clientv3.Client) {
		for err := error(nil); err == nil; written++ {
			_, err = c.Put(ctx, key, strings.Repeat("x", 1<<20))
			if err != nil {
				require.ErrorContains(t, err, "database space exceeded")
			}
		}
	})
	return written
}

// Password is that of the users that WithUsers creates.
const Password = "not-for-the-journal"

// AsUser returns an option that logs in as an etcd user. It raises the timeouts, because checking
// a password is slow.
func AsUser(rg *rig.Rig, user, password string) Option {
	return func(o *rig.Operator) {
		dial := rg.Lab.DialContext(embedded.Admin)
		const patience = 10 * time.Second
		o.Site.User = user
		o.Site.Deadlines[plan.Looking] = patience
		o.Site.Dial = func(_ context.Context, endpoint string) (observe.Etcd, error) {
			config, err := rg.TLS()
			if err != nil {
				return nil, err
			}
			return observe.DialMember(clientv3.Config{TLS: config, Username: user, Password: password, DialTimeout: patience}, endpoint, dial)
		}
	}
}

// TurnAuthOn creates etcd's root user and enables authentication.
func TurnAuthOn(ctx context.Context, t *testing.T, c *clientv3.Client) {
	t.Helper()
	_, err := c.RoleAdd(ctx, "root")
	require.NoError(t, err)
	_, err = c.UserAdd(ctx, "root", Password)
	require.NoError(t, err)
	_, err = c.UserGrantRole(ctx, "root", "root")
	require.NoError(t, err)
	_, err = c.AuthEnable(ctx)
	require.NoError(t, err)
}

// WithUsers returns a cluster with authentication enabled, a root user and a read-only user.
func WithUsers(t *testing.T, token string) (*rig.Rig, *Cluster) {
	t.Helper()
	rig := Build(t, ThreeHosts, Host13)
	g := On(rig)
	MustRun(t, rig, Create(token))
	g.Ask(t, []string{Host10}, func(ctx context.Context, c *clientv3.Client) {
		_, err := c.Put(ctx, "/kept", "x")
		require.NoError(t, err)
		_, err = c.UserAdd(ctx, "reader", Password)
		require.NoError(t, err)
		_, err = c.RoleAdd(ctx, "reader")
		require.NoError(t, err)
		_, err = c.RoleGrantPermission(ctx, "reader", "/", "0", clientv3.PermissionType(clientv3.PermRead))
		require.NoError(t, err)
		_, err = c.UserGrantRole(ctx, "reader", "reader")
		require.NoError(t, err)
		TurnAuthOn(ctx, t, c)
	})
	g.Login = [2]string{"root", Password}
	return rig, g
}
