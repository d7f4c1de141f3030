package describe

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/capture"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/etcdclient"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

const A, B, C = viewtest.A, viewtest.B, viewtest.C

func TestWhetherThereIsAnythingToCapture(t *testing.T) {
	row := viewtest.Rows(t, reachesAnything)
	row("only the hosts answer", viewtest.New().Stop(), true)
	row("only the members answer", viewtest.New().CutSSH(), true)
	row("they ask for a password", viewtest.New().CutSSH().Deny(), true)
	row("nothing answers", viewtest.New().Lose(), false)
}

func TestHowFarAMemberIsBehind(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) int64 {
		c, _ := view.CopyOn(v, C)
		return lagOf(v, c, lastIndexOf(v.OwnClusterID(), view.HostCopies(v)))
	})
	aheadBy := func(entries uint64) *viewtest.Site {
		return viewtest.New().With(func(n *viewtest.Node) { n.Look.Index += entries }, A)
	}
	stoppedAt := func(index uint64) func(*copies.Copy) { return func(c *copies.Copy) { c.Last = index } }
	row("it lacks the entries that are on their way", aheadBy(100), 0)
	row("it lacks more", aheadBy(101), 101)
	row("there is no quorum", aheadBy(1).Leaderless(), 1)
	row("it is stopped", viewtest.New().Stop(C).Surveyed(stoppedAt(99), C), 1)
	row("its log was not read", aheadBy(1).Stop(C), 0)
	row("another cluster has more entries", aheadBy(500).Foreign(A), 0)
	row("it has more entries, of another cluster", viewtest.New().Stop(C).Foreign(C).Surveyed(stoppedAt(500), C), 0)
	row("no cluster is known", viewtest.New().Stop().Unrecorded().Surveyed(stoppedAt(9)).Surveyed(stoppedAt(7), C), 2)
}

func TestWhichClusterIsRecorded(t *testing.T) {
	row := viewtest.Rows(t, recordedCluster)
	row("none", viewtest.New().Unrecorded(), "")
	row("the one that answers", viewtest.New(), "this")
	row("no member answers", viewtest.New().Stop(), "this")
	row("another", viewtest.New().Recorded(viewtest.OtherClusterID), "other")
}

func TestWhichRunsACaptureKeeps(t *testing.T) {
	began := func(command string, kind plan.ActKind) []journal.Record {
		return []journal.Record{{Procedure: command, State: journal.Recorded, StepID: "step", ActKind: kind, ActHost: A}}
	}
	finished := func(records []journal.Record) []journal.Record {
		return append(records, journal.Record{State: journal.Finished})
	}
	require.Equal(t, []capture.Run{
		{Procedure: "addMember " + A, Added: []string{A}},
		{Procedure: "restore", Interrupted: "step"},
		{Procedure: "removeMember " + A, Removed: []string{A}},
	}, notableRuns(journal.History{
		began("addMember "+A, plan.ActAddLearner),
		began("restart", ""),
		began("restore /home/dba/backup.db", ""),
		finished(began("addMember "+A, "")),
		finished(began("restart", "")),
		finished(began("removeMember "+A, plan.ActRemoveMember)),
	}))
}

func TestEachHostGetsAnAddressOfItsOwn(t *testing.T) {
	urls := func(peer, client string) *capture.Installation {
		return &capture.Installation{PeerURL: viewtest.PeerURL(peer), ClientURL: viewtest.ClientURL(client)}
	}
	c := capturer{Capture: &capture.Capture{Hosts: []capture.Host{
		{Name: A, Address: A, Installation: urls(A, "localhost")},
		{Name: "alias", Address: A, Installation: urls("alias", A)},
		{Name: "silent"},
		{Name: "named", Address: B},
	}}}
	c.assignAddresses()
	require.Equal(t, []capture.Host{
		{Name: A, Address: A, Installation: urls(A, A)},
		{Name: "alias", Address: "198.18.0.10", Installation: urls("alias", "198.18.0.10")},
		{Name: "silent", Address: "198.18.0.11"},
		{Name: "named", Address: B},
	}, c.Hosts)
	require.Len(t, c.Unknown, 2)
}

func TestWhetherASilentHostIsOnlyHidden(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) bool { return peersReach(v, view.MemberStateOn(v, C), v.PeerURL(C)) })
	port := view.WithoutScheme(viewtest.PeerURL(C))
	stillConnected := func(dials map[string]string) *viewtest.Site {
		return viewtest.New().Lose(C).With(func(n *viewtest.Node) {
			health := &etcdclient.Health{}
			for _, m := range viewtest.New().View().Members {
				health.Peers = append(health.Peers, m.ID)
			}
			n.Look.ReportedHealth = health
			n.Facts.Dials = dials
		}, A, B)
	}
	row("its peers connect to it", stillConnected(map[string]string{port: ""}), true)
	row("it has just died", stillConnected(map[string]string{port: "timed out"}), false)
	row("no connection was tried", stillConnected(nil), true)
	row("it has been off for long", viewtest.New().Lose(C), false)
}
