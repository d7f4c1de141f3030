package membership

import (
	"context"
	"fmt"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestGrowAndShrink(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.OneHost, h11, h12, h13, h14)
	res := labtest.MustRun(t, rig, labtest.Create("grow"))
	require.NotEmpty(t, res.Plan.WarningTexts(), "one member is said aloud")

	labtest.Chain(t, "grow from 1 to 5", func(t *testing.T) {
		for i, name := range []string{h11, h12, h13, h14} {
			res := labtest.MustRun(t, rig, membership.AddMember{Host: name})
			require.Len(t, res.View.Voters(), i+2)
			require.Empty(t, res.View.Learners())
			labtest.RequireConsistent(t, rig)
			if i == 0 {
				require.Contains(t, res.Plan.WarningTexts()[0], "tolerates no failure")
			}
		}
	})
	labtest.Chain(t, "shrink from 5 to 3", func(t *testing.T) {
		v := labtest.Observe(t, rig)
		first := labtest.Leader(t, v)
		for _, name := range []string{first, follower(t, v, first)} { // the second may be the leader by then
			res := labtest.MustRun(t, rig, labtest.Remove(name))
			require.NotContains(t, labtest.Voters(res.View), name)
			labtest.RequireRetired(t, rig, name)
			labtest.RequireConsistent(t, rig)
		}
		require.Len(t, labtest.Voters(labtest.Observe(t, rig)), 3)
	})
	labtest.Chain(t, "from 3 to 1 needs the waiver", func(t *testing.T) {
		for n := 3; n > 1; n-- {
			name := labtest.Leader(t, labtest.Observe(t, rig))
			_, err := labtest.Run(t, rig, labtest.Remove(name))
			var r *plan.Refusal
			require.ErrorAs(t, err, &r)
			require.Equal(t, "spare", r.Safeguard)
			res := labtest.MustRun(t, rig, labtest.Remove(name), labtest.Waiving(r.Safeguard))
			require.Len(t, res.View.Voters(), n-1)
			labtest.RequireRetired(t, rig, name)
		}
		labtest.RequireConsistent(t, rig)
	})
	labtest.Chain(t, "add back one that was removed", func(t *testing.T) {
		last := labtest.Voters(labtest.Observe(t, rig))
		back := h13
		if last[0] == back {
			back = h14
		}
		labtest.RequireRetired(t, rig, back)
		res := labtest.MustRun(t, rig, membership.AddMember{Host: back})
		require.Equal(t, labtest.Sorted([]string{last[0], back}), labtest.Voters(res.View))
		f := labtest.Facts(t, rig, back)
		require.True(t, f.Units[config.UnitName].Runs())
		require.Equal(t, "enabled", f.Units[config.UnitName].Enabled)
		require.NotEmpty(t, f.Dirs[config.DefaultDataDir].Aside, "what was set aside stays")
		labtest.RequireConsistent(t, rig)
	})
}

// Dead members can be removed: one whose process is gone or hangs, one whose host is powered
// off, and one that never started.
func TestRemoveTheDead(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts, h13, h14)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("dead"))

	labtest.Chain(t, "voter without process", func(t *testing.T) {
		labtest.Crash(t, rig, h12)
		res := labtest.MustRun(t, rig, labtest.Remove(h12))
		require.Equal(t, []string{h10, h11}, labtest.Voters(res.View))
		labtest.RequireRetired(t, rig, h12)
	})
	labtest.Chain(t, "voter that hangs", func(t *testing.T) {
		labtest.MustRun(t, rig, membership.AddMember{Host: h12})
		require.NoError(t, rig.Lab.Member(t.Context(), h12, syscall.SIGSTOP))
		res := labtest.MustRun(t, rig, labtest.Remove(h12))
		require.Equal(t, []string{h10, h11}, labtest.Voters(res.View))
		labtest.RequireRetired(t, rig, h12)
	})
	labtest.Chain(t, "voter without power", func(t *testing.T) {
		labtest.MustRun(t, rig, membership.AddMember{Host: h13})
		require.NoError(t, rig.Lab.Power(t.Context(), h13, false))
		res := labtest.MustRun(t, rig, labtest.Remove(h13))
		require.Equal(t, []string{h10, h11}, labtest.Voters(res.View))
		require.Contains(t, res.Plan.WarningTexts()[len(res.Plan.WarningTexts())-1], "purgeHost "+h13)
		// The host comes back with its data, and its etcd finds that it was removed from the
		// cluster.
		require.NoError(t, rig.Lab.Power(t.Context(), h13, true))
		labtest.Eventually(t, "its etcd stops for good", func() bool { return !labtest.UnitOf(t, rig, h13).Runs() })
		require.Equal(t, []string{h10, h11}, labtest.Voters(labtest.Observe(t, rig)))
		r := g.Refused(t, membership.AddMember{Host: h13}, "blank-host")
		require.Contains(t, r.Hint.String(), "purgeHost "+h13)
		labtest.MustRun(t, rig, lifecycle.PurgeHost{Host: h13})
		f := labtest.Facts(t, rig, h13)
		require.False(t, f.Units[config.UnitName].Runs())
		require.Empty(t, f.Dirs[config.DefaultDataDir].Entries)
		require.Empty(t, f.Dirs[config.ConfDir].Entries)
	})
	announce := func(t *testing.T, name string) {
		g.Ask(t, []string{h10, h11}, func(ctx context.Context, c *clientv3.Client) {
			labtest.Eventually(t, "etcd takes the learner", func() bool {
				_, err := c.MemberAddAsLearner(ctx, []string{"https://" + name + ":2380"})
				return err == nil
			})
		})
	}
	labtest.Chain(t, "learner that never started, on a living host", func(t *testing.T) {
		announce(t, h14)
		res := labtest.MustRun(t, rig, labtest.Remove(h14))
		require.Len(t, res.View.Members, 2)
	})
	labtest.Chain(t, "learner that never started, without power", func(t *testing.T) {
		announce(t, h14)
		require.NoError(t, rig.Lab.Power(t.Context(), h14, false))
		res := labtest.MustRun(t, rig, labtest.Remove(h14))
		require.Len(t, res.View.Members, 2)
		require.NoError(t, rig.Lab.Power(t.Context(), h14, true))
	})
	labtest.Chain(t, "learner that ran, without power", func(t *testing.T) {
		_, err := labtest.Run(t, rig, membership.AddMember{Host: h14}, labtest.StoppedAt("promote to voter"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		require.NoError(t, rig.Lab.Power(t.Context(), h14, false))
		res := labtest.MustRun(t, rig, labtest.Remove(h14))
		require.Len(t, res.View.Members, 2)
		labtest.RequireConsistent(t, rig)
	})
}

// A new member that receives the database as a raft snapshot of more than 5000 entries serves
// no requests until it has applied a later entry. In an idle cluster, etcdrill must write that
// entry.
func TestAddToAQuietCluster(t *testing.T) {
	t.Parallel()
	rig := labtest.Build(t, labtest.OneHost, h11)
	labtest.MustRun(t, rig, labtest.Create("quiet"))
	const entries, writers = 11_000, 50 // etcd compacts its raft log after 10 000 entries
	labtest.On(rig).Ask(t, []string{h10}, func(ctx context.Context, c *clientv3.Client) {
		failed := make(chan error, writers)
		for w := range writers {
			go func() {
				var err error
				for i := 0; i < entries/writers && err == nil; i++ {
					_, err = c.Put(ctx, fmt.Sprintf("/quiet/%d", w), "x")
				}
				failed <- err
			}()
		}
		for range writers {
			require.NoError(t, <-failed)
		}
	})
	res := labtest.MustRun(t, rig, membership.AddMember{Host: h11})
	require.Equal(t, []string{h10, h11}, labtest.Voters(res.View))
	labtest.RequireConsistent(t, rig)
}

// follower returns the host of a voter other than the leader and the excluded host.
func follower(t *testing.T, v view.View, not string) string {
	t.Helper()
	for _, name := range labtest.Voters(v) {
		if name != labtest.Leader(t, v) && name != not {
			return name
		}
	}
	t.Fatal("there is no follower")
	return ""
}
