package guard_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestQuorumHolds(t *testing.T) {
	row := ErrorRows(t, guard.QuorumHolds().Holds)
	row("two of three answer", Voters(3).Stop(C), passes)
	row("all answer during an election", Voters(3).Unconfirmed(), "no quorum confirms")
	row("a quorum works, but only one voter answers the admin host", Voters(3).Silent(B, C), "1 of 3 voters answer")
}

func TestOneCluster(t *testing.T) {
	earlierTerm := Reports(func(l *view.Look) { l.Term-- })
	row := ErrorRows(t, guard.OneCluster(C).Holds)
	row("the leader is stable", Voters(3).Earlier(Voters(3)), passes)
	row("a voter is down", Voters(3).Stop(B), passes)
	row("a voter is in another cluster", Voters(3).InOtherCluster(B), "cluster ID mismatch")
	row("a voter is partitioned", Voters(3).Partition(B), "it is partitioned")
	row("the voter that leaves is partitioned", Voters(3).Partition(C), passes)
	row("there is no leader", Voters(3).Partition(), "do not agree on a leader")
	row("the leader does not answer", Voters(3).Silent(A), "does not answer the admin host")
	row("the leader has moved", Voters(3).Earlier(Voters(3).LedBy(B)), "the leader moved")
	row("the leader was elected again", Voters(3).Earlier(Voters(3).Edit(earlierTerm)), "re-elected")
	row("the leader's earlier term is unknown", Voters(3).Earlier(Voters(3).Silent(A)), passes)
	row("an election has ended", Voters(3).Earlier(Voters(3).Partition()), passes)
}

func TestClusterIDAsRecorded(t *testing.T) {
	recorded := OnAdminHost(func(a *view.AdminView) { a.ClusterID = OtherClusterID })
	restored := Reports(func(l *view.Look) { l.ClusterID = view.ExpectedClusterID(Voters(3).View(), "token") })
	restore := func(r view.Restoring) Change { return OnAdminHost(func(a *view.AdminView) { a.Restoring = &r }) }
	const differs = "the ID recorded for this inventory is c2"
	row := ErrorRows(t, guard.ClusterIDAsRecorded().Holds)
	row("the first contact", Voters(3), passes)
	row("another cluster answers", Voters(3).Edit(recorded), differs)
	row("no member answers", Voters(3).Edit(recorded).Stop(), passes)
	row("the cluster of an interrupted restore",
		Voters(3).Edit(recorded, restored, restore(view.Restoring{Token: "token"})), passes)
	row("another cluster during a restore",
		Voters(3).Edit(recorded, restore(view.Restoring{Token: "token"})), differs)
	row("the cluster of an earlier restore is back",
		Voters(3).Edit(recorded, restored, restore(view.Restoring{Token: "token", Done: true})), differs)
}

// seenBy edits the entry of the member on C in the list that one voter reports.
func seenBy(name string, edit func(m *view.Member)) Change {
	return Reports(func(l *view.Look) { edit(&l.Members[2]) }, name)
}

func TestSameMemberList(t *testing.T) {
	const differs = "differs from that of the other members"
	row := ErrorRows(t, guard.SameMemberList(C).Holds)
	row("equal lists", Voters(3), passes)
	row("a voter has missed a replacement", Voters(3).Edit(seenBy(B, func(m *view.Member) { m.ID++ })), differs)
	row("a voter has missed a new name", Voters(3).Edit(seenBy(B, func(m *view.Member) { m.Name = "old" })), differs)
	row("a voter has missed a promotion",
		Voters(3).Edit(seenBy(B, func(m *view.Member) { m.Learner = true })), differs)
	row("a voter has missed a peer URL",
		Voters(3).Edit(seenBy(B, func(m *view.Member) { m.PeerURLs = nil })), differs)
	row("a voter has missed a client URL",
		Voters(3).Edit(seenBy(B, func(m *view.Member) { m.ClientURLs = nil })), differs)
	row("only the voter that leaves differs",
		Voters(3).Edit(seenBy(C, func(m *view.Member) { m.Learner = true })), passes)
}

func TestUnresponsiveHosts(t *testing.T) {
	rejectsLogin := Reports(func(l *view.Look) { l.Denied = "user name is empty" }, B)
	row := Rows(t, guard.UnresponsiveHosts)
	row("etcd runs and does not answer", Voters(3).Silent(B), []string{B})
	row("etcd is stopped", Voters(3).Stop(B), []string{})
	row("etcd rejects the login", Voters(3).Silent(B).Edit(rejectsLogin), []string{})
}

func TestHashesEqual(t *testing.T) {
	row := Rows(t, guard.HashesEqual)
	row("all voters have the same hash", Voters(3).Hashed(1), true)
	row("one has another", Voters(3).Corrupt(C), false)
	row("one has none", Voters(3).Hashed(1, A, B), false)
	row("one is down", Voters(3).Hashed(1).Stop(C), false)
	row("all are down", Voters(3).Stop(), false)
}

func TestHashesComparable(t *testing.T) {
	comparable := func(v view.View) error { return guard.CheckHashesComparable(v, v.Voters()) }
	const otherRange = "covers different revisions"
	row := ErrorRows(t, comparable)
	row("the same range", Voters(3).Hashed(1), passes)
	row("one ends earlier", Voters(3).Hashed(1).Edit(Reports(func(l *view.Look) { l.HashTo-- }, C)), otherRange)
	row("one begins later", Voters(3).Hashed(1).Edit(Reports(func(l *view.Look) { l.HashSince++ }, C)), otherRange)
}

func TestDataRisk(t *testing.T) {
	wasAhead := func(s *view.CopySurvey) {
		s.Serving = copies.Copy{Kind: copies.Running, Cluster: ClusterID, Current: true, Revision: 50}
		s.LastSeen = copies.Copy{Kind: copies.Directory, Cluster: ClusterID, Revision: 90}
	}
	accepted := func(v *view.View) { v.WaivedSafeguards = []string{safeguard.RememberedCluster} }
	const differs = "the hosts do not have the same data"
	row := Rows(t, guard.DataRisk)
	row("a healthy cluster", Voters(3).Hashed(1), "")
	row("a member's hash differs", Voters(3).Corrupt(C), differs)
	row("a host has another cluster's data",
		Voters(3).Stop(C).Edit(DirOn(C, DataDir, DataOf(99, OtherClusterID))), differs)
	row("the revision has gone back", Voters(3).Survey(wasAhead), "the cluster has lost writes")
	row("the user has accepted that", Voters(3).Survey(wasAhead).Edit(accepted), "")
	row("a running member's files are gone", Voters(3).Wipe(B), "a member would lose its data at the next restart")
}

func TestCompareStoredMembers(t *testing.T) {
	stored := view.Stored{Members: []view.StoredMember{{ID: IDOf(A)}, {ID: IDOf(B), Learner: true}}}
	row := ErrorRows(t, func(v view.View) error { return guard.CompareStoredMembers(stored, v.Members) })
	row("a learner in both lists", Voters(2).Learner(B), passes)
	row("a promotion that was not stored", Voters(2), "although it was promoted")
	row("a removal that was not stored", Voters(1), "zombie")
}
