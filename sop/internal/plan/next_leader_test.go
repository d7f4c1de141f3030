package plan_test

import (
	"errors"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

func TestPickTransferee(t *testing.T) {
	const none = ""
	slightlyBehind := Behind(C, 1) // so that B is the choice, unless something speaks against it
	election := func(name, ms string) Change { return Setting(name, plan.ElectionSetting, ms) }
	remote := election(B, "3000")
	unknown := Installation(C, func(in *member.Installation) { in.Problem = errors.New("not inspected") })
	for _, c := range []struct {
		situation string
		view      view.View
		among     []string
		want      string
	}{
		{"the first of equal followers", Voters(3), nil, B},
		{"the one that lags least", Voters(3, Behind(B, 1)), nil, C},
		{"the one that the user names", Voters(3), []string{C}, C},
		{"a single voter", Voters(1), nil, none},
		{"not a learner", Voters(3, slightlyBehind, Learner(B)), nil, C},
		{"not one that is down", Voters(3, slightlyBehind, Down(B)), nil, C},
		{"not one that has no leader", Voters(3, slightlyBehind, Leaderless(B)), nil, C},
		{"not one whose data differs from the majority's", Voters(3, slightlyBehind, Corrupt(B)), nil, C},
		{"not one that reaches no quorum", Voters(4, slightlyBehind, NoLink(B, C), NoLink(B, D)), []string{B}, none},
		{"one that reaches a quorum in spite of a broken link", Voters(3, NoLink(B, C)), nil, B},
		{"one that is behind by the limit", Voters(2, Behind(B, plan.MaxLag)), nil, B},
		{"not one that is further behind", Voters(2, Behind(B, plan.MaxLag+1)), nil, none},
		{"rather one that lags than one that has just started", Voters(3, slightlyBehind, UpFor(time.Second, B)), nil, C},
		{"of two that have just started, the earlier", Voters(3, UpFor(time.Second, B), UpFor(2*time.Second, C)), nil, C},
		{"a minute is as good as an hour", Voters(3, slightlyBehind, UpFor(time.Minute, B)), nil, B},
		{"an unknown uptime is good enough", Voters(3, slightlyBehind, Unreachable(B)), nil, B},
		{"not one with a longer election timeout", Voters(3, slightlyBehind, remote), nil, C},
		{"rather one that has just started than that", Voters(3, remote, UpFor(time.Second, C)), nil, C},
		{"that one if no other can", Voters(3, remote, Down(C)), nil, B},
		{"that one on request", Voters(3, remote), []string{B}, B},
		{"the shorter of two longer timeouts", Voters(3, slightlyBehind, remote, election(C, "2000")), nil, C},
		{"an unknown timeout is not shorter", Voters(3, election(A, "3000"), remote, slightlyBehind, unknown), nil, B},
	} {
		t.Run(c.situation, func(t *testing.T) {
			m, found := plan.PickTransferee(c.view, A, c.among...)
			require.Equal(t, c.want, c.view.HostOf(m))
			require.Equal(t, c.want != none, found)
		})
	}
}

func TestPreferredLeader(t *testing.T) {
	has := func(changes ...Change) bool {
		_, found := plan.PreferredLeader(Voters(3, changes...))
		return found
	}
	remote := Setting(A, plan.ElectionSetting, "3000")
	require.False(t, has())
	require.True(t, has(remote))
	require.False(t, has(remote, LedBy(B)))
	require.False(t, has(remote, Behind(B, plan.MaxLag+1), Behind(C, plan.MaxLag+1)))
}

func TestKnownBrokenLinks(t *testing.T) {
	examined := func(v *view.View) { view.ExtrasOf(v).Examined = true }
	require.Empty(t, plan.KnownBrokenLinks(Voters(3)), "nothing was probed")
	require.Len(t, plan.KnownBrokenLinks(Voters(3, NoLink(B, C))), 1)
	require.Empty(t, plan.KnownBrokenLinks(Voters(3, NoLink(B, C), examined)), "status has newer facts than the probe")
}

func TestWorkingVoters(t *testing.T) {
	require.Equal(t, []string{A, E}, plan.WorkingVoters(Voters(5, Down(B), Learner(C)), D))
}

func TestLackOfQuorumIsNoPartition(t *testing.T) {
	require.False(t, plan.IsPartitionedFromQuorum(Voters(3, Down(B, C)), A))
}
