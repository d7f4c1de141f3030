package plan_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestPickTransferee(t *testing.T) {
	const none, election = "nobody", plan.ElectionSetting
	unknown := Installation(C, func(in *member.Installation) { in.Problem = errors.New("not inspected") })
	among := func(hosts ...string) func(view.View) string {
		return func(v view.View) string {
			if m, found := plan.PickTransferee(v, A, hosts...); found {
				return v.HostOf(m)
			}
			return none
		}
	}
	// Where C is one entry behind, B is the choice unless something speaks against it.
	row := Rows(t, among())
	row("the first of equal followers", Voters(3), B)
	row("the one that lags least", Voters(3).Behind(B, 1), C)
	row("a single voter", Voters(1), none)
	row("not a learner", Voters(3).Behind(C, 1).Learner(B), C)
	row("not one that is down", Voters(3).Behind(C, 1).Stop(B), C)
	row("not one that has no leader", Voters(3).Behind(C, 1).Partition(B), C)
	row("not one whose data differs from the majority's", Voters(3).Behind(C, 1).Corrupt(B), C)
	row("one that reaches a quorum in spite of a broken link", Voters(3).NoLink(B, C), B)
	row("one that is behind by the limit", Voters(2).Behind(B, plan.MaxLag), B)
	row("not one that is further behind", Voters(2).Behind(B, plan.MaxLag+1), none)
	row("rather one that lags than one that has just started", Voters(3).Behind(C, 1).UpFor(time.Second, B), C)
	row("of two that have just started, the earlier", Voters(3).UpFor(time.Second, B).UpFor(2*time.Second, C), C)
	row("a minute is as good as an hour", Voters(3).Behind(C, 1).UpFor(time.Minute, B), B)
	row("an unknown uptime is good enough", Voters(3).Behind(C, 1).CutSSH(B), B)
	row("not one with a longer election timeout", Voters(3).Behind(C, 1).Set(election, "3000", B), C)
	row("rather one that has just started than that", Voters(3).Set(election, "3000", B).UpFor(time.Second, C), C)
	row("that one if no other can", Voters(3).Set(election, "3000", B).Stop(C), B)
	row("the shorter of two longer timeouts",
		Voters(3).Behind(C, 1).Set(election, "3000", B).Set(election, "2000", C), C)
	row("an unknown timeout is not shorter",
		Voters(3).Set(election, "3000", A).Set(election, "3000", B).Behind(C, 1).Edit(unknown), B)
	row = Rows(t, among(B))
	row("not one that reaches no quorum", Voters(4).Behind(C, 1).NoLink(B, C).NoLink(B, D), none)
	row("one with a longer election timeout on request", Voters(3).Set(election, "3000", B), B)
	row = Rows(t, among(C))
	row("the one that the user names", Voters(3), C)
}

func TestPreferredLeader(t *testing.T) {
	row := Rows(t, func(v view.View) bool {
		_, found := plan.PreferredLeader(v)
		return found
	})
	remote := func() *Site { return Voters(3).Set(plan.ElectionSetting, "3000", A) }
	row("all members are alike", Voters(3), false)
	row("the leader has a longer election timeout", remote(), true)
	row("a follower has", remote().LedBy(B), false)
	row("no follower could take over", remote().Behind(B, plan.MaxLag+1).Behind(C, plan.MaxLag+1), false)
}

func TestKnownBrokenLinks(t *testing.T) {
	examined := func(v *view.View) { v.Examined = true }
	require.Empty(t, plan.KnownBrokenLinks(Voters(3).View()), "nothing was probed")
	require.Len(t, plan.KnownBrokenLinks(Voters(3).NoLink(B, C).View()), 1)
	require.Empty(t, plan.KnownBrokenLinks(Voters(3).NoLink(B, C).Edit(examined).View()), "status has newer facts than the probe")
}

func TestWorkingVoters(t *testing.T) {
	require.Equal(t, []string{A, E}, plan.WorkingVoters(Voters(5).Stop(B).Learner(C).View(), D))
}

func TestLackOfQuorumIsNoPartition(t *testing.T) {
	require.False(t, plan.IsPartitionedFromQuorum(Voters(3).Stop(B, C).View(), A))
}
