package guard_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestNoMemberOnHost(t *testing.T) {
	// D is no member, and has the data of the member on C.
	withCopy := func() *Site {
		return Voters(4).Unlist(D).Stop(D).Edit(DirOn(D, DataDir, DataOf(IDOf(C), ClusterID)))
	}
	original := Voters(3).View().HostOrZero(C).Facts
	sameBoot := FactsOf(D, func(f *host.Facts) { f.BootID = original.BootID })
	sameName := FactsOf(D, func(f *host.Facts) { f.System.Hostname = original.System.Hostname })
	onlyAnswers := Reports(func(l *view.Look) {
		l.Problem, l.ClusterID, l.MemberID = "", ClusterID, IDOf(C)
	}, D)
	const hasMember = "runs on this host"
	row := ErrorRows(t, guard.NoMemberOnHost(D).Holds)
	row("an empty host", withCopy().Wipe(D), passes)
	row("a copy of a member that serves elsewhere", withCopy(), passes)
	row("a clone with the same host name", withCopy().Edit(sameName), passes)
	row("a container on the same kernel", withCopy().Edit(sameBoot), passes)
	row("the member's own machine at a second address", withCopy().Edit(sameName, sameBoot), hasMember)
	row("the member answers here, and SSH fails", withCopy().CutSSH(D).Edit(onlyAnswers), hasMember)
	row("the member does not answer elsewhere", withCopy().Silent(C), hasMember)
	row("the unit on its listed host is stopped", withCopy().UnitIs("inactive", C), hasMember)
	row("its listed host has no data", withCopy().Wipe(C), hasMember)
}

// packagedCluster gives C the cluster that etcd's package has started.
func packagedCluster(c view.DefaultCluster) Change {
	return Together(DirOn(C, c.Dir, DataOf(99, OtherClusterID)), OnHost(C, func(h *view.HostView) {
		h.DefaultCluster = c
	}))
}

const (
	packageDir = "/var/lib/etcd/default"
	needsRoot  = "not known without root"
)

func hiddenData(name string) Change {
	return DirOn(name, DataDir, host.Dir{Exists: true, Problem: Denied})
}

func TestDataBelongsToCluster(t *testing.T) {
	damaged := host.Dir{Exists: true, WAL: true, WALHead: []byte("not a header")}
	row := ErrorRows(t, guard.DataBelongsToCluster(C).Holds)
	row("a stopped member", Voters(3).Stop(C), passes)
	row("another cluster answers", Voters(3).InOtherCluster(C), "a member of cluster c2 answers")
	row("another cluster's data",
		Voters(3).Stop(C).Edit(DirOn(C, DataDir, DataOf(99, OtherClusterID))), "belongs to cluster c2")
	row("a WAL without a header", Voters(3).Stop(C).Edit(DirOn(C, DataDir, damaged)), "does not show which cluster")
	row("an empty host", Voters(3).Stop(C).Wipe(C), passes)
	row("the member answers, and its data is elsewhere", Voters(3).Wipe(C), passes)
	row("a silent etcd with its data elsewhere", Voters(3).Silent(C).Wipe(C), "does not answer and has no data")
	row("a silent etcd whose data only root can read", Voters(3).Silent(C).Edit(hiddenData(C)), needsRoot)
	row("the package's cluster has keys",
		Voters(3).Stop(C).Edit(packagedCluster(view.DefaultCluster{Dir: packageDir, Written: true, Use: "3 keys"})), "3 keys")
	row("the package's cluster has none",
		Voters(3).Stop(C).Edit(packagedCluster(view.DefaultCluster{Dir: packageDir})), passes)
}

func TestHasMemberData(t *testing.T) {
	lostLog := FactsOf(C, func(f *host.Facts) {
		f.Journals = map[string]string{config.UnitName: "panic: tocommit(9) is out of range [lastIndex(0)]. " +
			"Was the raft log corrupted, truncated, or lost?"}
	})
	row := ErrorRows(t, guard.HasMemberData(C).Holds)
	row("a stopped member with its data", Voters(3).Stop(C), passes)
	row("a stopped member without data", Voters(3).Stop(C).Wipe(C), "there is no member data")
	row("a running member whose data only root can read", Voters(3).Edit(hiddenData(C)), passes)
	row("a stopped member whose data only root can read", Voters(3).Stop(C).Edit(hiddenData(C)), needsRoot)
	row("an unreachable host is left to another safeguard", Voters(3).InOtherCluster(C).CutSSH(C), passes)
	row("a lost log could decide an election",
		Voters(3).Silent(C).UnitIs("failed", C).Edit(lostLog).Unconfirmed(), "lost its raft log")
	row("an intact log while there is no quorum", Voters(3).Stop(C).Unconfirmed(), passes)
	row("a lost log cannot harm a quorum", Voters(3).Silent(C).UnitIs("failed", C).Edit(lostLog), passes)
}

func TestWasAddedWithin(t *testing.T) {
	begun := func(ago time.Duration) Change {
		return OnAdminHost(func(a *view.AdminView) { a.Added = map[string]time.Time{C: Now().Add(-ago)} })
	}
	idFrom := func(token string) Change {
		return Listed(C, func(m *view.Member) { m.ID = view.ExpectedMemberID(m.PeerURLs[0], token) })
	}
	aSecondAgo := fmt.Sprint(Now().Unix() - 1)
	row := Rows(t, func(v view.View) bool { return guard.WasAddedWithin(v, C, time.Minute) })
	row("just now, from this admin host", Voters(3).Edit(begun(time.Second)), true)
	row("long ago, from this admin host", Voters(3).Edit(begun(time.Hour)), false)
	row("just now, from another admin host", Voters(3).Edit(idFrom(aSecondAgo)), true)
	row("the same, and its configuration cannot be read",
		Voters(3).Edit(idFrom(aSecondAgo), Unreadable(C, config.ConfPath)), true)
	row("a founding member, whose token is the time",
		Voters(3).Edit(idFrom(aSecondAgo)).Set("initial-cluster-token", aSecondAgo, C), false)
}

func TestIsVoter(t *testing.T) {
	notSeenYet := Reports(func(l *view.Look) { l.Members = l.Members[:2] }, B)
	const pending = "does not list the member on " + C + " as a voter yet"
	row := ErrorRows(t, guard.IsVoter(C))
	row("all voters know of the promotion", Voters(3), passes)
	row("one still lists a learner", Voters(3).Edit(seenBy(B, func(m *view.Member) { m.Learner = true })), pending)
	row("one does not list it at all", Voters(3).Edit(notSeenYet), pending)
}

func TestCaughtUp(t *testing.T) {
	row := ErrorRows(t, guard.CaughtUp(C))
	row("at the limit", Voters(3).Behind(C, plan.MaxLag), passes)
	row("beyond the limit", Voters(3).Behind(C, plan.MaxLag+1), "501 entries behind")
	row("it has answered after the leader", Voters(3).Behind(A, 10), passes)
}

func TestSnapshotFresh(t *testing.T) {
	takenWith := func(version string) Change {
		return func(v *view.View) {
			v.Admin.Snapshot = &view.Saved{ClusterID: ClusterID, Members: v.IDs(), Taken: Now(), Version: version}
		}
	}
	row := ErrorRows(t, guard.SnapshotFresh)
	row("taken with this version", Voters(3).Edit(takenWith(EtcdVersion)), passes)
	row("taken before an upgrade", Voters(3).Edit(takenWith("3.6.16")), "before the upgrade")
	row("its record has no version", Voters(3).Edit(takenWith("")), passes)
}

func TestLearnerStuck(t *testing.T) {
	waiting := func() *Site {
		received := FactsOf(D, func(f *host.Facts) {
			f.Globs[guard.SnapshotFilePattern(inventory.Host{DataDir: DataDir})] = []string{"2-9.snap"}
		})
		return Voters(4).Learner(D).Silent(D).Edit(received)
	}
	large := Reports(func(l *view.Look) { l.DBSize = 1 << 30 }, A)
	row := ErrorRows(t, guard.LearnerStuck(D))
	row("it has its snapshot, and does not serve", waiting(), passes)
	row("it is a voter", waiting().Edit(Listed(D, func(m *view.Member) { m.Learner = false })), "has no learner")
	row("it has not published its name",
		waiting().Edit(Listed(D, func(m *view.Member) { m.Name = "" })), "has no learner")
	row("the database is large", waiting().Edit(large), "may be too large")
	row("no leader reports the size", waiting().Partition(), "may be too large")
	row("it has just started", waiting().UpFor(time.Millisecond, D), "only just started")
	row("it has no process yet", waiting().UnitIs("inactive", D), "only just started")
	row("it is being stopped for the restart", waiting().UpFor(0, D).UnitIs("deactivating", D), passes)
}

func TestPeerPortReachable(t *testing.T) {
	row := ErrorRows(t, guard.PeerPortReachable(D).Holds)
	row("one voter has tried and reached it", Voters(3).Edit(dialed(A, D, "")), passes)
	row("another is blocked", Voters(3).Edit(dialed(A, D, ""), dialed(B, D, "timeout")), "cannot reach")
	row("none has tried", Voters(3), "could not be tested")
}
