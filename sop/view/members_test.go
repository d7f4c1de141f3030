package view_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const movedURL = "https://10.9.9.9:2380"

func TestWhichMemberAHostHas(t *testing.T) {
	row := onC(t, func(v view.View, name string) bool {
		m, found := view.MemberOnHost(v, name)
		return found && m.ID == IDOf(C)
	})
	moved := func() *Site { return New().ListedAt(C, movedURL) }
	row("it is listed at another port, and has no data", New().ListedAt(C, "https://"+C+":7001").Blank(C), true)
	row("it is listed at another address, and answers here", moved().NeedRoot(C), true)
	row("only its data is here", moved().Stop(C), true)
	row("that of another cluster, with the same member ID",
		moved().Stop(C).With(func(n *Node) { n.SetData(OtherClusterID, 3) }, C), false)
	row("such a member answers", moved().InOtherCluster(C).Wipe(C), false)
	row("a second host has a copy", moved().Add(D).Unlist(D).Stop(C, D).With(hasDataOf(3), D), false)
	row("but only this one answers", moved().Add(D).Unlist(D).Stop(D).With(hasDataOf(3), D), true)
	elsewhere := func() *Site { return moved().Add(D).Unlist(D).With(answersAs(3), D).Wipe(D) }
	row("it answers outside the inventory, and is stopped here", elsewhere().Omit(D).Stop(C), false)
	row("that may be this host's process", elsewhere().Omit(D).Hang(C), true)
}

func TestLeader(t *testing.T) {
	inTerm := func(term uint64) func(*Node) { return func(n *Node) { n.Look.Term = term } }
	row := Rows(t, func(v view.View) bool {
		_, found := v.Leader()
		return found
	})
	row("two of three name it", New().Partition(C), true)
	row("the third has campaigned alone", New().Partition(C).With(inTerm(9), C), true)
	row("the third has a leader in a later term", New().With(inTerm(9), C), false)
	row("a learner has no vote", Voters(4).Learner(D).Stop(B, C), false)

	row = Rows(t, view.View.AllMembersServe)
	row("all serve", New(), true)
	row("no quorum has confirmed that", New().Unconfirmed(), false)
	row("one has no leader", New().Partition(C), false)
	row("one is in an earlier term", New().With(inTerm(1), C), false)
	row("one is stopped", New().Stop(C), false)
	require.NoError(t, view.CheckLeaderAgreed(New().Partition(C).View(), C))
}

func TestWhoCountsForTheQuorum(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return v.IsPartitioned(v.Members[2]) })
	row("it alone has no leader", New().Partition(C), true)
	row("nor had it a second ago", New().Partition(C).Earlier(New().Partition(C)), true)
	row("it had one then", New().Partition(C).Earlier(New()), false)
	row("nobody has one", New().Leaderless(), false)
	row("it is stopped", New().Stop(C), false)
	row("it is a learner", New().Partition(C).Learner(C), false)
	row("it is the leader, and steps down", New().LedBy(C).Partition(C), false)

	votes := Rows(t, view.View.Votes)
	votes("a partitioned voter is down", New().Partition(C), view.Votes{Voters: 3, Dead: 1})
	votes("so is one whose host answers as another", New().With(answersAs(9), C), view.Votes{Voters: 3, Dead: 1})
	votes("a stopped learner is not", New().Learner(C).Stop(C), view.Votes{Voters: 2})

	row = onC(t, view.View.IsServingVoter)
	row("a voter serves", New(), true)
	row("a learner is none", New().Learner(C), false)
	row("nor a stopped voter", New().Stop(C), false)

	rejects := func(n *Node) { n.Look.Denied = "permission denied" }
	row = Rows(t, view.IsQuorumCheckDenied)
	row("only our user keeps us from confirming the quorum", New().Unconfirmed().With(rejects), true)
	row("it was confirmed", New().With(rejects), false)
	row("nobody rejects our user", New().Unconfirmed(), false)
	row("there is no leader", New().Leaderless().With(rejects), false)
	row("there is no majority", Voters(3).Stop(B, C).Unconfirmed().With(rejects), false)
}

func TestEntriesOfTheMemberList(t *testing.T) {
	row := Rows(t, func(v view.View) bool { return v.Members[2].IsJoining() })
	row("a learner is joining", New().Learner(C), true)
	row("so is a voter that has never started", New().Unstarted(C), true)
	row("a stopped voter is not", New().Stop(C), false)

	row = Rows(t, func(v view.View) bool { return v.SharesName(v.Members[2]) })
	row("each has its own name", New(), false)
	row("two share one", New().With(func(n *Node) { n.Entry.Name = "etcd-1" }, C), true)
	row("two have none", New().Unstarted(B, C), false)

	row = Rows(t, func(v view.View) bool { return v.Members[2].NeverServed() })
	row("a founding member has no client URL", New().Unpublished(C), true)
	row("a member was only added", New().Unstarted(C), false)

	matches := RowsOf(t, func(word string) bool { return view.MatchesID(word, 255) })
	matches("an ID as in etcdctl's tables", "ff", true)
	matches("as in its JSON", "255", true)
	matches("another ID", "fe", false)

	problem := Rows(t, func(v view.View) string { return v.LookOf(3).Problem })
	problem("the error of a member outside the inventory", New().Hang(C).Omit(C), TimedOut)
	problem("of one without a client URL", New().Unstarted(C), Refused)
	versions := Rows(t, view.View.Versions)
	versions("a member reports no version", New().Release("", C).Stop(B), []string{EtcdVersion})
}

func TestHostsWithOneMemberID(t *testing.T) {
	row := Rows(t, view.HostsSharingID)
	clone := func() *Site { return New().With(answersAs(2), C) }
	row("each has its own", New(), nil)
	row("a clone", clone(), []string{B, C})
	row("one machine with two names", clone().With(func(n *Node) { n.Facts.Addrs = []string{B, C} }, B, C), nil)
	row("a proxy on a host whose unit is stopped", clone().UnitIs("inactive", C), nil)
	row("a member of another cluster", clone().InOtherCluster(C), nil)
	answering := Rows(t, func(v view.View) string { return v.LookOf(2).Host })
	answering("the listed host answers for the member", New().With(answersAs(2)), B)
}

func TestLinks(t *testing.T) {
	examined := func() *Site { return New().Edit(func(v *view.View) { v.Examined = true }) }
	seesOnly := func(peers ...uint64) func(*Node) {
		return func(n *Node) { n.Look.ReportedHealth = &etcdclient.Health{Peers: peers} }
	}
	row := counts(t, view.VoterLinks)
	row("three voters", examined(), 3)
	row("one is a learner", examined().Learner(C), 1)
	row("one is partitioned", examined().Partition(C), 1)
	row("one is listed at another address", examined().ListedAt(C, movedURL), 1)

	type links struct{ suspect, broken int }
	state := Rows(t, func(v view.View) links { return links{len(v.SuspectLinks()), len(v.BrokenLinks())} })
	state("all is well", examined().With(seesOnly(1, 2, 3)).Dial(B, "", C), links{})
	state("one end reports its peer as inactive", examined().With(seesOnly(1), B), links{suspect: 1})
	state("the other end does", examined().With(seesOnly(1), C), links{suspect: 1})
	state("both do", examined().With(seesOnly(1), B, C), links{1, 1})
	state("a firewall drops the packets", examined().Dial(B, TimedOut, C), links{1, 1})
	state("so, and one end has noticed", examined().Dial(B, TimedOut, C).With(seesOnly(1), B), links{1, 1})
	state("the host has nothing to dial with", examined().Dial(B, "neither bash nor curl", C), links{})

	row = Rows(t, view.View.SpareVoters)
	row("one of three may fail", examined(), 1)
	row("not with a broken link", examined().Dial(B, TimedOut, C), 0)
}

func TestReleases(t *testing.T) {
	row := Rows(t, func(v view.View) string {
		low, high := view.ReleaseRange(v)
		return low.Line() + " to " + high.Line()
	})
	upgraded := func(n *Node) { n.Look.Cluster = "3.7.0" }
	row("during an upgrade", New().Release("3.6.16", C), "3.6 to 3.7")
	row("a stopped member counts with its binary", New().Stop(C).With(hasBinary("3.6.16"), C), "3.6 to 3.7")
	row("unless that cannot start", New().With(upgraded).Stop(C).With(hasBinary("3.6.16"), C), "3.7 to 3.7")
	row("one that runs always counts", New().With(upgraded).Release("3.6.16", C), "3.6 to 3.7")
	row("a lost host", New().Lose(C), "3.7 to 3.7")

	offers := RowsOf(t, func(offer string) bool { return view.IsOffered("3.5.1", []string{offer}) })
	offers("a package of that release", "3.5.1", true)
	offers("with an epoch and a revision", "1:3.5.1-4", true)
	offers("of a later one", "3.5.16-4", false)
	offers("of none", "unknown", false)
}

func TestReuseOfCostlyAnswers(t *testing.T) {
	earlier := New().Hashed(1).Hashed(7, A).View()
	row := Rows(t, func(v view.View) uint32 { return view.WithCostlyFields(v, earlier).Looks[2].Hash })
	row("the member was not asked again", New(), 1)
	row("it is silent for a moment", New().Hang(C), 1)
	row("the member has given a new one", New().Hashed(2), 2)
	row("or has failed to", New().With(func(n *Node) { n.Look.Unhashed = "timeout" }), 0)
	row("another member answers at the URL", New().Foreign(C), 0)
}
