package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

func TestCanRemove(t *testing.T) {
	const needsQuorum = "a quorum needs"
	checkRows(t, guard.CanRemove(IDOf(B)).Holds, []row{
		{"one of two", Voters(2), passes},
		{"the dead one of two", Voters(2, Down(B)), needsQuorum},
		{"the dead one of three", Voters(3, Down(B)), passes},
		{"the partitioned one of three", Voters(3, Leaderless(B)), passes},
		{"a running one while another of three is down", Voters(3, Down(C)), "1 of 2 would be available"},
		{"a running one while another of three is partitioned", Voters(3, Leaderless(C)), needsQuorum},
		{"one of two dead ones of four", Voters(4, Down(B, C)), "2 of 3 would be available"},
		{"one of two dead ones of five", Voters(5, Down(B, C)), passes},
		{"the last voter", Voters(2, Learner(A), LedBy(B)), "the last voter"},
		{"the learner beside a single voter", Voters(2, Learner(B)), passes},
		{"a member that is removed already, which leaves one voter", Voters(2, NotListed(B)), passes},
	})
}

func TestKeepsFailureTolerance(t *testing.T) {
	checkRows(t, guard.KeepsFailureTolerance(IDOf(B)).Holds, []row{
		{"one of four", Voters(4), passes},
		{"one of three", Voters(3), "with 2 voters left"},
		{"one of five while another is down", Voters(5, Down(C)), "with 4 voters left, 3 of them available"},
		{"the dead one of four", Voters(4, Down(B)), passes},
		{"the partitioned one of four", Voters(4, Leaderless(B)), passes},
		{"a learner beside three voters", Voters(4, Learner(B)), passes},
		{"a member that is removed already, and still answers", Voters(4, NotListed(B)), passes},
		{"one of four, and two of the rest have no link", Voters(4, NoLink(C, D)), "links between the remaining voters"},
		{"the one of four that has the broken link", Voters(4, NoLink(B, D)), passes},
		{"no quorum would remain, which no waiver may allow", Voters(3, Down(C)), passes},
	})
}

func TestSettledToRemove(t *testing.T) {
	restarted := UpFor(time.Second, C)
	checkRows(t, guard.SettledToRemove(IDOf(B)).Holds, []row{
		{"all have run for long", Voters(3), passes},
		{"one of the two that remain has just started", Voters(3, restarted), waitsForUptime},
		{"one of the three that remain has just started", Voters(4, restarted), passes},
		{"the same, and the member to remove is down", Voters(4, restarted, Down(B)), passes},
		{"the same, and the member is removed already", Voters(4, restarted, NotListed(B)), passes},
		{"one of the two that remain has just started, and the member to remove is partitioned",
			Voters(3, restarted, Leaderless(B)), waitsForUptime},
	})
}

func TestRemovalOperand(t *testing.T) {
	operand := func(v view.View) string { return guard.RemovalOperand(v, v.Members[2]) }
	checkAnswers(t, operand, []answer[string]{
		{"a member of the inventory", Voters(3), C},
		{"a member on a host outside the inventory", Voters(3, NotInInventory(C)), "3"},
		{"a member with another peer URL", Voters(3, ListedAt(C, otherPeerURL)), "3"},
		{"a second member on a host", Voters(3, ListedAt(C, "https://"+B+":12380")), "3"},
	})
}

func TestMemberWithoutEntryHasNoStandardPeerURL(t *testing.T) {
	require.False(t, guard.HasStandardPeerURL(Voters(3), view.Member{}))
}

func TestNothingElsePending(t *testing.T) {
	checkRows(t, guard.NothingElsePending(view.Member{ID: IDOf(B)}).Holds, []row{
		{"a running voter while a learner joins", Voters(4, Learner(D)), "has not finished joining"},
		{"a dead voter while a learner joins", Voters(4, Learner(D), Down(B)), passes},
		{"one of two learners", Voters(4, Learner(D), Learner(B)), passes},
		{"a member that is gone while a learner joins", Voters(4, Learner(D), NotListed(B)), passes},
		{"a member that is gone while a voter has never started", Voters(4, NeverStarted(D), NotListed(B)), "unstarted voter"},
	})
}

func TestOneClusterIgnoring(t *testing.T) {
	const mismatch = "cluster ID mismatch"
	checkRows(t, guard.OneClusterIgnoring(C).Holds, []row{
		{"the learner has founded its own cluster", Voters(3, Learner(C), InOtherCluster(C)), passes},
		{"the same after its removal", Voters(3, NotListed(C), InOtherCluster(C)), passes},
		{"a voter on that host is in another cluster", Voters(3, InOtherCluster(C)), mismatch},
		{"another host is in another cluster", Voters(4, Learner(C), InOtherCluster(D)), mismatch},
		{"the new voter is needed for the quorum", Voters(3, Down(B), Listed(C, func(m *view.Member) { m.Name = "" })), passes},
	})
}

func TestVotersAcceptCredentials(t *testing.T) {
	rejects := func(name string) Change {
		return Reports(func(l *view.Look) { l.Denied = "authentication failed" }, name)
	}
	noList := func(v *view.View) { v.Members = nil }
	checkRows(t, guard.VotersAcceptCredentials(C).Holds, []row{
		{"a voter rejects the login", Voters(3, rejects(B)), "rejects the request"},
		{"the voter that leaves rejects it", Voters(3, rejects(C)), passes},
		{"a learner rejects it", Voters(3, Learner(B), rejects(B)), passes},
		{"the member list cannot be read without it", Voters(3, rejects(B), noList), "rejects the request"},
	})
}

func TestNotLeader(t *testing.T) {
	checkRows(t, guard.NotLeader(IDOf(A)).Holds, []row{
		{"the leader", Voters(3), "this member is the leader"},
		{"a follower", Voters(3, LedBy(B)), passes},
		{"the only voter", Voters(1), passes},
	})
	checkRows(t, guard.NotLeader(0).Holds, []row{{"no member during an election", Voters(3, Leaderless()), passes}})
}
