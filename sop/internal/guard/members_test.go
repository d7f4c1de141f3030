package guard_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

func TestNoMemberOnHost(t *testing.T) {
	// D is no member, and has the data of the member on C.
	withCopy := func(changes ...Change) view.View {
		hasCopy := Together(NotListed(D), Down(D), DirOn(D, DataDir, DataOf(IDOf(C), ClusterID)))
		return Voters(4, hasCopy, Together(changes...))
	}
	original := view.HostOrZero(Voters(3), C).Facts
	sameBoot := FactsOf(D, func(f *host.Facts) { f.BootID = original.BootID })
	sameName := FactsOf(D, func(f *host.Facts) { f.System.Hostname = original.System.Hostname })
	onlyAnswers := Together(Unreachable(D), Reports(func(l *view.Look) {
		l.Problem, l.ClusterID, l.MemberID = "", ClusterID, IDOf(C)
	}, D))
	const hasMember = "runs on this host"
	checkRows(t, guard.NoMemberOnHost(D).Holds, []row{
		{"an empty host", withCopy(NoData(D)), passes},
		{"a copy of a member that serves elsewhere", withCopy(), passes},
		{"a clone with the same host name", withCopy(sameName), passes},
		{"a container on the same kernel", withCopy(sameBoot), passes},
		{"the member's own machine at a second address", withCopy(sameName, sameBoot), hasMember},
		{"the member answers here, and SSH fails", withCopy(onlyAnswers), hasMember},
		{"the member does not answer elsewhere", withCopy(Silent(C)), hasMember},
		{"the unit on its listed host is stopped", withCopy(UnitIs("inactive", C)), hasMember},
		{"its listed host has no data", withCopy(NoData(C)), hasMember},
	})
}

// packagedCluster gives C the cluster that etcd's package has started.
func packagedCluster(c view.DefaultCluster) Change {
	return Together(DirOn(C, c.Dir, DataOf(99, OtherClusterID)), OnHost(C, func(h *view.HostView) {
		view.HostExtrasOf(h).DefaultCluster = c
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
	checkRows(t, guard.DataBelongsToCluster(C).Holds, []row{
		{"a stopped member", Voters(3, Down(C)), passes},
		{"another cluster answers", Voters(3, InOtherCluster(C)), "a member of cluster c2 answers"},
		{"another cluster's data", Voters(3, Down(C), DirOn(C, DataDir, DataOf(99, OtherClusterID))), "belongs to cluster c2"},
		{"a WAL without a header", Voters(3, Down(C), DirOn(C, DataDir, damaged)), "does not show which cluster"},
		{"an empty host", Voters(3, Down(C), NoData(C)), passes},
		{"the member answers, and its data is elsewhere", Voters(3, NoData(C)), passes},
		{"a silent etcd with its data elsewhere", Voters(3, Silent(C), NoData(C)), "does not answer and has no data"},
		{"a silent etcd whose data only root can read", Voters(3, Silent(C), hiddenData(C)), needsRoot},
		{"the package's cluster has keys",
			Voters(3, Down(C), packagedCluster(view.DefaultCluster{Dir: packageDir, Written: true, Use: "3 keys"})), "3 keys"},
		{"the package's cluster has none", Voters(3, Down(C), packagedCluster(view.DefaultCluster{Dir: packageDir})), passes},
	})
}

func TestHasMemberData(t *testing.T) {
	lostLog := Together(Silent(C), UnitIs("failed", C), FactsOf(C, func(f *host.Facts) {
		f.Journals = map[string]string{config.UnitName: "panic: tocommit(9) is out of range [lastIndex(0)]. " +
			"Was the raft log corrupted, truncated, or lost?"}
	}))
	checkRows(t, guard.HasMemberData(C).Holds, []row{
		{"a stopped member with its data", Voters(3, Down(C)), passes},
		{"a stopped member without data", Voters(3, Down(C), NoData(C)), "there is no member data"},
		{"a running member whose data only root can read", Voters(3, hiddenData(C)), passes},
		{"a stopped member whose data only root can read", Voters(3, Down(C), hiddenData(C)), needsRoot},
		{"an unreachable host is left to another safeguard", Voters(3, InOtherCluster(C), Unreachable(C)), passes},
		{"a lost log could decide an election", Voters(3, lostLog, Unconfirmed), "lost its raft log"},
		{"an intact log while there is no quorum", Voters(3, Down(C), Unconfirmed), passes},
		{"a lost log cannot harm a quorum", Voters(3, lostLog), passes},
	})
}

func TestWasAddedWithin(t *testing.T) {
	begun := func(ago time.Duration) Change {
		return OnAdminHost(func(a *view.AdminView) { a.Added = map[string]time.Time{C: Now().Add(-ago)} })
	}
	idFrom := func(token string) Change {
		return Listed(C, func(m *view.Member) { m.ID = view.ExpectedMemberID(m.PeerURLs[0], token) })
	}
	aSecondAgo := fmt.Sprint(Now().Unix() - 1)
	checkAnswers(t, func(v view.View) bool { return guard.WasAddedWithin(v, C, time.Minute) }, []answer[bool]{
		{"just now, from this admin host", Voters(3, begun(time.Second)), true},
		{"long ago, from this admin host", Voters(3, begun(time.Hour)), false},
		{"just now, from another admin host", Voters(3, idFrom(aSecondAgo)), true},
		{"the same, and its configuration cannot be read", Voters(3, idFrom(aSecondAgo), Unreadable(C, config.ConfPath)), true},
		{"a founding member, whose token is the time",
			Voters(3, idFrom(aSecondAgo), Setting(C, "initial-cluster-token", aSecondAgo)), false},
	})
}

func TestIsVoter(t *testing.T) {
	notSeenYet := Reports(func(l *view.Look) { l.Members = l.Members[:2] }, B)
	const pending = "does not list the member on " + C + " as a voter yet"
	checkRows(t, guard.IsVoter(C), []row{
		{"all voters know of the promotion", Voters(3), passes},
		{"one still lists a learner", Voters(3, seenBy(B, func(m *view.Member) { m.Learner = true })), pending},
		{"one does not list it at all", Voters(3, notSeenYet), pending},
	})
}

func TestCaughtUp(t *testing.T) {
	checkRows(t, guard.CaughtUp(C), []row{
		{"at the limit", Voters(3, Behind(C, plan.MaxLag)), passes},
		{"beyond the limit", Voters(3, Behind(C, plan.MaxLag+1)), "501 entries behind"},
		{"it has answered after the leader", Voters(3, Behind(A, 10)), passes},
	})
}

func TestSnapshotFresh(t *testing.T) {
	takenWith := func(version string) Change {
		return func(v *view.View) {
			v.Admin.Snapshot = &view.Saved{ClusterID: ClusterID, Members: v.IDs(), Taken: Now(), Version: version}
		}
	}
	checkRows(t, guard.SnapshotFresh, []row{
		{"taken with this version", Voters(3, takenWith(EtcdVersion)), passes},
		{"taken before an upgrade", Voters(3, takenWith("3.6.16")), "before the upgrade"},
		{"its record has no version", Voters(3, takenWith("")), passes},
	})
}

func TestLearnerStuck(t *testing.T) {
	waiting := func(changes ...Change) view.View {
		received := FactsOf(D, func(f *host.Facts) {
			f.Globs[guard.SnapshotFilePattern(inventory.Host{DataDir: DataDir})] = []string{"2-9.snap"}
		})
		return Voters(4, Learner(D), Silent(D), received, Together(changes...))
	}
	large := Reports(func(l *view.Look) { l.DBSize = 1 << 30 }, A)
	checkRows(t, guard.LearnerStuck(D), []row{
		{"it has its snapshot, and does not serve", waiting(), passes},
		{"it is a voter", waiting(Listed(D, func(m *view.Member) { m.Learner = false })), "has no learner"},
		{"it has not published its name", waiting(Listed(D, func(m *view.Member) { m.Name = "" })), "has no learner"},
		{"the database is large", waiting(large), "may be too large"},
		{"no leader reports the size", waiting(Leaderless()), "may be too large"},
		{"it has just started", waiting(UpFor(time.Millisecond, D)), "only just started"},
		{"it has no process yet", waiting(UnitIs("inactive", D)), "only just started"},
		{"it is being stopped for the restart", waiting(UpFor(0, D), UnitIs("deactivating", D)), passes},
	})
}

func TestPeerPortReachable(t *testing.T) {
	checkRows(t, guard.PeerPortReachable(D).Holds, []row{
		{"one voter has tried and reached it", Voters(3, dialed(A, D, "")), passes},
		{"another is blocked", Voters(3, dialed(A, D, ""), dialed(B, D, "timeout")), "cannot reach"},
		{"none has tried", Voters(3), "could not be tested"},
	})
}
