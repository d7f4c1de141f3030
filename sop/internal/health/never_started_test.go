package health

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func renamedData(n *node) { n.Dir.Entries = []string{"member.bak"} }

func TestWhetherAMemberHasNotJoinedYet(t *testing.T) {
	row := viewtest.RowsOn(t, C, HasNotJoined)
	founder := func() *site { return healthy().Stop(C).Wipe(C).Unpublished(C) }
	row("it has never published a client URL", founder(), true)
	row("it has served, and is wiped", healthy().Stop(C).Wipe(C), false)
	row("it has founded an empty cluster of its own", founder().Foreign(C).Surveyed(noKeys, C), true)
	row("it has the empty data of this cluster", healthy().Stop(C).Unpublished(C).Surveyed(noKeys, C), false)
	row("its data was renamed", founder().With(renamedData, C), false)
	row("its data is in another directory", founder().With(withDataIn("/old", viewtest.ClusterID, 3), C), false)
	row("no quorum confirms the member list", founder().Stop(B), false)
	row("no member has ever started", blank(), true)
}

func TestWhetherNoMemberHasStarted(t *testing.T) {
	row := viewtest.Rows(t, NoMemberHasStarted)
	seenByLastRun := func(v *view.View) { v.Admin.LastSeenCopy.Cluster = viewtest.ClusterID }
	// The founders answer, and have no keys.
	founders := func() *site { return healthy().Unrecorded().Unpublished().With(func(n *node) { n.Look.Revision = 1 }) }
	row("the hosts are blank", blank(), true)
	row("the admin host has recorded a cluster", healthy().Blank(), false)
	row("its last run has seen one", blank().Edit(seenByLastRun), false)
	row("it has a snapshot", blank().Snapshot(9), false)
	row("a member runs out of reach", blank().Survey(hiddenPeer(D, A)), false)
	row("a host has keys", stopped().Unrecorded(), false)
	row("the founders wait for a leader", founders().Leaderless(), true)
	row("they have just got a quorum", founders().With(partitioned), false)
	row("their list has a member that has served", founders().Add(D).Stop(D).Omit(D).Leaderless(), false)
}
