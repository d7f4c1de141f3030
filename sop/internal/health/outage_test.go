package health

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func outageRows(t *testing.T) func(string, *site, outageCause) {
	return viewtest.Rows(t, func(v view.View) outageCause { return ClassifyOutage(v).Cause })
}

func TestWhetherAMajorityHasItsData(t *testing.T) {
	row := outageRows(t)
	refusesSudo := func(n *node) { n.HostView.LacksSudo = true }
	row("one member is stopped", healthy().Stop(C), noOutage)
	row("the members ask for a password", healthy().Deny(), noOutage)
	row("two members are stopped", healthy().Stop(B, C), OutageVotersDown)
	row("two are stopped, and one of them is wiped", healthy().Stop(B, C).Wipe(C), OutageVotersDown)
	row("two are wiped", healthy().Stop(B, C).Wipe(B, C), outageDataLost)
	row("two hosts are lost", healthy().Lose(B, C), outageDataLost)
	row("two hosts refuse sudo", healthy().Lose(B, C).With(refusesSudo, B, C), OutageHostsNotRead)
	row("only root could read the third", stopped().Wipe(A, B).NeedRoot(C), OutageDataUnreadable)
	row("only root could read the one that answers", healthy().Stop(B, C).Wipe(B, C).NeedRoot(A), outageDataLost)
	row("a learner's data is no vote", healthy().Add(D).Stop(B, C, D).Wipe(B, C).Learner(D), outageDataLost)
	row("a removed member's data is no vote", healthy().Add(D).Stop(B, C, D).Wipe(B, C).Unlist(D), outageDataLost)

	votersAreABC := func(c *copies.Copy) {
		c.Voters = []string{viewtest.PeerURL(A), viewtest.PeerURL(B), viewtest.PeerURL(C)}
	}
	row("the database does not list a host as a voter",
		healthy().Add(D).Stop().Wipe(B, C).Surveyed(votersAreABC, A), outageDataLost)
}

func TestWhetherTheClusterMayServeOutOfSight(t *testing.T) {
	row := outageRows(t)
	namingD := func(s *site) *site { return s.Set("initial-cluster", viewtest.InitialCluster(A, B, C, D)) }
	isStopped := func(s *view.CopySurvey) {
		s.HiddenPeers = append(s.HiddenPeers, view.HiddenPeer{Host: C, Refused: true})
	}
	row("no host answers", healthy().Lose(), OutageMembersUnreachable)
	row("no host answers, and the copies were not surveyed", healthy().Lose().Edit(noSurvey), OutageMembersUnreachable)
	row("one member waits, and a host is away",
		healthy().Stop(A).Lose(B).Hang(C).With(askedOnItsHost(host.Reply{Status: 200}), C), OutageMembersUnreachable)
	row("one member runs, and the others are stopped",
		healthy().Stop(A, B).Hang(C).With(askedOnItsHost(host.Reply{Status: 200}), C), OutageVotersDown)
	row("one member runs with other data, and a host is away",
		healthy().Stop(A).Lose(B).Hang(C).Foreign(C).Surveyed(noKeys, C), outageDataLost)
	row("one member is stopped, and two hosts are away", healthy().Stop(A).Lose(B, C), outageDataLost)
	row("it can connect to one of them", healthy().Stop(A).Lose(B, C).Survey(hiddenPeer(B, A)), OutageMembersRunUnseen)
	row("it can connect to neither", healthy().Stop(A).Lose(B, C).Survey(hiddenPeer(B, "")), outageDataLost)
	row("all members hang", healthy().Hang(), OutageVotersSilent)
	row("two hang, and the third is stopped", healthy().Hang(A, B).Stop(C), OutageVotersDown)
	row("all hang, and one is cut off from its peers", healthy().Hang().Dial(A, viewtest.TimedOut, B, C), OutageVotersDown)
	row("all hang, and they name a host outside the inventory", namingD(healthy().Hang()), OutageVotersDown)
	row("one answers without a quorum, and two hang", healthy().Hang(B, C), OutageVotersDown)
	row("all are stopped, and a member outside the inventory runs",
		namingD(stopped()).Survey(hiddenPeer(D, A)), OutageMembersRunUnseen)
	row("two are stopped, and the host of the third is away",
		healthy().Stop(A, B).Lose(C).Survey(hiddenPeer(C, A)), OutageVotersDown)
	row("all data is gone, and a member outside the inventory runs",
		namingD(stopped().Wipe()).Survey(hiddenPeer(D, A)), OutageMembersRunUnseen)
	row("all data is gone but that of a host that is away",
		stopped().Wipe().Lose(C).Survey(hiddenPeer(C, A)), OutageMembersRunUnseen)
	row("a member that no file names completes a quorum",
		stopped().Wipe(B, C).Survey(hiddenPeer(D, A)), OutageMembersRunUnseen)
	row("it completes none", stopped().Wipe().Survey(hiddenPeer(D, A)).Survey(isStopped), outageDataLost)
}

func TestWhetherAQuorumMayServe(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return ClassifyOutage(v).QuorumMayServe(v) })
	suspended := func(n *node) {
		n.Facts.Processes[member.Program] = []host.Process{{PID: n.Unit.PID, Unit: config.UnitName, Stopped: true}}
	}
	row("two members run", healthy().Hang().Stop(C), true)
	row("one member runs", healthy().Hang().Stop(B, C), false)
	row("one of the two has other data", healthy().Hang().Stop(C).Foreign(B).Surveyed(noKeys, B), false)
	row("one of the two is suspended", healthy().Hang().Stop(C).With(suspended, B), false)
	row("the third says that there is no quorum", healthy().Hang(A, B), false)
}

func TestWhetherSlowMembersCostTheQuorum(t *testing.T) {
	row := outageRows(t)
	row("two voters are slow", healthy().Hang(B, C).Slow(B, C), OutageVotersSlow)
	row("one is slow, and one is stopped", healthy().Hang(B).Slow(B).Stop(C), OutageVotersSlow)
	row("one is slow, and two are stopped", healthy().Hang(A).Slow(A).Stop(B, C), OutageVotersDown)
	row("only a learner is slow", healthy().Add(D).Stop(B, C).Hang(D).Learner(D).Slow(D), OutageVotersDown)
	row("none is slow, and they have no leader", healthy().Leaderless(), OutageVotersDown)
}

func TestWhetherTheInventoryLacksTheVoters(t *testing.T) {
	row := outageRows(t)
	// The inventory has only A, whose configuration names B and C.
	alone := func() *site { return healthy().Stop().Omit(B, C) }
	joining := func() *site { return alone().Set("initial-cluster-state", "existing") }
	nothingReceived := func(c *copies.Copy) { c.Empty, c.Last = true, 0 }
	row("its member was still joining", joining().Surveyed(nothingReceived, A), OutageVotersNotInInventory)
	row("its member has received entries", joining().Surveyed(noKeys, A), OutageVotersDown)
	row("its log could not be read", joining(), OutageVotersDown)
	row("its member was a founder", alone().Surveyed(nothingReceived, A), OutageVotersDown)
	row("its member was removed",
		alone().Surveyed(func(c *copies.Copy) { c.Removed = true }, A), OutageVotersNotInInventory)
	row("its member is wiped", alone().Wipe(A), outageDataLost)
	row("no other host is named",
		joining().Surveyed(nothingReceived, A).Set("initial-cluster", viewtest.InitialCluster(A)), OutageVotersDown)
	row("only a learner answers",
		healthy().Stop(B, C).Omit(B, C).Learner(A).Edit(withoutMemberList), OutageVotersNotInInventory)
	wasRemoved := func(c *copies.Copy) { c.Removed = true }
	row("another member answers",
		healthy().Add(D, E).Stop(B, C, D, E).Omit(C, D, E).Surveyed(wasRemoved, B), outageDataLost)
}

func withoutMemberList(v *view.View) { v.Members = nil }

func TestWhetherThereWasEverACluster(t *testing.T) {
	row := outageRows(t)
	enabled := func(n *node) { n.Unit.Enabled = "enabled" }
	failedFirstStart := func() *site { return healthy().Unrecorded().Crash(otherError).Wipe() }
	row("the hosts are blank", blank(), OutageNeverCreated)
	row("their units are enabled", blank().With(enabled), OutageNeverCreated)
	row("the cluster was destroyed, and a snapshot is left", blank().Snapshot(9), OutageNeverCreated)
	row("there is a snapshot, and the units are still enabled", blank().With(enabled).Snapshot(9), outageDataLost)
	row("the admin host has recorded a cluster", healthy().Blank(), outageDataLost)
	row("that cluster has moved to another host", healthy().Blank().Survey(movedToD), OutageMoved)
	row("the file that named the data directory is gone", unlocated(), OutageDataDirUnknown)
	row("the first start fails", failedFirstStart(), OutageNeverStarted)
	row("it fails, and the data may be elsewhere", unlocated().Crash(otherError), OutageDataDirUnknown)
	row("one founder has started alone",
		blank().With(func(n *node) { n.SetData(viewtest.ClusterID, 1) }, A).Surveyed(noKeys, A), OutageNeverStarted)
	row("the founders are only stopped", stopped().Unrecorded().Surveyed(noKeys), OutageVotersDown)
	row("each has founded its own cluster", stopped().Unrecorded().Foreign(C).Surveyed(noKeys), OutageNeverStarted)
	row("createCluster was interrupted", creating(), OutageCreateUnfinished)
	row("it was interrupted, and the admin host knows an earlier cluster",
		creating().Recorded(viewtest.OtherClusterID), outageDataLost)
	row("it only looks so, and has keys", creating().Found(createToken), OutageVotersDown)
	row("a restore was interrupted", stopped().Disable().Restoring(), OutageRestoreUnfinished)

	never := viewtest.Rows(t, NeverCreated)
	never("only a host outside the inventory has a member", blank().Unlist().Add(D).Omit(D), false)
}

// unlocated is hosts whose enabled units name a file that is gone, and that have no default data directory.
func unlocated() *site {
	return blank().With(discovered(config.ConfPath, member.FromInventory)).With(func(n *node) {
		n.Unit.Enabled, n.Dir = "enabled", host.Dir{}
	})
}

func TestWhetherTheDataDirectoryIsUnknown(t *testing.T) {
	row := viewtest.RowsOn(t, A, dataUnlocated)
	inInventory := func(name string) func(*node) { return func(n *node) { n.Spec.Vars[name] = "1" } }
	row("the file that named it is gone", unlocated(), true)
	row("the unit is disabled", unlocated().Disable(), false)
	row("the file exists", unlocated().With(withConfigFile), false)
	row("the unit names no file", unlocated().With(discovered("", member.FromInventory)), false)
	row("a copy of the file was kept", unlocated().With(discovered(config.ConfPath, member.FromCopies)), false)
	row("no installation was found", blank().With(func(n *node) { n.Unit.Enabled, n.Dir = "enabled", host.Dir{} }), false)
	row("the default directory exists", unlocated().With(func(n *node) { n.Dir.Exists = true }), false)
	row("the inventory has etcd_data", unlocated().With(inInventory("etcd_data")), false)
	row("the inventory is Pigsty's", unlocated().With(inInventory("etcd_seq")), false)
	row("etcd runs without its configuration", healthy().Hang(A).Wipe(A).With(runningWithDefaults, A), true)
	row("it runs so, and the data is in place", healthy().Hang(A).With(runningWithDefaults, A), false)
}

func TestWhetherTheHostsHaveTwoHistories(t *testing.T) {
	row := outageRows(t)
	// The members on A and B have founded another cluster than the recorded one, whose data is on C.
	replaced := func() *site { return healthy().Stop(C).Foreign(C).Recorded(viewtest.OtherClusterID) }
	empty := func(n *node) { n.Look.Revision = 1 }
	row("another cluster answers in place of the recorded one", replaced().Surveyed(noKeys, C), OutageSplitBrain)
	row("it has a quorum, and neither has keys", replaced().Surveyed(noKeys, C).With(empty), OutageSplitBrain)
	row("it has no quorum, and the recorded one has keys", replaced().Stop(B).Wipe(B).With(empty), OutageSplitBrain)
	row("it has no quorum, and neither has keys",
		replaced().Stop(B).Wipe(B).Surveyed(noKeys, C).With(empty), outageDataLost)
	row("no host has the recorded cluster any more", healthy().Recorded(viewtest.OtherClusterID), noOutage)
	row("a stopped member is ahead of the cluster",
		healthy().Stop(C).Surveyed(aheadOfCluster, C).Survey(readsServingCopy), OutageSplitBrain)
	row("two hosts lead under the same IDs", healthy().Edit(cloneOfAOnB), OutageSplitBrain)

	other := viewtest.Rows(t, ServesOtherHistory)
	sawMore := func(s *view.CopySurvey) {
		s.LastSeen = copies.Copy{Kind: copies.Seen, Cluster: viewtest.ClusterID, Revision: 2 * viewtest.Revision}
	}
	other("the cluster is healthy", healthy().Survey(readsServingCopy), false)
	other("it has replaced the recorded one", replaced(), true)
	other("it had more writes in the last run", healthy().Survey(readsServingCopy).Survey(sawMore), true)
}

func aheadOfCluster(c *copies.Copy) { c.Revision = 2 * viewtest.Revision }

func readsServingCopy(s *view.CopySurvey) {
	s.Serving = copies.Copy{Kind: copies.Running, Cluster: viewtest.ClusterID, Current: true}
	s.Serving.Revision, s.Serving.Commit = viewtest.Revision, viewtest.Revision
}

func cloneOfAOnB(v *view.View) { v.Looks[1].MemberID = v.Looks[0].MemberID }

func TestWhetherTheAddressesHaveChanged(t *testing.T) {
	row := outageRows(t)
	moved := func(hosts ...string) *site { return stopped().Surveyed(storedAt("https://10.9.9.9:2380"), hosts...) }
	row("two members have moved", moved(A, B), OutageAddressesChanged)
	recordStop := func(v *view.View) {
		for _, h := range []string{A, B, C} {
			record := viewtest.TextFile(string(view.StopRecord(v.StoredClusterID())))
			viewtest.FileOn(h, v.StopRecordPath(h), record)(v)
		}
	}
	row("they were stopped for a move", stopped().Edit(recordStop), OutageStopped)
	row("two members have moved since that stop", moved(A, B).Edit(recordStop), OutageAddressesChanged)
	row("one member has moved", moved(A), OutageVotersDown)
	viewtest.Rows(t, TooManyMoved)("the inventory has no host", new(site), false)
	row("the old addresses may still have members", moved(A, B).Survey(hiddenPeer("10.9.9.9", C)), OutageVotersDown)
}

func TestHowManyHiddenPeersMayRun(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) int {
		_, mayRun := RunningHiddenPeers(v)
		return mayRun
	})
	refuses := func(from string) func(*view.CopySurvey) {
		return func(s *view.CopySurvey) {
			s.HiddenPeers = append(s.HiddenPeers, view.HiddenPeer{Host: E, ReachableFrom: from, Refused: true})
		}
	}
	row("one runs, and one is silent", stopped().Survey(hiddenPeer(D, A)).Survey(hiddenPeer(E, "")), 2)
	row("one runs, and one refuses connections", stopped().Survey(hiddenPeer(D, A)).Survey(refuses("")), 1)
	row("it refuses one host, and accepts another", stopped().Survey(refuses(A)), 1)
	row("none is seen to run", stopped().Survey(hiddenPeer(E, "")), 0)
}
