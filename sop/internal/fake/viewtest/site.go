package viewtest

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The hosts. New has members on A, B and C, with the IDs 1, 2 and 3.
const (
	A = "10.0.0.1"
	B = "10.0.0.2"
	C = "10.0.0.3"
	D = "10.0.0.4"
	E = "10.0.0.5"
)

// The cluster of New, and another one.
const (
	ClusterID      = 0xc1
	OtherClusterID = 0xc2
	DataDir        = "/data/etcd"
	SnapshotPath   = "/backup/etcd.db"
	RestoreToken   = "restore-1"
	RestoreStamp   = "20260102T030000Z"
	// Revision is also the raft index of each member.
	Revision = 100
)

// Now returns the time of every observation.
func Now() time.Time { return time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC) }

// A Site describes the hosts and the admin host. Its methods change it, and return it. A method that
// takes hosts applies to all of them if it is given none.
type Site struct {
	nodes     []*Node
	edits     []Change
	leader    uint64 // if set, it leads however few members answer
	hasNoLead bool
}

// New returns three healthy voters, whose cluster the admin host has recorded.
func New() *Site { return new(Site).Add(A, B, C) }

// Add adds healthy voters.
func (s *Site) Add(hosts ...string) *Site {
	for _, name := range hosts {
		s.nodes = append(s.nodes, newNode(name, uint64(len(s.nodes)+1)))
	}
	return s
}

// With changes hosts in a way that has no method.
func (s *Site) With(change func(*Node), hosts ...string) *Site {
	for _, n := range s.nodes {
		if len(hosts) == 0 || slices.Contains(hosts, n.Name) {
			change(n)
		}
	}
	return s
}

// Edit changes the finished View, after all events. Nothing follows from such a change.
func (s *Site) Edit(changes ...Change) *Site {
	s.edits = append(s.edits, changes...)
	return s
}

// Leaderless takes the quorum from the members, however many of them answer.
func (s *Site) Leaderless() *Site {
	s.hasNoLead = true
	return s
}

// Unrecorded is an admin host that has never seen the cluster.
func (s *Site) Unrecorded() *Site { return s.Recorded(0) }

// Recorded sets the cluster ID in the admin host's record.
func (s *Site) Recorded(cluster uint64) *Site {
	return s.Edit(func(v *view.View) { v.Admin.ClusterID = cluster })
}

// Snapshot gives the admin host a snapshot of the cluster, with some changes.
func (s *Site) Snapshot(revision int64, changes ...func(*view.Saved)) *Site {
	saved := view.Saved{Path: SnapshotPath, Taken: Now().Add(-time.Hour), ClusterID: ClusterID}
	saved.Revision, saved.Index = revision, uint64(revision)
	for _, change := range changes {
		change(&saved)
	}
	return s.Edit(func(v *view.View) { v.Admin.Snapshot = &saved })
}

// Survey changes what status has found out about the copies of the data.
func (s *Site) Survey(change func(*view.CopySurvey)) *Site {
	return s.Edit(func(v *view.View) {
		v.Survey = cmp.Or(v.Survey, &view.CopySurvey{})
		change(v.Survey)
	})
}

// Slow marks members as slow.
func (s *Site) Slow(hosts ...string) *Site {
	return s.Edit(func(v *view.View) { v.SlowHosts = hosts })
}

// View returns the observation. The member list, the quorum and the leader follow from who answers.
func (s *Site) View() view.View {
	v := view.View{Taken: Now(), Wanted: defaultGroup(), Inventory: view.InventoryFile{Path: "/site/pigsty.yml"}}
	v.Admin.ClusterID = ClusterID
	v.Survey = &view.CopySurvey{}
	v.Installations = map[string]*member.Installation{view.AnyHost: &newNode(view.AnyHost, 0).Installation}
	for _, n := range s.nodes {
		n.addTo(&v)
	}
	s.addMemberList(&v)
	for _, n := range s.nodes {
		n.addPatronisTo(&v)
	}
	parsed, _ := inventory.Parse(v.Inventory.Path, []byte("etcd: {hosts: {}}")) // it is valid
	v.Inventory.LoadedInventory = &view.ParsedInventory{Inventory: parsed, Group: new(v.Wanted)}
	for _, edit := range s.edits {
		edit(&v)
	}
	return v
}

func defaultGroup() inventory.Group {
	return inventory.Group{Name: "etcd", Cluster: "etcd", ClientPort: 2379, PeerPort: 2380, DataDir: DataDir}
}

func (s *Site) addMemberList(v *view.View) {
	var entries []view.Member
	var living []uint64
	for _, n := range s.nodes {
		if n.IsListed {
			entries = append(entries, n.Entry)
		}
		if n.answersAsMember() && !n.Entry.Learner {
			living = append(living, n.Entry.ID)
		}
	}
	if !slices.ContainsFunc(s.nodes, s.reportsCluster) {
		return
	}
	v.Members = entries
	leader := s.leader
	if leader == 0 && len(living) >= view.Quorum(len(v.Voters())) {
		leader = living[0]
	}
	v.Linear = !s.hasNoLead && leader != 0
	for i, n := range s.nodes {
		if !s.reportsCluster(n) {
			continue
		}
		v.Looks[i].Members = slices.Clone(entries)
		if v.Linear && !n.IsPartitioned {
			v.Looks[i].Leader = leader
		}
	}
}

// reportsCluster includes a member that has yet to learn of its removal from the leader.
func (s *Site) reportsCluster(n *Node) bool {
	return n.answersAsMember() || (s.leader != 0 && n.Look.Answers())
}

// Surveyed records what was read from the files of members that do not answer: an intact copy at
// Revision, with a change.
func (s *Site) Surveyed(change func(*copies.Copy), hosts ...string) *Site {
	return s.With(func(n *Node) {
		who, _ := view.Identify(n.Dir.WALHead) // a database without a WAL has no identity
		n.copy = &copies.Copy{
			Kind: copies.Directory, Host: n.Name, Path: view.BackendPath(DataDir), Cluster: who.Cluster, Member: who.Member,
			Last: Revision, Commit: Revision, Revision: Revision, Inspected: true,
		}
		change(n.copy)
	}, hosts...)
}
