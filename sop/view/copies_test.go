package view_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestCopyOnAHost(t *testing.T) {
	row := onC(t, func(v view.View, name string) copies.Kind {
		c, _ := view.CopyOn(v, name)
		return c.Kind
	})
	row("a stopped member", New().Stop(C), copies.Directory)
	row("it has started since the survey", New().Surveyed(intact, C), copies.Running)
	row("an empty directory", New().Stop(C).Wipe(C), "")
	row("only its database is left", New().Stop(C).Wipe(C).With(listed(database, database)), copies.Database)
	row("its WAL is damaged", New().Crash("walpb: crc mismatch", C), copies.Database)
	row("its database is", New().Crash("invalid database", C), copies.Directory)
	row("its WAL is only locked", New().Crash("wal: file already locked", C), copies.Directory)

	known := onC(t, func(v view.View, name string) bool {
		c, _ := view.CopyOn(v, name)
		return c.Inspected
	})
	surveyed := func() *Site { return New().Stop(C).Surveyed(intact, C) }
	known("the survey has read it", surveyed(), true)
	known("it is another member's since", surveyed().With(hasDataOf(9), C), false)
	known("or another cluster's", surveyed().With(func(n *Node) { n.SetData(OtherClusterID, 3) }, C), false)
	known("the survey has read a clone", New().Stop().With(hasDataOf(3)).Surveyed(intact, B), false)

	votes := onC(t, func(v view.View, name string) bool {
		c, _ := view.CopyOn(v, name)
		return c.Voter
	})
	votes("a voter's copy has a vote", New(), true)
	votes("a learner's has none", New().Learner(C), false)
	votes("nor a removed member's", New().Unlist(C), false)
	votes("nor a clone's", New().With(answersAs(2), C), false)
	votes("its original keeps it", New().With(answersAs(3), B), true)

	count := counts(t, view.RunningCopies)
	count("a member runs once, whatever its URLs", New().Edit(alsoAnswersAt(port4001)), 3)
	count("a clone is a copy of its own", New().With(answersAs(2), C), 3)
	count("two members are outside the inventory", New().Omit(B, C), 3)
	count("another cluster's member is none", New().Foreign(C), 2)
	count("all are stopped", New().Stop(), 0)

	count = counts(t, view.HostCopies)
	count("a blank host has no copy", New().Blank(C), 2)
	count("a cluster of one on our host has", New().Foreign(C), 3)
	count("a larger one is not ours", New().Foreign(C).With(lists(9, movedURL), C), 2)
}

// listed asks a host for a pattern, and sets its matches.
func listed(pattern string, matches ...string) func(*Node) {
	return func(n *Node) {
		q := &n.HostView.LastQuestion
		q.Globs = append(q.Globs, pattern)
		n.Facts.Globs[pattern] = matches
	}
}

func TestWhichCopyStandsForTheCluster(t *testing.T) {
	ahead := func() *Site { return New().With(func(n *Node) { n.Look.Revision++ }, B) }
	row := Rows(t, func(v view.View) string {
		c, _ := view.ServingCopy(v)
		return c.Host
	})
	row("the newest", ahead(), B)
	row("not one without a leader", ahead().Partition(B), A)
	row("nor a corrupt one", ahead().Corrupt(B), A)
	row("none without a quorum", New().Unconfirmed(), "")

	wasAhead := func(cluster uint64, isCurrent bool) *Site {
		return New().Survey(func(s *view.CopySurvey) {
			s.Serving = copies.Copy{Kind: copies.Running, Cluster: ClusterID, Current: isCurrent, Revision: 50}
			s.LastSeen = copies.Copy{Kind: copies.Seen, Cluster: cluster, Revision: 90}
		})
	}
	lost := Rows(t, func(v view.View) bool { return v.LostHistoryEvidence() != "" })
	lost("the revision has gone back", wasAhead(ClusterID, true), true)
	lost("the member may only lag", wasAhead(ClusterID, false), false)
	lost("the record is of an earlier cluster", wasAhead(OtherClusterID, true), false)
	lost("nothing was surveyed", New().Edit(noSurvey), false)

	missed := Reports(func(l *view.Look) { l.Members[2].ClientURLs = nil }, B)
	disagree := Rows(t, view.DisagreeOnWhoServed)
	disagree("all know that each has served", New(), false)
	disagree("or that one has not", New().Unpublished(C), false)
	disagree("one voter disagrees", New().Edit(missed), true)
	disagree("about a learner", New().Learner(C).Edit(missed), false)
	disagree("it is in another cluster", New().InOtherCluster(B).Edit(missed), false)
}

func TestRivals(t *testing.T) {
	row := Rows(t, func(v view.View) (hosts []string) {
		for _, r := range view.RivalCopies(v) {
			hosts = append(hosts, r.Host)
		}
		return hosts
	})
	empty := func(c *copies.Copy) { c.Empty = true }
	hasEntry := func(n uint32) func(*copies.Copy) {
		return func(c *copies.Copy) { c.Log = []datadir.Entries{{First: 5, Sums: []uint32{n}}} }
	}
	row("a stopped member", New().Stop(C), nil)
	row("a leftover of another cluster", New().Stop(C).Foreign(C), nil)
	row("that cluster accepts writes", New().Foreign(C).With(func(n *Node) { n.Look.Leader = 0xf3 }, C), []string{C})
	row("that cluster is the recorded one", New().Stop(C).Foreign(C).Recorded(OtherClusterID), []string{C})
	row("an empty cluster has taken over",
		New().With(func(n *Node) { n.Look.Revision = 1 }).Stop(C).Foreign(C).Unrecorded(), []string{C})
	row("a leftover in an outage", New().Stop().Foreign(C), nil)
	row("nothing says which is the leftover", New().Stop().Foreign(C).Unrecorded(), []string{A, B, C})
	row("but one is empty", New().Stop().Foreign(C).Unrecorded().Surveyed(empty, C), nil)
	row("two logs differ", New().Stop().Surveyed(hasEntry(1), B).Surveyed(hasEntry(2), C), []string{B, C})
}

func TestDataLossAtRestart(t *testing.T) {
	const noWAL, segments = "there is no WAL", DataDir + "/member/wal/*.wal"
	row := saysOfC(t, view.DataLossAtRestart)
	row("the data is in place", New().With(listed(database, database)).With(listed(segments, "0.wal")), "")
	row("it was deleted under the process", New().Wipe(C), noWAL)
	row("of a learner", New().Wipe(C).Learner(C), "")
	row("of a removed member", New().Wipe(C).Unlist(C), "")
	row("of a member that is being stopped", New().Wipe(C).UnitIs("deactivating", C), "")
	row("the directory was read before the start", New().Wipe(C).UpFor(-time.Second, C), "")
	row("the next start is unknown", New().Wipe(C).With(brokenConfig), "")
	row("the WAL may be anywhere below the directory", New().Wipe(C).Set("wal-dir", DataDir+"/log"), "")
	row("its segments are gone", New().With(listed(segments)), noWAL)
	row("its database is", New().With(listed(database)), "does not exist")
	row("it is another member's", New().With(hasDataOf(9), C), "data of member 9")
	onSSD := func() *Site {
		return New().Set("wal-dir", "/ssd").With(func(n *Node) { n.Installation.NextWALDir = "/ssd" })
	}
	row("the WAL's own disk is empty", onSSD().With(hasDir("/ssd", host.Dir{})), noWAL)
	row("it was not asked for", onSSD(), "")
	row("only root can read it", onSSD().With(hasDir("/ssd", host.Dir{Problem: Denied})), "")
	row("or the database", onSSD().With(hasDir("/ssd", DataOf(3, ClusterID))).NeedRoot().With(listed(database)), "")
	db := []string{database}
	row("the open database was replaced", New().With(hasProcess(host.Process{PID: 100, Deleted: db})), "was replaced")
	row("so, under a wrapper",
		New().With(hasProcess(host.Process{PID: 7, Unit: config.UnitName, Deleted: db})), "was replaced")
	row("by etcd, after a raft snapshot", New().With(hasProcess(host.Process{PID: 100, Deleted: db, Open: db})), "")
	row("nothing was replaced", New().With(hasProcess(host.Process{PID: 100, Open: db})), "")
	damagedUnder := func(pid int) *Site {
		return New().Survey(func(s *view.CopySurvey) { s.Restarts = map[string]view.RestartCheck{C: {Pid: pid, WALDamage: "crc"}} })
	}
	row("its WAL is damaged", damagedUnder(100), "damaged")
	row("it has started since that was seen", damagedUnder(99), "")

	durable := Rows(t, view.DurableVoters)
	durable("such a voter is not durable", New().Wipe(C).Edit(noSurvey), []string{A, B})
	durable("nor a corrupt one", New().Corrupt(C), []string{A, B})
	durable("nor a stopped one", New().Stop(C), []string{A, B})
}

func TestStoredMemberList(t *testing.T) {
	urls := []string{PeerURL(A), PeerURL(B), PeerURL(C)}
	hasList := func(c *copies.Copy) { c.Peers, c.Voters = urls, urls }
	hasPeer := func(s *view.Saved) { s.PeerURLs = urls[:1] }
	row := counts(t, view.StoredPeerURLs)
	row("that of a database", New().Stop().Surveyed(hasList, C).Snapshot(1, hasPeer), 3)
	row("or else of the snapshot", New().Blank().Snapshot(1, hasPeer), 1)
	row("not of another cluster's", New().Blank().Snapshot(1, hasPeer).Recorded(OtherClusterID), 0)
	row("there is neither", New().Blank(), 0)
	row("a member answers", New().Stop(C).Surveyed(hasList, C), 0)
	row("nothing was surveyed", New().Stop().Edit(noSurvey), 0)

	row = counts(t, view.StoredVoterURLs)
	row("the voters in a database", New().Stop().Surveyed(hasList, C), 3)
	row("at the first contact", New().Stop().Surveyed(hasList, C).Unrecorded(), 3)
	row("not in another cluster's", New().Stop().Foreign(C).Surveyed(hasList, C), 0)
	row("not while a member answers", New().Stop(C).Surveyed(hasList, C), 0)
	row("not without a survey", New().Stop().Edit(noSurvey), 0)
}

func TestSurvivors(t *testing.T) {
	logOf := func(cluster uint64) func(*Node) {
		return func(n *Node) { n.Log = &view.RaftLog{Identity: view.Identity{Cluster: cluster}} }
	}
	outage := func() *Site { return New().Stop().With(logOf(ClusterID), A, B) }
	row := counts(t, view.View.Survivors)
	row("two logs were read", outage().Unrecorded(), 2)
	row("the third is another cluster's", outage().With(logOf(OtherClusterID), C), 2)
	row("nothing says which cluster is ours", outage().With(logOf(OtherClusterID), C).Unrecorded(), 0)

	row = counts(t, view.LastKnownHosts)
	row("only the configurations name a third host", outage().Omit(C), 3)
	row("we have removed it", outage().Omit(C).Edit(removedAgo(time.Hour, C)), 2)
	row("and have added it again", outage().Omit(C).Edit(removedAgo(time.Hour, C), addedAgo(time.Minute, C)), 3)

	lost := RowsOf(t, func(r view.Restoring) string { return strings.Split(view.DescribeLostWrites(r), ":")[0] })
	lost("a survivor's snapshot",
		view.Restoring{Revision: 5, Newest: 5, Survivor: true}, "no data is lost from any readable member")
	lost("a backup", view.Restoring{Revision: 5, Newest: 5}, "no write is known to be lost")
	lost("a member was further",
		view.Restoring{Revision: 5, Newest: 6, Survivor: true}, "the writes of revision 6 are lost")
	require.Equal(t, A, view.NewestReport(New().With(func(n *Node) { n.Look.Revision++ }, A).View()).Host)
}
