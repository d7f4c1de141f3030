package fake

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A Sketch is a View that a table test changes by hand. It begins as a healthy cluster of the voters db1, db2 and
// db3, which db1 leads. The blank host db4 is a subject. A member's ID is the number of its host.
type Sketch struct{ view.View }

// The cluster ID, the revision and the data directory of a Sketch.
const (
	SketchCluster  = 0x1f
	SketchRevision = 50
	SketchData     = "/data/etcd"
)

// NewSketch returns the healthy cluster, after a change that may be nil.
func NewSketch(change func(*Sketch)) view.View {
	s := &Sketch{}
	s.Taken, s.Linear = time.Unix(1e9, 0), true
	s.Wanted = inventory.Group{Name: "etcd", Cluster: "etcd", ClientPort: 2379, PeerPort: 2380, DataDir: SketchData}
	s.View.Survey, s.View.Installations = &view.CopySurvey{}, map[string]*member.Installation{}
	for _, name := range []string{"db1", "db2", "db3", "db4"} {
		spec := inventory.Host{Name: name, ClientPort: 2379, PeerPort: 2380, DataDir: SketchData}
		in := member.Declared(&s.Wanted, spec)
		in.NextDataDir, in.Next.Values = SketchData, settings.Values{}
		s.View.Installations[name] = &in
		facts := host.Facts{Units: map[string]host.Unit{}, Files: map[string]host.File{}, Dirs: map[string]host.Dir{SketchData: {}}}
		s.Hosts = append(s.Hosts, view.HostView{Name: name, Taken: s.Taken, Facts: facts})
		s.Looks = append(s.Looks, view.Look{Host: name, Endpoint: in.ClientURL, Problem: "connection refused"})
		s.Wanted.Hosts = append(s.Wanted.Hosts, spec)
	}
	s.Wanted.Hosts, s.Newcomers = s.Wanted.Hosts[:3:3], s.Wanted.Hosts[3:]
	for _, name := range []string{"db1", "db2", "db3"} {
		s.Join(name)
	}
	if change != nil {
		change(s)
	}
	return s.View
}

func sketchID(name string) uint64 { return uint64(name[2] - '0') }

// On returns a host's observation, to change it.
func (s *Sketch) On(name string) *view.HostView { return &s.Hosts[sketchID(name)-1] }

// Answer returns the report of the etcd on a host, to change it.
func (s *Sketch) Answer(name string) *view.Look { return &s.Looks[sketchID(name)-1] }

// Installation returns how etcd is installed on a host, to change it.
func (s *Sketch) Installation(name string) *member.Installation {
	return view.InstallationOn(s.View, name)
}

// Survey returns the evidence about the copies, to change it.
func (s *Sketch) Survey() *view.CopySurvey { return s.View.Survey }

// Join gives a host a running voter.
func (s *Sketch) Join(name string) {
	s.Members = append(s.Members, view.Member{
		ID: sketchID(name), Name: name, PeerURLs: []string{s.PeerURL(name)}, ClientURLs: []string{s.ClientURL(name)},
	})
	*s.Answer(name) = view.Look{
		Host: name, Endpoint: s.ClientURL(name),
		ClusterID: SketchCluster, MemberID: sketchID(name), Leader: 1, Revision: SketchRevision,
	}
	s.SetUnit(name, "active")
	s.SetData(name, SketchData, view.Identity{Member: sketchID(name), Cluster: SketchCluster})
	s.shareMemberList()
}

// Unlist removes members from the member list, and leaves their hosts as they are.
func (s *Sketch) Unlist(names ...string) {
	s.Members = slices.DeleteFunc(s.Members, func(m view.Member) bool { return slices.Contains(names, s.HostOf(m)) })
	s.shareMemberList()
}

// ChangeMember changes the entry of a host in the member list.
func (s *Sketch) ChangeMember(name string, change func(*view.Member)) {
	m := &s.Members[slices.IndexFunc(s.Members, func(m view.Member) bool { return m.ID == sketchID(name) })]
	change(m)
	s.Answer(name).Learner = m.Learner
	s.shareMemberList()
}

func (s *Sketch) shareMemberList() {
	for i, l := range s.Looks {
		if l.Answers() {
			s.Looks[i].Members = slices.Clone(s.Members)
		}
	}
}

// Silence makes etcd on some hosts stop answering the admin host. If none answers, there is no member list.
func (s *Sketch) Silence(names ...string) {
	for _, name := range names {
		*s.Answer(name) = view.Look{Host: name, Endpoint: s.ClientURL(name), Problem: "connection refused"}
	}
	if !slices.ContainsFunc(s.Looks, view.Look.Answers) {
		s.Members, s.Linear = nil, false
	}
}

// Stop stops etcd on some hosts.
func (s *Sketch) Stop(names ...string) {
	s.Silence(names...)
	for _, name := range names {
		s.SetUnit(name, "inactive")
	}
}

// SetUnit gives etcd's unit on a host a state, which it has had for an hour.
func (s *Sketch) SetUnit(name, active string) {
	s.On(name).Facts.Units[s.View.UnitName(name)] = host.Unit{Active: active, Since: s.Taken.Add(-time.Hour)}
}

// SetData puts a member's data into a directory.
func (s *Sketch) SetData(name, dir string, of view.Identity) {
	s.On(name).Facts.Dirs[dir] = host.Dir{Exists: true, WAL: true, WALHead: WALHead(of.Member, of.Cluster), Entries: []string{"member"}}
}

// Wipe empties the data directory of a host.
func (s *Sketch) Wipe(name string) { s.On(name).Facts.Dirs[SketchData] = host.Dir{Exists: true} }

// PutDefaultCluster gives a host a stopped default cluster, to which no client has written.
func (s *Sketch) PutDefaultCluster(name, dir string) *view.DefaultCluster {
	s.SetData(name, dir, view.DefaultIdentity())
	found := &s.On(name).DefaultCluster
	*found = view.DefaultCluster{Dir: dir, Stopped: true}
	return found
}

// Diverge gives the copy on a host writes of its own. It must be the last change.
func (s *Sketch) Diverge(name string) {
	all := view.HostCopies(s.View)
	for i := range all {
		all[i].Leader = "db1"
		if all[i].Host == name {
			all[i].Leader = "itself"
		}
	}
	s.Survey().OnHosts = all
}

// Corrupt gives the members on some hosts hashes that no other member has.
func (s *Sketch) Corrupt(names ...string) {
	for i, l := range s.Looks {
		s.Looks[i].Hashed, s.Looks[i].HashTo = true, SketchRevision
		if slices.Contains(names, l.Host) {
			s.Looks[i].Hash = uint32(l.MemberID)
		}
	}
}
