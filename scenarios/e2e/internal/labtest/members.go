package labtest

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Observe takes one view of the cluster, as etcdrill does.
func Observe(t *testing.T, rig *rig.Rig, opts ...Option) view.View {
	t.Helper()
	o := rig.Operator("look")
	defer o.Site.Close()
	for _, opt := range opts {
		opt(o)
	}
	v, err := o.Site.Observe(t.Context(), view.Scope{AllHosts: true})
	require.NoError(t, err)
	return v
}

// Leader returns the host of the leader.
func Leader(t *testing.T, v view.View) string {
	t.Helper()
	m, ok := v.Leader()
	require.True(t, ok, "the voters do not agree on a leader")
	return v.HostOf(m)
}

// Voters returns the hosts of the voters, sorted.
func Voters(v view.View) []string {
	var names []string
	for _, m := range v.Voters() {
		names = append(names, v.HostOf(m))
	}
	return Sorted(names)
}

// Sorted returns a sorted copy.
func Sorted(names []string) []string {
	names = slices.Clone(names)
	slices.Sort(names)
	return names
}

// RequireConsistent checks that the inventory, the member lists and the files agree, and that
// every member accepts a write.
func RequireConsistent(t *testing.T, rig *rig.Rig) {
	t.Helper()
	v := Observe(t, rig)
	wanted := v.Wanted.HostNames()
	require.Equal(t, Voters(v), Sorted(wanted), "inventory and members")
	require.Empty(t, v.Learners())
	for _, m := range v.Members {
		l := v.LookOf(m.ID)
		require.True(t, v.Alive(m), "member on %s: %s", v.HostOf(m), l.Problem)
		require.Equal(t, v.Members, l.Members, "the list of %s", v.HostOf(m))
		h, _ := v.Host(v.HostOf(m))
		c, err := config.ParseMember(h.Facts.Files[config.ConfPath].Content)
		require.NoError(t, err)
		require.Equal(t, config.StateExisting, c.State, "so that a wiped host founds no cluster")
		require.Len(t, c.Initial, len(v.Members), "etcd.conf on %s", h.Name)
		require.False(t, h.Facts.Files[config.JoinDropInPath].Exists)
		env, err := config.ParseClientEnv(h.Facts.Files[config.EnvPath].Content)
		require.NoError(t, err)
		require.Equal(t, v.VoterURLs(), Sorted(env.Endpoints), "etcdctl.sh on %s", h.Name)
		On(rig).Ask(t, []string{v.HostOf(m)}, func(ctx context.Context, c *clientv3.Client) {
			_, err := c.Put(ctx, "/consistent", time.Now().String())
			require.NoError(t, err, "write through %s", v.HostOf(m))
		})
	}
}
