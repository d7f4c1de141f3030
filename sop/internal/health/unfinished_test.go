package health

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

const createToken, otherToken = "etcd-20260102T030000Z-ab", "etcd-20260102T030000Z-cd"

// creating is a createCluster that has written each configuration, and has started no member.
func creating() *site {
	return stopped().Unrecorded().Wipe().With(withConfigFile).Set("initial-cluster-token", createToken)
}

func withEntries(names ...string) func(*node) { return func(n *node) { n.Dir.Entries = names } }

// withWALDir gives a member a wal-dir, and moves its WAL there.
func withWALDir(entries ...string) func(*node) {
	return func(n *node) {
		n.Spec.WALDir = "/wal"
		n.Facts.Dirs["/wal"] = host.Dir{Exists: true, WAL: n.Dir.WAL, WALHead: n.Dir.WALHead, Entries: entries}
		n.Dir.WAL, n.Dir.WALHead = false, nil
	}
}

func TestWhetherCreateClusterWasInterrupted(t *testing.T) {
	row := viewtest.Rows(t, CreateUnfinished)
	started := func() *site { return creating().Found(createToken) }
	joined := func(s *site) *site { return s.Set("initial-cluster-state", "existing", A) }
	recordsIt := func(v *view.View) { v.Admin.ClusterID = view.ExpectedClusterID(*v, createToken) }
	hasDataOfA := func(n *node) {
		n.SetData(ownerOf(n.Dir.WALHead).Cluster, view.ExpectedMemberID(viewtest.PeerURL(A), createToken))
	}
	answers := func(n *node) { n.Look.Problem = "" }
	row("no member was started", creating(), true)
	row("the hosts are blank", blank(), false)
	row("it had not reached one host", creating().With(withoutConfigFile, C), true)
	row("all members have their data", started(), true)
	row("they answer",
		healthy().Unrecorded().With(withConfigFile).Set("initial-cluster-token", createToken).Found(createToken), true)
	row("the admin host has recorded that cluster", started().Edit(recordsIt), false)
	row("a host cannot be reached", creating().Lose(C), false)
	row("the token is not etcdrill's", creating().Set("initial-cluster-token", "etcd-cluster"), false)
	row("one host has another token", creating().Set("initial-cluster-token", otherToken, C), false)
	row("a configuration names fewer hosts", creating().Set("initial-cluster", viewtest.InitialCluster(A, B), C), false)
	row("a configuration names another host", creating().Set("initial-cluster", viewtest.InitialCluster(A, B, D), C), false)
	row("a host has the data of another cluster", started().Foreign(C), false)
	row("a host has the data of another founder", started().With(hasDataOfA, C), false)
	row("a host has a WAL that cannot be identified", started().With(func(n *node) { n.Dir.WALHead = nil }, C), false)
	row("another cluster answers on a host", creating().With(answers, C), false)
	row("a data directory has other files", creating().With(withEntries("backup.db"), C), false)
	row("etcd has only begun to create its files", creating().With(withEntries("member"), C), true)
	row("the WAL is in wal-dir", started().With(withWALDir("0.wal")).With(withEntries("member", "notes")), true)
	row("wal-dir has other files", creating().With(withWALDir("notes"), C), false)
	row("it was recording that the members have joined", joined(started()), true)
	row("it had completed, and a host is wiped", joined(started()).Wipe(C), false)
}

func TestWhetherAClusterThatLooksUnfinishedMayHaveServed(t *testing.T) {
	row := viewtest.Rows(t, MayHaveServed)
	row("no host has data", creating(), false)
	row("the data has no keys", creating().Found(createToken).Surveyed(noKeys), false)
	row("the data has keys", creating().Found(createToken), true)
	row("only root can read the data", creating().NeedRoot(C), true)
	row("there is a snapshot", creating().Snapshot(9), true)
	row("this admin host began to create it",
		creating().Snapshot(9).Edit(func(v *view.View) { v.Admin.Begun = []string{"createCluster"} }), false)
}

func TestWhetherARestoreIsUnfinished(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool {
		_, isUnfinished := UnfinishedRestore(v)
		return isUnfinished
	})
	const token = viewtest.RestoreToken
	halted := func() *site { return stopped().Disable().Restoring() }
	configured := func() *site { return stopped().Restoring().Found(token).Set("initial-cluster-token", token) }
	setAside := func(stamp string, bytes int64) func(*node) {
		return func(n *node) {
			n.Dir.Aside = []host.Aside{{Path: host.AsidePath(viewtest.DataDir, stamp), Bytes: bytes}}
		}
	}
	byThisRestore := setAside(viewtest.RestoreStamp, 1)
	// C has returned with the old data, and is enabled.
	returned := func() *site { return stopped().Disable(A, B).Wipe(A, B).Restoring() }

	row("there was no restore", stopped().Disable(), false)
	row("it is done", healthy().Found(token).Restoring(func(r *view.Restoring) { r.Done = true }), false)
	row("it has stopped and disabled the members", halted(), true)
	row("the old cluster still serves", healthy().Restoring(), false)
	row("an old member is enabled", stopped().Disable(A, B).Restoring(), false)
	row("an old member runs", halted().UnitIs("active", C), false)
	row("an old member runs outside its unit", healthy().Stop(A, B).Disable().UnitIs("inactive", C).Restoring(), false)
	row("a host has the new data", stopped().Restoring().Found(token, A), true)
	row("a later cluster has replaced both", halted().Foreign(A), false)
	row("the new members are configured", configured(), true)
	row("one of them has lost its data since", configured().Wipe(C), false)
	row("one of them has lost its database since", configured().With(withEntries("wal"), C), false)
	row("only root can read the data of one", configured().NeedRoot(C), true)
	row("a host has returned with the old data",
		configured().With(func(n *node) { n.SetData(viewtest.ClusterID, 3) }, C), true)
	row("the new cluster answers, and a member is wiped", healthy().Restoring().Found(token).Stop(C).Wipe(C), false)
	row("the new cluster answers, and only root can read its files", healthy().Restoring().Found(token).NeedRoot(), true)

	row("it has set the data of a quorum aside", returned().With(byThisRestore, A, B), true)
	row("that data was lost before the restore", returned(), false)
	row("an earlier run has set it aside", returned().With(setAside("20250101T000000Z", 1), A, B), false)
	row("it has only made the directory for that", returned().With(setAside(viewtest.RestoreStamp, 0), A, B), false)
	oneAside := func() *site { return stopped().Disable(A).Wipe(A).With(byThisRestore, A).Restoring() }
	row("a quorum still has its data", oneAside(), false)
	row("a quorum may have it, with a host that is away", oneAside().Lose(B), false)
	row("the old cluster serves from hosts outside the inventory",
		healthy().Omit(B, C).Stop(A).Disable(A).Restoring(), false)
}

func TestWhetherAFinishedRestoreMadeThisCluster(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return RestoreMatchesHosts(*v.Admin.Restoring, v) })
	restored := func() *site { return healthy().Restoring(func(r *view.Restoring) { r.Done = true }) }
	row("its cluster serves", restored().Found(viewtest.RestoreToken), true)
	row("its cluster has lost the quorum", restored().Found(viewtest.RestoreToken).Stop(B, C), false)
	row("the old cluster serves again", restored(), false)
}

func TestWhetherTheOldClusterServes(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return OldClusterServes(*v.Admin.Restoring, v) })
	row("it has a quorum", healthy().Restoring(), true)
	row("it has none", healthy().Stop(B, C).Restoring(), false)
	row("the new cluster serves", healthy().Found(viewtest.RestoreToken).Restoring(), false)
}
