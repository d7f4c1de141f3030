package remedy

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func restoreBackup(v view.View) []advice.Command { return Restore(v, viewtest.SnapshotPath) }

func TestTheOrderInWhichMembersAreStopped(t *testing.T) {
	row := outlineRows(t, stopAll)
	row("none runs", stopped(), "")
	row("one has no data", healthy().Stop(B, C).Wipe(C).UnitIs("activating", C), "stopMember C,A")
	row("one has its data only in memory",
		healthy().Foreign(C).Wipe(A), "stopMember C; snapshot from A; stopMember A; stopMember B")

	waives := waiverRows(t, safeguard.OwnData, stopAll)
	waives("one has the data of another cluster", healthy().Foreign(C), "C")
	waives = waiverRows(t, safeguard.RememberedCluster, stopAll)
	waives("the cluster is the recorded one", healthy(), "")
	waives("it is another", replaced(), "all")
}

func TestWhetherARestoreForgetsTheLostHosts(t *testing.T) {
	row := outlineRows(t, restoreBackup)
	const keeps, forgets = "restore etcd.db", "forgetHost B,C; restore etcd.db"
	// The member on A serves alone, and the other hosts of the inventory are lost.
	alone := func() *site { return healthy().Lose(B, C).Unlist(B, C) }
	sawMore := func(s *view.CopySurvey) {
		s.Serving = copies.Copy{Kind: copies.Running, Cluster: viewtest.ClusterID, Current: true, Revision: viewtest.Revision}
		s.LastSeen = copies.Copy{Kind: copies.Seen, Cluster: viewtest.ClusterID, Revision: 2 * viewtest.Revision}
	}
	row("the quorum is lost", healthy().Lose(B, C), forgets)
	row("the cluster serves on a minority of the hosts", alone(), keeps)
	row("that cluster has lost writes", alone().Survey(sawMore), forgets)
	row("it has lost writes, and a majority of the hosts is left", healthy().Lose(C).Survey(sawMore), keeps)
}

func TestWhichHostsARestoreCannotStop(t *testing.T) {
	row := waiverRows(t, safeguard.Unfenced, restoreBackup)
	naming := func(hosts ...string) func(*view.Saved) {
		return func(s *view.Saved) {
			for _, h := range hosts {
				s.PeerURLs = append(s.PeerURLs, viewtest.PeerURL(h))
			}
		}
	}
	otherFile := func(s *view.Saved) { s.Path = "/backup/other.db" }
	listsOnC := func(name, on string) func(*node) {
		return func(n *node) {
			n.Look.Members = []view.Member{{ID: 9, Name: name, PeerURLs: []string{viewtest.PeerURL(on)}}}
		}
	}
	split := func(name, on string) *site { return healthy().Foreign(C).With(listsOnC(name, on), C) }
	row("two hosts are lost", healthy().Lose(B, C), "B,C")
	row("a configuration names another host", namingD(wiped()), "D")
	row("the snapshot names another host", onlyA().Snapshot(9, naming(A, D)), "D")
	row("both name it", namingD(wiped()).Snapshot(9, naming(A, D)), "D")
	row("only another snapshot names it", onlyA().Snapshot(9, naming(A, D), otherFile), "")
	row("a second cluster lists a member there that never started", split("", D), "D")
	row("a configuration names that host too", namingD(split("", D)), "D")
	row("that member is on a host of the inventory", split("", B), "")
	row("that member has started, so that cluster is somebody else's", split("etcd-4", D), "")
}

func TestTheWaiversOfAnEmptyCluster(t *testing.T) {
	row := waiverRows(t, safeguard.MovedAway, rebuild)
	row("the data is gone, and the units are enabled", wiped().With(withoutInitialCluster), "all")
	row("the units are disabled, as after a move", wiped().Disable(), "")
	row("no cluster is recorded", wiped().With(withoutInitialCluster).Unrecorded(), "")
	row("a host has damaged data", onlyA().Surveyed(damaged, A), "")

	row = waiverRows(t, safeguard.AbsentPeers, rebuild)
	row("data is left, and every host answers", onlyA().Surveyed(damaged, A), "")
	row("data is left, and a host is lost", onlyA().Surveyed(damaged, A).Lose(C), "all")
	row("data is left, and it names another host", namingD(onlyA().Surveyed(damaged, A)), "all")
	row("no data is left, and a host is lost", wiped().Lose(C), "")
}

func withoutInitialCluster(n *node) { delete(n.Installation.Next.Values, "initial-cluster") }

func TestHowACopyIsRestored(t *testing.T) {
	from := func(kind copies.Kind) func(view.View) []advice.Command {
		return func(v view.View) []advice.Command {
			return RestoreFrom(v, copies.Copy{Kind: kind, Host: A, Path: "/db"}, "test")
		}
	}
	const fromHost, fromFile = "snapshot from A; restore copy-A", "snapshot from A:/db; restore copy-A"
	outlineRows(t, from(copies.Running))("a voter serves a snapshot", healthy(), fromHost)
	outlineRows(t, from(copies.Running))("a learner does not", healthy().Learner(A), "stopMember A; "+fromHost)
	outlineRows(t, from(copies.Directory))("a stopped member", stopped(), fromHost)
	outlineRows(t, from(copies.Directory))("a member that hangs", healthy().Hang(A), "stopMember A; "+fromHost)
	outlineRows(t, from(copies.Database))("a database", stopped(), fromFile)
	outlineRows(t, from(copies.SetAside))("data that was set aside beside a running member", healthy(), fromFile)
	outlineRows(t, from(copies.Snapshot))("a snapshot", healthy(), "restore db")

	row := waiverRows(t, safeguard.LivingQuorum, from(copies.Snapshot))
	row("no member runs", stopped(), "")
	row("a quorum answers, and has no leader", healthy().Leaderless(), "all")
	row("a second cluster has a leader",
		healthy().Stop(A, B).Foreign(C).With(func(n *node) { n.Look.Leader = n.Look.MemberID }, C), "all")
}

func TestWhichCommandResumesARecovery(t *testing.T) {
	row := outlineRows(t, func(v view.View) []advice.Command {
		return []advice.Command{Resume(v, advice.TargetCreateCluster)}
	})
	row("there was no restore", healthy(), "createCluster")
	row("the cluster of an interrupted restore serves",
		healthy().Restoring().Found(viewtest.RestoreToken), "restore etcd.db")
	row("it does not serve yet", stopped().Disable().Restoring(), "createCluster")
}
