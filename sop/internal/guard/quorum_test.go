package guard_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

const otherPeerURL = "https://" + C + ":12380"

func TestNothingPending(t *testing.T) {
	checkRows(t, guard.NothingPending(C).Holds, []row{
		{"all members are voters", Voters(3), passes},
		{"the host to add has the learner", Voters(3, Learner(C)), passes},
		{"another host has a learner", Voters(3, Learner(B)), "learner 2 on " + B},
		{"another host has a voter that never started", Voters(3, NeverStarted(B)), "unstarted voter 2 on " + B},
		{"the host to add has a learner on another port", Voters(3, Learner(C), ListedAt(C, otherPeerURL)), "should be"},
	})
}

func TestCanPromote(t *testing.T) {
	checkRows(t, guard.CanPromote(D).Holds, []row{
		{"a second voter for a single one", Voters(1), passes},
		{"a learner beside three voters", Voters(4, Learner(D)), passes},
		{"a learner while one of three is down", Voters(4, Learner(D), Down(B)), "1 of 3 voters are down"},
		{"a learner while one of three is partitioned", Voters(4, Learner(D), Leaderless(B)), "1 of 3 voters are down"},
		{"a host that is not added yet while one of three is down", Voters(3, Down(B)), "1 of 3 voters are down"},
		{"a learner while one of four is down", Voters(5, Learner(D), Down(B)), passes},
		{"the member is a voter already", Voters(4, Down(B, C)), passes},
	})
}

func TestAdviceOnDeadVoters(t *testing.T) {
	checkRows(t, hintOf(guard.CanPromote(D)), []row{
		{"its unit is stopped", Voters(3, Down(B)), "removeMember " + B},
		{"its unit runs", Voters(3, Silent(B)), "may be busy"},
		{"only its peers reach it", Voters(3, Silent(B), Unreachable(B), dialed(A, B, "")), "may be busy"},
	})
}

func TestNoCommandIsAdvisedForAPartitionedVoter(t *testing.T) {
	hint := hintOf(guard.CanPromote(D))(Voters(3, Leaderless(B))).Error()
	require.True(t, strings.HasSuffix(hint, "first remove the member that is down"), hint)
}

// dialed records the result of a connection to the peer port of a host.
func dialed(from, to, problem string) Change {
	return FactsOf(from, func(f *host.Facts) { f.Dials[to+":2380"] = problem })
}

func TestCanRestart(t *testing.T) {
	const losesQuorum = "would lose the quorum"
	checkRows(t, guard.CanRestart(C).Holds, []row{
		{"one of three", Voters(3), passes},
		{"one of three while another is down", Voters(3, Down(B)), losesQuorum},
		{"one of three while another is partitioned", Voters(3, Leaderless(B)), losesQuorum},
		{"one of five while another is down", Voters(5, Down(B)), passes},
		{"one of five while two are down", Voters(5, Down(B, D)), losesQuorum},
		{"the voter that is down", Voters(3, Down(C)), passes},
		{"the voter that is partitioned", Voters(3, Leaderless(C)), passes},
		{"a learner while a voter is down", Voters(4, Learner(C), Down(B)), passes},
		{"a host without a member while a voter is down", Voters(4, NotListed(C), Down(B, C)), passes},
		{"a host with a copy of the leader's data while a voter is down",
			Voters(4, NotListed(C), Down(B, C), DirOn(C, DataDir, DataOf(IDOf(A), ClusterID))), passes},
		{"a voter with another peer URL while another is down", Voters(3, ListedAt(C, otherPeerURL), Down(B)), losesQuorum},
	})
}

const waitsForUptime = "only after all voters have been connected"

func TestSettledToAdd(t *testing.T) {
	restarted := UpFor(time.Second, C)
	checkRows(t, guard.SettledToAdd().Holds, []row{
		{"all have run for long", Voters(3), passes},
		{"one of three has just started", Voters(3, restarted), waitsForUptime},
		{"one of four has just started", Voters(4, restarted), passes},
		{"one of four has just started, and SSH to another fails", Voters(4, restarted, Unreachable(B)), passes},
		{"one of four has just started, and another is partitioned", Voters(4, restarted, Leaderless(B)), waitsForUptime},
		{"one of three is down, and SSH to another fails", Voters(3, Down(C), Unreachable(B)), passes}, // votes refuses
		{"the leader of four has just started", Voters(4, UpFor(time.Second, A)), waitsForUptime},
		{"a single voter has just started", Voters(1, UpFor(time.Second, A)), passes},
		{"3.4 needs all voters", Voters(4, restarted, Release("3.4.37")), waitsForUptime},
		{"3.5.29 needs all voters", Voters(4, restarted, Release("3.5.29")), waitsForUptime},
		{"3.5.30 needs a quorum", Voters(4, restarted, Release("3.5.30")), passes},
		{"3.6.10 needs all voters", Voters(4, restarted, Release("3.6.10")), waitsForUptime},
		{"3.6.11 needs a quorum", Voters(4, restarted, Release("3.6.11")), passes},
		{"an unknown version may need all voters", Voters(4, restarted, Release("custom", B)), waitsForUptime},
	})
}

func TestVotersKeepUp(t *testing.T) {
	ahead := Reports(func(l *view.Look) { l.Applied += 3 }, B)
	stalled := Together(Behind(B, 1), Earlier(Voters(3, Behind(B, 1))))
	checkRows(t, guard.VotersKeepUp(C).Holds, []row{
		{"all are in sync", Voters(3), passes},
		{"a voter has answered after the leader, and is ahead", Voters(3, ahead), passes},
		{"a voter is at the limit", Voters(3, Behind(B, 5000)), passes},
		{"a voter is beyond the limit", Voters(3, Behind(B, 5001)), "5001 entries behind"},
		{"the voter that leaves is far behind", Voters(3, Behind(C, 9000)), passes},
		{"a voter's disk hangs", Voters(3, stalled), "disk is stalled"},
		{"there is no leader", Voters(3, Leaderless()), "do not agree on a leader"},
	})
}

func TestIsStalled(t *testing.T) {
	lagging, empty := Behind(B, 10), Behind(B, RaftIndex)
	isStalled := func(v view.View) bool { return guard.IsStalled(v, v.Members[1]) }
	checkAnswers(t, isStalled, []answer[bool]{
		{"it has applied none of the entries that it lacked", Voters(3, lagging, Earlier(Voters(3, lagging))), true},
		{"it has applied some", Voters(3, Behind(B, 5), Earlier(Voters(3, lagging))), false},
		{"the cluster is idle", Voters(3, Earlier(Voters(3))), false},
		{"it was observed only once", Voters(3, lagging), false},
		{"it has just come up, and applied nothing yet", Voters(3, empty, Earlier(Voters(3, Down(B)))), false},
		{"it has gone down before it applied anything", Voters(3, Down(B), Earlier(Voters(3, empty))), false},
	})
}
