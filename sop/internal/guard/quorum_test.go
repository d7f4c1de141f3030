package guard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

const otherPeerURL = "https://" + C + ":12380"

func TestNothingPending(t *testing.T) {
	row := ErrorRows(t, guard.NothingPending(C).Holds)
	row("all members are voters", Voters(3), passes)
	row("the host to add has the learner", Voters(3).Learner(C), passes)
	row("another host has a learner", Voters(3).Learner(B), "learner 2 on "+B)
	row("another host has a voter that never started", Voters(3).Unstarted(B), "unstarted voter 2 on "+B)
	row("the host to add has a learner on another port", Voters(3).Learner(C).ListedAt(C, otherPeerURL), "should be")
}

func TestCanPromote(t *testing.T) {
	row := ErrorRows(t, guard.CanPromote(D).Holds)
	row("a second voter for a single one", Voters(1), passes)
	row("a learner beside three voters", Voters(4).Learner(D), passes)
	row("a learner while one of three is down", Voters(4).Learner(D).Stop(B), "1 of 3 voters are down")
	row("a learner while one of three is partitioned", Voters(4).Learner(D).Partition(B), "1 of 3 voters are down")
	row("a host that is not added yet while one of three is down", Voters(3).Stop(B), "1 of 3 voters are down")
	row("a learner while one of four is down", Voters(5).Learner(D).Stop(B), passes)
	row("the member is a voter already", Voters(4).Stop(B, C), passes)
}

func TestAdviceOnDeadVoters(t *testing.T) {
	row := ErrorRows(t, hintOf(guard.CanPromote(D)))
	row("its unit is stopped", Voters(3).Stop(B), "removeMember "+B)
	row("its unit runs", Voters(3).Silent(B), "may be busy")
	row("only its peers reach it", Voters(3).Silent(B).CutSSH(B).Edit(dialed(A, B, "")), "may be busy")
}

func TestNoCommandIsAdvisedForAPartitionedVoter(t *testing.T) {
	hint := hintOf(guard.CanPromote(D))(Voters(3).Partition(B).View()).Error()
	require.True(t, strings.HasSuffix(hint, "first remove the member that is down"), hint)
}

// dialed records the result of a connection to the peer port of a host.
func dialed(from, to, problem string) Change {
	return FactsOf(from, func(f *host.Facts) { f.Dials[to+":2380"] = problem })
}

func TestCanRestart(t *testing.T) {
	const losesQuorum = "would lose the quorum"
	row := ErrorRows(t, guard.CanRestart(C).Holds)
	row("one of three", Voters(3), passes)
	row("one of three while another is down", Voters(3).Stop(B), losesQuorum)
	row("one of three while another is partitioned", Voters(3).Partition(B), losesQuorum)
	row("one of five while another is down", Voters(5).Stop(B), passes)
	row("one of five while two are down", Voters(5).Stop(B, D), losesQuorum)
	row("the voter that is down", Voters(3).Stop(C), passes)
	row("the voter that is partitioned", Voters(3).Partition(C), passes)
	row("a learner while a voter is down", Voters(4).Learner(C).Stop(B), passes)
	row("a host without a member while a voter is down", Voters(4).Unlist(C).Stop(B, C), passes)
	row("a host with a copy of the leader's data while a voter is down",
		Voters(4).Unlist(C).Stop(B, C).Edit(DirOn(C, DataDir, DataOf(IDOf(A), ClusterID))), passes)
	row("a voter with another peer URL while another is down",
		Voters(3).ListedAt(C, otherPeerURL).Stop(B), losesQuorum)
}

const waitsForUptime = "only after all voters have been connected"

func TestSettledToAdd(t *testing.T) {
	row := ErrorRows(t, guard.SettledToAdd().Holds)
	row("all have run for long", Voters(3), passes)
	row("one of three has just started", Voters(3).UpFor(time.Second, C), waitsForUptime)
	row("one of four has just started", Voters(4).UpFor(time.Second, C), passes)
	row("one of four has just started, and SSH to another fails", Voters(4).UpFor(time.Second, C).CutSSH(B), passes)
	row("one of four has just started, and another is partitioned",
		Voters(4).UpFor(time.Second, C).Partition(B), waitsForUptime)
	row("one of three is down, and SSH to another fails", Voters(3).Stop(C).CutSSH(B), passes) // votes refuses
	row("the leader of four has just started", Voters(4).UpFor(time.Second, A), waitsForUptime)
	row("a single voter has just started", Voters(1).UpFor(time.Second, A), passes)
	row("3.4 needs all voters", Voters(4).UpFor(time.Second, C).Release("3.4.37"), waitsForUptime)
	row("3.5.29 needs all voters", Voters(4).UpFor(time.Second, C).Release("3.5.29"), waitsForUptime)
	row("3.5.30 needs a quorum", Voters(4).UpFor(time.Second, C).Release("3.5.30"), passes)
	row("3.6.10 needs all voters", Voters(4).UpFor(time.Second, C).Release("3.6.10"), waitsForUptime)
	row("3.6.11 needs a quorum", Voters(4).UpFor(time.Second, C).Release("3.6.11"), passes)
	row("an unknown version may need all voters",
		Voters(4).UpFor(time.Second, C).Release("custom", B), waitsForUptime)
}

func TestVotersKeepUp(t *testing.T) {
	ahead := Reports(func(l *view.Look) { l.Applied += 3 }, B)
	row := ErrorRows(t, guard.VotersKeepUp(C).Holds)
	row("all are in sync", Voters(3), passes)
	row("a voter has answered after the leader, and is ahead", Voters(3).Edit(ahead), passes)
	row("a voter is at the limit", Voters(3).Behind(B, 5000), passes)
	row("a voter is beyond the limit", Voters(3).Behind(B, 5001), "5001 entries behind")
	row("the voter that leaves is far behind", Voters(3).Behind(C, 9000), passes)
	row("a voter's disk hangs", Voters(3).Behind(B, 1).Earlier(Voters(3).Behind(B, 1)), "disk is stalled")
	row("there is no leader", Voters(3).Partition(), "do not agree on a leader")
}

func TestIsStalled(t *testing.T) {
	isStalled := func(v view.View) bool { return guard.IsStalled(v, v.Members[1]) }
	row := Rows(t, isStalled)
	row("it has applied none of the entries that it lacked",
		Voters(3).Behind(B, 10).Earlier(Voters(3).Behind(B, 10)), true)
	row("it has applied some", Voters(3).Behind(B, 5).Earlier(Voters(3).Behind(B, 10)), false)
	row("the cluster is idle", Voters(3).Earlier(Voters(3)), false)
	row("it was observed only once", Voters(3).Behind(B, 10), false)
	row("it has just come up, and applied nothing yet",
		Voters(3).Behind(B, RaftIndex).Earlier(Voters(3).Stop(B)), false)
	row("it has gone down before it applied anything",
		Voters(3).Stop(B).Earlier(Voters(3).Behind(B, RaftIndex)), false)
}
