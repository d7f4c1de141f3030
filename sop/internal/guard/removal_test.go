package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestCanRemove(t *testing.T) {
	const needsQuorum = "a quorum needs"
	row := ErrorRows(t, guard.CanRemove(IDOf(B)).Holds)
	row("one of two", Voters(2), passes)
	row("the dead one of two", Voters(2).Stop(B), needsQuorum)
	row("the dead one of three", Voters(3).Stop(B), passes)
	row("the partitioned one of three", Voters(3).Partition(B), passes)
	row("a running one while another of three is down", Voters(3).Stop(C), "1 of 2 would be available")
	row("a running one while another of three is partitioned", Voters(3).Partition(C), needsQuorum)
	row("one of two dead ones of four", Voters(4).Stop(B, C), "2 of 3 would be available")
	row("one of two dead ones of five", Voters(5).Stop(B, C), passes)
	row("the last voter", Voters(2).Learner(A).LedBy(B), "the last voter")
	row("the learner beside a single voter", Voters(2).Learner(B), passes)
	row("a member that is removed already, which leaves one voter", Voters(2).Unlist(B), passes)
}

func TestKeepsFailureTolerance(t *testing.T) {
	row := ErrorRows(t, guard.KeepsFailureTolerance(IDOf(B)).Holds)
	row("one of four", Voters(4), passes)
	row("one of three", Voters(3), "with 2 voters left")
	row("one of five while another is down", Voters(5).Stop(C), "with 4 voters left, 3 of them available")
	row("the dead one of four", Voters(4).Stop(B), passes)
	row("the partitioned one of four", Voters(4).Partition(B), passes)
	row("a learner beside three voters", Voters(4).Learner(B), passes)
	row("a member that is removed already, and still answers", Voters(4).Unlist(B), passes)
	row("one of four, and two of the rest have no link", Voters(4).NoLink(C, D), "links between the remaining voters")
	row("the one of four that has the broken link", Voters(4).NoLink(B, D), passes)
	row("no quorum would remain, which no waiver may allow", Voters(3).Stop(C), passes)
}

func TestSettledToRemove(t *testing.T) {
	row := ErrorRows(t, guard.SettledToRemove(IDOf(B)).Holds)
	row("all have run for long", Voters(3), passes)
	row("one of the two that remain has just started", Voters(3).UpFor(time.Second, C), waitsForUptime)
	row("one of the three that remain has just started", Voters(4).UpFor(time.Second, C), passes)
	row("the same, and the member to remove is down", Voters(4).UpFor(time.Second, C).Stop(B), passes)
	row("the same, and the member is removed already", Voters(4).UpFor(time.Second, C).Unlist(B), passes)
	row("one of the two that remain has just started, and the member to remove is partitioned",
		Voters(3).UpFor(time.Second, C).Partition(B), waitsForUptime)
}

func TestRemovalOperand(t *testing.T) {
	operand := func(v view.View) string { return guard.RemovalOperand(v, v.Members[2]) }
	row := Rows(t, operand)
	row("a member of the inventory", Voters(3), C)
	row("a member on a host outside the inventory", Voters(3).NotInInventory(C), "3")
	row("a member with another peer URL", Voters(3).ListedAt(C, otherPeerURL), "3")
	row("a second member on a host", Voters(3).ListedAt(C, "https://"+B+":12380"), "3")
}

func TestMemberWithoutEntryHasNoStandardPeerURL(t *testing.T) {
	require.False(t, guard.HasStandardPeerURL(Voters(3).View(), view.Member{}))
}

func TestNothingElsePending(t *testing.T) {
	row := ErrorRows(t, guard.NothingElsePending(view.Member{ID: IDOf(B)}).Holds)
	row("a running voter while a learner joins", Voters(4).Learner(D), "has not finished joining")
	row("a dead voter while a learner joins", Voters(4).Learner(D).Stop(B), passes)
	row("one of two learners", Voters(4).Learner(D).Learner(B), passes)
	row("a member that is gone while a learner joins", Voters(4).Learner(D).Unlist(B), passes)
	row("a member that is gone while a voter has never started", Voters(4).Unstarted(D).Unlist(B), "unstarted voter")
}

func TestOneClusterIgnoring(t *testing.T) {
	const mismatch = "cluster ID mismatch"
	row := ErrorRows(t, guard.OneClusterIgnoring(C).Holds)
	row("the learner has founded its own cluster", Voters(3).Learner(C).InOtherCluster(C), passes)
	row("the same after its removal", Voters(3).Unlist(C).InOtherCluster(C), passes)
	row("a voter on that host is in another cluster", Voters(3).InOtherCluster(C), mismatch)
	row("another host is in another cluster", Voters(4).Learner(C).InOtherCluster(D), mismatch)
	row("the new voter is needed for the quorum",
		Voters(3).Stop(B).Edit(Listed(C, func(m *view.Member) { m.Name = "" })), passes)
}

func TestVotersAcceptCredentials(t *testing.T) {
	rejects := func(name string) Change {
		return Reports(func(l *view.Look) { l.Denied = "authentication failed" }, name)
	}
	noList := func(v *view.View) { v.Members = nil }
	row := ErrorRows(t, guard.VotersAcceptCredentials(C).Holds)
	row("a voter rejects the login", Voters(3).Edit(rejects(B)), "rejects the request")
	row("the voter that leaves rejects it", Voters(3).Edit(rejects(C)), passes)
	row("a learner rejects it", Voters(3).Learner(B).Edit(rejects(B)), passes)
	row("the member list cannot be read without it", Voters(3).Edit(rejects(B), noList), "rejects the request")
}

func TestNotLeader(t *testing.T) {
	row := ErrorRows(t, guard.NotLeader(IDOf(A)).Holds)
	row("the leader", Voters(3), "this member is the leader")
	row("a follower", Voters(3).LedBy(B), passes)
	row("the only voter", Voters(1), passes)
	row = ErrorRows(t, guard.NotLeader(0).Holds)
	row("no member during an election", Voters(3).Partition(), passes)
}
