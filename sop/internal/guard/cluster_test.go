package guard_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/copies"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/safeguard"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

func TestQuorumHolds(t *testing.T) {
	checkRows(t, guard.QuorumHolds().Holds, []row{
		{"two of three answer", Voters(3, Down(C)), passes},
		{"all answer during an election", Voters(3, Unconfirmed), "no quorum confirms"},
		{"a quorum works, but only one voter answers the admin host", Voters(3, Silent(B, C)), "1 of 3 voters answer"},
	})
}

func TestOneCluster(t *testing.T) {
	earlierTerm := Reports(func(l *view.Look) { l.Term-- })
	checkRows(t, guard.OneCluster(C).Holds, []row{
		{"the leader is stable", Voters(3, Earlier(Voters(3))), passes},
		{"a voter is down", Voters(3, Down(B)), passes},
		{"a voter is in another cluster", Voters(3, InOtherCluster(B)), "cluster ID mismatch"},
		{"a voter is partitioned", Voters(3, Leaderless(B)), "it is partitioned"},
		{"the voter that leaves is partitioned", Voters(3, Leaderless(C)), passes},
		{"there is no leader", Voters(3, Leaderless()), "do not agree on a leader"},
		{"the leader does not answer", Voters(3, Silent(A)), "does not answer the admin host"},
		{"the leader has moved", Voters(3, Earlier(Voters(3, LedBy(B)))), "the leader moved"},
		{"the leader was elected again", Voters(3, Earlier(Voters(3, earlierTerm))), "re-elected"},
		{"the leader's earlier term is unknown", Voters(3, Earlier(Voters(3, Silent(A)))), passes},
		{"an election has ended", Voters(3, Earlier(Voters(3, Leaderless()))), passes},
	})
}

func TestClusterIDAsRecorded(t *testing.T) {
	recorded := OnAdminHost(func(a *view.AdminView) { a.ClusterID = OtherClusterID })
	restored := Reports(func(l *view.Look) { l.ClusterID = view.ExpectedClusterID(Voters(3), "token") })
	restore := func(r view.Restoring) Change { return OnAdminHost(func(a *view.AdminView) { a.Restoring = &r }) }
	const differs = "the ID recorded for this inventory is c2"
	checkRows(t, guard.ClusterIDAsRecorded().Holds, []row{
		{"the first contact", Voters(3), passes},
		{"another cluster answers", Voters(3, recorded), differs},
		{"no member answers", Voters(3, recorded, AllDown), passes},
		{"the cluster of an interrupted restore", Voters(3, recorded, restored, restore(view.Restoring{Token: "token"})), passes},
		{"another cluster during a restore", Voters(3, recorded, restore(view.Restoring{Token: "token"})), differs},
		{"the cluster of an earlier restore is back",
			Voters(3, recorded, restored, restore(view.Restoring{Token: "token", Done: true})), differs},
	})
}

// seenBy edits the entry of the member on C in the list that one voter reports.
func seenBy(name string, edit func(m *view.Member)) Change {
	return Reports(func(l *view.Look) { edit(&l.Members[2]) }, name)
}

func TestSameMemberList(t *testing.T) {
	const differs = "differs from that of the other members"
	checkRows(t, guard.SameMemberList(C).Holds, []row{
		{"equal lists", Voters(3), passes},
		{"a voter has missed a replacement", Voters(3, seenBy(B, func(m *view.Member) { m.ID++ })), differs},
		{"a voter has missed a new name", Voters(3, seenBy(B, func(m *view.Member) { m.Name = "old" })), differs},
		{"a voter has missed a promotion", Voters(3, seenBy(B, func(m *view.Member) { m.Learner = true })), differs},
		{"a voter has missed a peer URL", Voters(3, seenBy(B, func(m *view.Member) { m.PeerURLs = nil })), differs},
		{"a voter has missed a client URL", Voters(3, seenBy(B, func(m *view.Member) { m.ClientURLs = nil })), differs},
		{"only the voter that leaves differs", Voters(3, seenBy(C, func(m *view.Member) { m.Learner = true })), passes},
	})
}

func TestUnresponsiveHosts(t *testing.T) {
	rejectsLogin := Reports(func(l *view.Look) { l.Denied = "user name is empty" }, B)
	checkAnswers(t, guard.UnresponsiveHosts, []answer[[]string]{
		{"etcd runs and does not answer", Voters(3, Silent(B)), []string{B}},
		{"etcd is stopped", Voters(3, Down(B)), []string{}},
		{"etcd rejects the login", Voters(3, Silent(B), rejectsLogin), []string{}},
	})
}

func TestHashesEqual(t *testing.T) {
	checkAnswers(t, guard.HashesEqual, []answer[bool]{
		{"all voters have the same hash", Voters(3, Hashed(1)), true},
		{"one has another", Voters(3, Corrupt(C)), false},
		{"one has none", Voters(3, Hashed(1, A, B)), false},
		{"one is down", Voters(3, Hashed(1), Down(C)), false},
		{"all are down", Voters(3, AllDown), false},
	})
}

func TestHashesComparable(t *testing.T) {
	comparable := func(v view.View) error { return guard.CheckHashesComparable(v, v.Voters()) }
	const otherRange = "covers different revisions"
	checkRows(t, comparable, []row{
		{"the same range", Voters(3, Hashed(1)), passes},
		{"one ends earlier", Voters(3, Hashed(1), Reports(func(l *view.Look) { l.HashTo-- }, C)), otherRange},
		{"one begins later", Voters(3, Hashed(1), Reports(func(l *view.Look) { l.HashSince++ }, C)), otherRange},
	})
}

func TestDataRisk(t *testing.T) {
	wasAhead := Surveyed(func(s *view.CopySurvey) {
		s.Serving = copies.Copy{Kind: copies.Running, Cluster: ClusterID, Current: true, Revision: 50}
		s.LastSeen = copies.Copy{Kind: copies.Directory, Cluster: ClusterID, Revision: 90}
	})
	accepted := func(v *view.View) { view.ExtrasOf(v).WaivedSafeguards = []string{safeguard.RememberedCluster} }
	foreignData := Together(Down(C), DirOn(C, DataDir, DataOf(99, OtherClusterID)))
	const differs = "the hosts do not have the same data"
	checkAnswers(t, guard.DataRisk, []answer[string]{
		{"a healthy cluster", Voters(3, Hashed(1)), ""},
		{"a member's hash differs", Voters(3, Corrupt(C)), differs},
		{"a host has another cluster's data", Voters(3, foreignData), differs},
		{"the revision has gone back", Voters(3, wasAhead), "the cluster has lost writes"},
		{"the user has accepted that", Voters(3, wasAhead, accepted), ""},
		{"a running member's files are gone", Voters(3, NoData(B)), "a member would lose its data at the next restart"},
	})
}

func TestCompareStoredMembers(t *testing.T) {
	stored := view.Stored{Members: []view.StoredMember{{ID: IDOf(A)}, {ID: IDOf(B), Learner: true}}}
	checkRows(t, func(v view.View) error { return guard.CompareStoredMembers(stored, v.Members) }, []row{
		{"a learner in both lists", Voters(2, Learner(B)), passes},
		{"a promotion that was not stored", Voters(2), "although it was promoted"},
		{"a removal that was not stored", Voters(1), "zombie"},
	})
}
