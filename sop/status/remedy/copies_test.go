package remedy

import (
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/datadir"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

// choiceRows checks the commands of each choice, after the hosts whose data it keeps.
func choiceRows(t *testing.T) func(string, *site, []string) {
	return viewtest.Rows(t, func(v view.View) (all []string) {
		for _, c := range ChoicesOfData(v, "test") {
			kept, _, _ := strings.Cut(strings.TrimPrefix(c.Keeps, "the data on "), " (")
			all = append(all, short(kept)+": "+outline(c.Commands))
		}
		return all
	})
}

func restoreOf(name string) string { return "snapshot from " + name + "; restore copy-" + name }

// withLog is a copy whose committed entries were read up to an index.
func withLog(last uint64, changes ...func(*copies.Copy)) func(*copies.Copy) {
	return func(c *copies.Copy) {
		c.Last, c.Commit, c.Log = last, last, []datadir.Entries{{First: 5, Sums: []uint32{7}}}
		for _, change := range changes {
			change(c)
		}
	}
}

func TestHowEachHistoryIsKept(t *testing.T) {
	row := choiceRows(t)
	row("a stopped host has another cluster", replaced(), []string{"A, B: removeMember C; status", "C: " + restoreOf("C")})
	row("that cluster has no keys", replaced().Surveyed(noKeys, C), []string{"A, B: removeMember C; status"})
	row("it runs", healthy().Foreign(C), []string{"A, B: stopMember C; removeMember C; status", "C: " + restoreOf("C")})
	row("the first host has it",
		healthy().Stop(A).Foreign(A), []string{"B, C: removeMember A; status", "A: " + restoreOf("A")})
	row("the first cluster has no quorum",
		healthy().Foreign(C).Leaderless(), []string{"A, B: " + restoreOf("A"), "C: " + restoreOf("C")})
	row("a member is outvoted", healthy().Corrupt(C), []string{"A, B: removeMember C; status"})
	row("no majority agrees",
		healthy().Corrupt(B, C), []string{"A: " + restoreOf("A"), "B: " + restoreOf("B"), "C: " + restoreOf("C")})

	// The member on A serves alone. B and C have the data of another cluster.
	alone := func() *site { return healthy().Unlist(B, C).Foreign(B, C) }
	recorded := func() *site { return alone().Stop(B, C).Surveyed(withLog(9), B, C).Recorded(viewtest.OtherClusterID) }
	const removeBC = "A: removeMember B; removeMember C; status"
	row("the recorded cluster can start again", recorded(), []string{removeBC, "B, C: stopMember A; status"})
	row("its copies cannot be compared", recorded().Surveyed(asIs, B, C), []string{removeBC, "B: " + restoreOf("B")})
	row("one of them runs without an answer", recorded().UnitIs("active", C), []string{removeBC, "B, C: " + restoreOf("B")})
	row("the stop would be refused", recorded().Edit(withBadInventory), []string{removeBC, "B, C: " + restoreOf("B")})
	row("the other cluster runs on most hosts", alone().Stop(C), []string{"A: " + restoreOf("A"), "B: " + restoreOf("B")})
}

func TestOnlyTheRecordedClusterStartsWithoutARestore(t *testing.T) {
	row := outlineRows(t, func(v view.View) []advice.Command {
		kept := CopyGroups(v)[1]
		best := kept[0]
		best.Cluster = 0 // as that of a database without its WAL
		return dataChoice{best: best, kept: kept}.replaceCluster(v, "test")
	})
	recorded := healthy().Unlist(B, C).Foreign(B, C).Stop(B, C).Recorded(viewtest.OtherClusterID)
	row("the best copy is not known to be of that cluster", recorded, restoreOf("B"))
}

func withBadInventory(v *view.View) { v.Inventory.Faults = []string{"it has an error"} }

func TestWhetherACopyCanBeRemovedFromTheCluster(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool {
		c, _ := view.CopyOn(v, C)
		return canRemoveCopy(v, c)
	})
	row("its member is stopped", healthy().Stop(C), true)
	row("there is no quorum", healthy().Stop(B, C), false)
	row("it is outvoted", healthy().Corrupt(C), true)
	row("no majority contradicts it", healthy().Corrupt(B, C), false)
	row("it is outvoted, and has a leader of its own",
		healthy().Corrupt(C).Survey(runningOnC(func(c *copies.Copy) { c.Leader = C })), false)
}

func TestNoRemovalIsOfferedThatWouldBeRefused(t *testing.T) {
	row := outlineRows(t, func(v view.View) []advice.Command {
		c, _ := view.CopyOn(v, C)
		return removeCopies(v, []copies.Copy{c}, "test")
	})
	row("all other voters serve", healthy().Add(D, E).Corrupt(C), "removeMember C; status")
	row("another voter is down", healthy().Add(D, E).Corrupt(C).Stop(B), "")
}

// runningOnC adds what the survey has found out about the running member on C.
func runningOnC(change func(*copies.Copy)) func(*view.CopySurvey) {
	c := copies.Copy{Kind: copies.Running, Host: C, Cluster: viewtest.ClusterID, Member: 3, Revision: viewtest.Revision}
	change(&c)
	return func(s *view.CopySurvey) { s.OnHosts = append(s.OnHosts, c) }
}

func TestWhetherAnOutvotedMemberCanBeRestored(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool {
		c, _ := view.CopyOn(v, C)
		_, isUsable := bestTrustedCopy(v, []copies.Copy{c})
		return isUsable
	})
	hasMoreWrites := func(n *node) { n.Look.Revision++ }
	hasAppliedAll := func(s *view.CopySurvey) {
		s.Serving = copies.Copy{Kind: copies.Running, Cluster: viewtest.ClusterID}
		s.Serving.Applied, s.Serving.Revision = viewtest.Revision, viewtest.Revision
	}
	row("it is corrupt", healthy().Corrupt(C), false)
	row("it has writes of its own", healthy().Corrupt(C).With(hasMoreWrites, C).Survey(hasAppliedAll), true)
}

func TestWhetherARestoreOfTheBestCopyKeepsAnother(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool {
		best, _ := view.CopyOn(v, A)
		other, _ := view.CopyOn(v, B)
		return hasWritesOf(v, best, other)
	})
	best := func() *site { return stopped().Surveyed(withLog(9), A) }
	forgetsPeers := func(n int) func(*view.View) { return func(v *view.View) { v.Looks[n].Members = nil } }
	row("both have the same entries", best().Surveyed(withLog(8), B), true)
	row("they cannot be compared", best(), false)
	row("the other has no keys", best().Surveyed(noKeys, B), true)
	row("the other is damaged, and behind", best().Surveyed(withLog(8, damaged), B), true)
	row("the other is damaged, and ahead", best().Surveyed(withLog(10, damaged), B), false)
	row("the other has a longer log of an earlier term",
		best().Surveyed(withLog(10, func(c *copies.Copy) { c.Commit = 8 }), B), true)
	row("they run, and list each other", healthy(), true)
	row("only the best lists the other", healthy().Edit(forgetsPeers(1)), false)
	row("only the other lists the best", healthy().Edit(forgetsPeers(0)), false)
}

func TestWhatAChoiceLoses(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool {
		return strings.Contains(describeDropped(v, []string{C}), "save that first")
	})
	row("the data is on disk", healthy(), false)
	row("the data is only in memory", healthy().Wipe(C), true)
}
