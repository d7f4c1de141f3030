package remedy

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/view"
)

func rebuild(v view.View) []advice.Command { return RebuildCluster(v).Commands() }

// onlyA is a cluster in which only the stopped member on A has its data.
func onlyA() *site { return stopped().Wipe(B, C).Surveyed(asIs, A) }

func withoutWAL(c *copies.Copy) { c.Kind = copies.Database }

func TestWhichDataSurvivesTheLossOfAMajority(t *testing.T) {
	row := outlineRows(t, rebuild)
	const fromSurvivors, fromBackup = "snapshot survivors; restore survivors", "restore etcd.db"
	const fromDatabase = "snapshot from A:/data/etcd/member/snap/db; restore copy-A"
	const fromAside = "snapshot from A:/aside/db; restore copy-A"
	const older, newer = viewtest.Revision - 1, viewtest.Revision + 1
	row("two hosts are lost", healthy().Lose(B, C), "stopMember A; snapshot survivors; forgetHost B,C; restore survivors")
	row("one stopped member has its data", onlyA(), fromSurvivors)
	row("the snapshot is older than that", onlyA().Snapshot(older), fromSurvivors)
	row("the snapshot is newer", onlyA().Snapshot(newer), fromBackup)
	row("a newer snapshot is of another cluster", onlyA().Snapshot(newer, ofOtherCluster), fromSurvivors)
	row("only root can read the survivor", wiped().NeedRoot(A).Snapshot(newer), fromSurvivors)
	row("only its database is left", onlyA().Surveyed(withoutWAL, A), fromDatabase)
	row("its data is only in memory", healthy().Stop(B, C).Wipe(), "snapshot from A; restore copy-A")
	row("only data that was set aside is left", wiped().Survey(setAsideOn(A, viewtest.ClusterID, newer)), fromAside)
	row("a member has data besides that", onlyA().Survey(setAsideOn(A, viewtest.ClusterID, newer)), fromSurvivors)
	row("a member may have data besides that",
		wiped().NeedRoot(B).Survey(setAsideOn(A, viewtest.ClusterID, newer)), fromSurvivors)
	row("its database is damaged", onlyA().Surveyed(damaged, A).Snapshot(older), fromBackup)
	row("it has the data of another cluster", onlyA().Foreign(A).Surveyed(asIs, A).Snapshot(older), fromBackup)
	row("nothing is left", wiped(), "createCluster")
	row("nothing is left, and a host is lost", wiped().Lose(C), "forgetHost C; createCluster")

	rescued := func(s *view.Saved) { s.Survivor = true }
	written := func(ago time.Duration) func(*node) { return func(n *node) { n.Dir.Changed = viewtest.Now().Add(-ago) } }
	idle := func() *site { return onlyA().With(written(2*time.Hour), A) }
	row("the survivors were saved already", idle().Snapshot(older, rescued), fromBackup)
	row("one of them has run since", onlyA().With(written(time.Minute), A).Snapshot(older, rescued), fromSurvivors)
	row("that snapshot is an ordinary backup", idle().Snapshot(older), fromSurvivors)
	row("those were the survivors of another cluster", idle().Snapshot(older, rescued, ofOtherCluster), fromSurvivors)
	row("no survivor is left, and a database has more",
		idle().Surveyed(withoutWAL, A).Snapshot(older, rescued), fromDatabase)
}

func TestWhichHostsARescueGivesUp(t *testing.T) {
	row := waiverRows(t, safeguard.Survivors, rebuild)
	row("two are wiped", onlyA(), "B,C")
	row("one has only a database", stopped().Wipe(C).Surveyed(asIs, A).Surveyed(withoutWAL, B), "B,C")
	row("SSH fails on the host whose member answers", healthy().Lose(B, C).CutSSH(A), "B,C")
	row("a member that answers has no keys",
		healthy().Stop(B, C).Wipe(C).With(func(n *node) { n.Look.Revision = 1 }, A), "C")

	row = waiverRows(t, safeguard.DataQuorum, rebuild)
	row("one host has a log", onlyA(), "")
	row("two have, but one of those has a damaged database",
		stopped().Wipe(C).Surveyed(asIs, A).Surveyed(damaged, B), "all")
}

func TestWhenTheNextBestCopyIsNamed(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return strings.Contains(RebuildCluster(v).Message, "next best") })
	verified := func(c *copies.Copy) { c.Kind, c.Verified = copies.Database, true }
	row("the database was not verified", onlyA().Surveyed(withoutWAL, A).Snapshot(9), true)
	row("it was", onlyA().Surveyed(verified, A).Snapshot(9), false)
	row("there is no snapshot", onlyA().Surveyed(withoutWAL, A), false)
}

func TestWhenAnEmptyClusterIsOffered(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string {
		choices := WithEmptyRebuild(v, RebuildCluster(v)).Choices()
		if len(choices) == 0 {
			return "no"
		}
		commands := choices[1].Commands
		return map[bool]string{true: "with -auth", false: "yes"}[commands[len(commands)-1].Has(advice.FlagAuth)]
	})
	onlyPatroni := func(v *view.View) { v.Admin.OnlyPatroniEvidence = "the snapshot" }
	withAuth := func(s *view.Saved) { s.Auth = true }
	asksForPassword := func(v *view.View) { v.ObservedAuth = view.AuthStatus{Known: true, Enabled: true} }
	row("it has only Patroni's keys", wiped().Snapshot(9).Edit(onlyPatroni), "yes")
	row("it may have other keys", wiped().Snapshot(9), "no")
	row("there is nothing to restore", wiped().Edit(onlyPatroni), "no")
	row("there is no snapshot", onlyA().Edit(onlyPatroni), "yes")
	row("the snapshot has authentication", wiped().Snapshot(9, withAuth).Edit(onlyPatroni), "yes") // the rebuild decides that
	row("the survivor has authentication", healthy().Lose(B, C).Edit(onlyPatroni).Edit(asksForPassword), "yes")
}

func TestWhichBackupsAreOfThisCluster(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return len(ownBackups(v)) > 0 })
	seenByLastRun := func(cluster uint64) func(*view.View) {
		return func(v *view.View) { v.Admin.LastSeenCopy.Cluster = cluster }
	}
	unknown := func() *site { return wiped().Unrecorded() }
	row("a snapshot of the recorded cluster", wiped().Snapshot(9), true)
	row("a snapshot of another cluster", wiped().Snapshot(9, ofOtherCluster), false)
	row("a snapshot of a cluster whose data a host has", stopped().Foreign(C).Snapshot(9, ofOtherCluster), false)
	row("without a record, the data on the hosts decides",
		stopped().Unrecorded().Snapshot(9).Edit(seenByLastRun(viewtest.OtherClusterID)), true)
	row("without data, the last run decides", unknown().Snapshot(9).Edit(seenByLastRun(viewtest.ClusterID)), true)
	row("a snapshot, and nothing says which cluster this is", unknown().Snapshot(9), false)
	row("data that was set aside, and nothing says that", unknown().Survey(setAsideOn(A, viewtest.OtherClusterID, 9)), true)
	row("data of another cluster that was set aside", wiped().Survey(setAsideOn(A, viewtest.OtherClusterID, 9)), false)
	row("data that was set aside without its WAL", wiped().Survey(setAsideOn(A, 0, 9)), true)
}

func TestWhenRenamedDataIsOffered(t *testing.T) {
	row := outlineRows(t, func(v view.View) []advice.Command {
		f := WithRenamedData(v, advice.Finding{})
		if len(f.Choices()) == 0 {
			return nil
		}
		return f.Choices()[0].Commands
	})
	renamed := func(n *node) { n.Dir.Entries = append(n.Dir.Entries, "member.bak") }
	row("a member has only that", wiped().With(renamed, A), "mv; status")
	row("it is being restarted", wiped().With(renamed, A).UnitIs("activating", A), "stopMember A; mv; status")
	row("it has its data too", stopped().With(renamed, A), "")
	row("it has no data at all", wiped(), "")
}
