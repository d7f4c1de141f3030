package output_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

// etcd 3.4 gives its status and its member list to anybody, and wants a user only for the check of the quorum.
func TestARejectedLoginIsNoLostQuorum(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().LinearListError = rpctypes.ErrAuthFailed
		v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.False(g.T, v.Linear)
		require.Empty(g.T, health.ClassifyOutage(v).ID())

		var refusal *plan.Refusal
		require.ErrorAs(g.T, guard.QuorumHolds().Holds(v), &refusal)
		require.Contains(g.T, refusal.Found, "authentication failed")
		result := engine.Result{View: v, Changed: true}
		text := output.Ending{Procedure: maintenance.Restart{}, Err: refusal, Result: result}.Text()
		require.NotContains(g.T, text, "quorum")
		require.Contains(g.T, text, "the members reject the admin host")
	})
}

func TestARejectedLoginHidesNoLostQuorum(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		dead      int
		hasLeader bool
	}{
		"a majority is down":        {2, true},
		"the voters have no leader": {0, false},
	} {
		v := fake.ClusterView(3, c.dead, 0)
		v.Linear = false
		for i := range v.Looks {
			v.Looks[i].Denied = "permission denied"
			if !c.hasLeader {
				v.Looks[i].Leader = 0
			}
		}
		require.False(t, health.AdminHostLockedOut(v), name)
	}
}
