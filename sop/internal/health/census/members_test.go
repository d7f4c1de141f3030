package census

import (
	"strings"
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const A, B, C, D = viewtest.A, viewtest.B, viewtest.C, viewtest.D

type (
	site = viewtest.Site
	node = viewtest.Node
)

func healthy() *site { return viewtest.New() }

// marks has one character for each cell: + if it is present, - if it is absent, and ? if it was not read.
func marks(cells ...Cell) (text string) {
	for _, c := range cells {
		text += map[cellState]string{statePresent: "+", stateAbsent: "-", stateNotRead: "?"}[c.state]
	}
	return text
}

func hostsOf(rows []Member) string {
	var names []string
	for _, r := range rows {
		names = append(names, r.Host)
	}
	return strings.Join(names, ",")
}

func TestTheRowOfAMember(t *testing.T) {
	// The cells are its process, its data, its entry and its answer.
	row := viewtest.Rows(t, func(v view.View) string {
		r := MemberOn(v, C)
		text := marks(r.Process, r.Directory, r.Entry, r.Answer)
		if r.IsConsistent() {
			text += " consistent"
		}
		return text
	})
	row("it serves", healthy(), "++++ consistent")
	row("it serves from a container", healthy().UnitIs("inactive", C), "?+++ consistent")
	row("SSH fails", healthy().CutSSH(C), "??++ consistent")
	row("only root can read its data", healthy().NeedRoot(C), "+?++ consistent")
	row("its data was deleted while it runs", healthy().Wipe(C), "+-++")
	row("it is not in the inventory", healthy().Omit(C), "??++")
	row("it is a learner", healthy().Learner(C), "++-+")
	row("there is no quorum", healthy().Stop(A, B), "++?+")
	row("it hangs", healthy().Hang(C), "+++-")
	row("it hangs, and has no WAL in its directory", healthy().Hang(C).Wipe(C), "+?+-")
	row("it rejects the login", healthy().Deny(C), "+++?")
	row("it is stopped", healthy().Stop(C), "-++-")
	row("it is wiped", healthy().Stop(C).Wipe(C), "--+-")
	row("it was removed", healthy().Stop(C).Unlist(C), "----")
	row("it serves another cluster", healthy().Foreign(C), "+-+-")
}

func TestEveryMemberHasOneRow(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return hostsOf(Members(v)) })
	const all = A + "," + B + "," + C
	row("all are in the inventory", healthy(), all)
	row("one is not", healthy().Omit(A), B+","+C+","+A)
	cloneOfD := func(n *node) { n.SetData(viewtest.ClusterID, 4) }
	row("a host has a copy of the data of one that is not",
		healthy().Add(D).Omit(D).Stop(C).Unlist(C).With(cloneOfD, C).Edit(answersOn(D)), all+","+D)

	row = viewtest.Rows(t, func(v view.View) string { return hostsOf(ServingVoters(v)) })
	row("a learner and a stopped voter do not serve as voters", healthy().Add(D).Stop(C).Learner(D), A+","+B)

	row = viewtest.Rows(t, func(v view.View) string {
		return hostsOf(MembersWhere(v, Member.IsVoter))
	})
	row("a host without a member has no vote", healthy().Stop(C).Unlist(C), A+","+B)
}

func answersOn(name string) func(*view.View) { return func(v *view.View) { v.Looks[3].Host = name } }

func TestWhetherAMemberHasNeverStarted(t *testing.T) {
	row := viewtest.RowsOn(t, C, NeverStarted)
	unpublished := func() *site { return healthy().Unpublished(C) }
	down := func() *site { return unpublished().Stop(C) }
	hasServedOnce := func(n *node) { n.Journal = "ready to serve client requests" }
	noKeys := func(n *node) { n.Look.Revision = 1 }
	empty := func(unusedLog bool) func(*copies.Copy) {
		return func(c *copies.Copy) { c.Empty, c.UnusedLog = true, unusedLog }
	}
	onlyDatabase := func(n *node) { n.Facts.Globs[view.BackendPath(viewtest.DataDir)] = []string{"db"} }
	row("it has no data and no client URL", down().Wipe(C), true)
	row("it has published a client URL", healthy().Stop(C).Wipe(C), false)
	row("its host is lost", unpublished().Lose(C), false)
	row("SSH fails, and it answers without keys", unpublished().With(noKeys).Leaderless().CutSSH(C), false)
	row("only root can read its data", down().NeedRoot(C), false)
	row("a quorum says that it is no member", down().Wipe(C).Unlist(C), false)
	row("no member answers, and it has no data", healthy().Stop().Wipe(C), true)
	row("no member answers, and its journal shows that it has served",
		healthy().Stop().Wipe(C).With(hasServedOnce, C), false)
	row("its journal is that of an earlier member", down().Wipe(C).With(hasServedOnce, C), true)
	row("it has keys", down(), false)
	row("it has an unused log", down().Surveyed(empty(true), C), true)
	row("it has no keys, and its log has requests", down().Surveyed(empty(false), C), false)
	row("it has an empty database, and no WAL", down().Wipe(C).With(onlyDatabase, C).Surveyed(empty(false), C), true)
	row("it has a database with keys, and no WAL", down().Wipe(C).With(onlyDatabase, C), false)
	row("it answers, and waits for its first leader", unpublished().With(noKeys).Leaderless(), true)
	row("it answers, and has a leader", unpublished().With(noKeys), false)
}

func TestWhichMembersShareAName(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return hostsOf(SharingNames(Members(v))) })
	row("two have published one name", healthy().With(func(n *node) { n.Entry.Name = "etcd" }, A, B), A+","+B)
	row("two have none yet", healthy().Add(D).Unstarted(C, D).Blank(C, D), "")
}

func TestTheFormerAddressesOfMembers(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return strings.Join(FormerAddresses(v), ",") })
	naming := func(name string) *site { return healthy().Set("initial-cluster", name+"="+viewtest.PeerURL(D), A) }
	row("no member has moved", healthy(), "")
	row("the member list has the old address",
		healthy().With(func(n *node) { n.Entry.PeerURLs = []string{viewtest.PeerURL(D)} }, C), D)
	row("a configuration has it under the member's name", naming("etcd-3"), D)
	row("a configuration has another member there", naming("etcd-4"), "")
	row("a configuration has an entry without a name, and no member answers", naming("").Stop(), "")
}
