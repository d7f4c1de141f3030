package view_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/view"
)

// In each row, the member on db4 has been removed, and its etcd still answers.
func TestWhoseEtcdRunsOnAHostWithoutAMember(t *testing.T) {
	type change = func(*fake.Sketch)
	unit := func(state string) change {
		return func(s *fake.Sketch) { s.Silence("db4"); s.SetUnit("db4", state) }
	}
	follows := func(leader uint64) change { return func(s *fake.Sketch) { s.Answer("db4").Leader = leader } }
	removedAgo := func(ago time.Duration) change {
		return func(s *fake.Sketch) { s.Admin.Removed = map[string]time.Time{"db4": s.Taken.Add(-ago)} }
	}
	interrupted := func(s *fake.Sketch) { s.Admin.UnfinishedRun.Removed = []string{"db4"} }
	unchecked := func(s *fake.Sketch) { s.Survey().Writes = map[string]view.WritesCheck{"db4": {Unchecked: "too large"}} }
	process := func(unit, dir string) change {
		return func(s *fake.Sketch) {
			s.On("db4").Facts.Processes = map[string][]host.Process{member.Program: {{PID: 7, Unit: unit, Open: []string{view.BackendPath(dir)}}}}
		}
	}
	addedAgain := func(id uint64, name string) change {
		return func(s *fake.Sketch) {
			s.Members = append(s.Members, view.Member{ID: id, Name: name, PeerURLs: []string{s.PeerURL("db4")}, Learner: true})
		}
	}
	wiped := func(s *fake.Sketch) { s.Wipe("db4") }
	allSilent := func(s *fake.Sketch) { s.Silence("db1", "db2", "db3", "db4") }
	for _, c := range []struct {
		name      string
		given     []change
		isUnknown bool
	}{
		{"it still follows our leader", nil, false},
		{"it has no leader, and lists our members", []change{follows(0)}, false},
		{"it has no leader, and lists others", []change{follows(0), func(s *fake.Sketch) { s.Answer("db4").Members = []view.Member{{ID: 8}} }}, true},
		{"it leads a cluster with our ID", []change{follows(4)}, true},
		{"it is a clone of our leader", []change{func(s *fake.Sketch) { s.Answer("db4").MemberID = 1 }}, true},
		{"it is of another cluster", []change{func(s *fake.Sketch) { s.Answer("db4").ClusterID = 7 }}, true},
		{"it has exited", []change{unit("inactive")}, false},
		{"it runs and does not answer", []change{unit("active")}, true},
		{"it is reloading", []change{unit("reloading")}, true},
		{"an interrupted run has removed that process", []change{unit("active"), interrupted, removedAgo(time.Minute)}, false},
		{"it was started after that removal", []change{unit("active"), interrupted, removedAgo(2 * time.Hour)}, true},
		{"that run has finished", []change{unit("active"), removedAgo(time.Minute)}, true},
		{"it exits at each start", []change{unit("activating")}, false},
		{"and has no data", []change{unit("activating"), wiped}, false},
		{"and its data was not compared", []change{unit("activating"), unchecked}, true},
		{"and its removal is being resumed", []change{unit("activating"), unchecked, interrupted}, false},
		{"it waits for another cluster's quorum", []change{unit("activating"), func(s *fake.Sketch) {
			s.SetData("db4", fake.SketchData, view.Identity{Member: 4, Cluster: 7})
		}}, true},
		{"it is an unused default cluster", []change{unit("active"), func(s *fake.Sketch) { s.PutDefaultCluster("db4", fake.SketchData) }}, false},
		{"it was started from a shell", []change{unit("inactive"), process("", fake.SketchData)}, true},
		{"another service runs it", []change{unit("inactive"), process("staging.service", fake.SketchData)}, true},
		{"that etcd has other data", []change{unit("inactive"), process("", "/srv/other")}, false},
		{"it is the unit's starting process", []change{unit("inactive"), process("", fake.SketchData), func(s *fake.Sketch) {
			s.On("db4").Facts.Units["etcd.service"] = host.Unit{Active: "activating", PID: 7}
		}}, false},
		{"its unit has just stopped it", []change{unit("inactive"), process("etcd.service", fake.SketchData)}, false},
		{"somebody has added a member for its host", []change{unit("active"), addedAgain(9, "")}, true},
		{"it is that new member", []change{unit("active"), addedAgain(4, "")}, false},
		{"that member has no data yet", []change{unit("active"), addedAgain(9, ""), wiped}, false},
		{"that member has run there", []change{unit("active"), addedAgain(9, "db4")}, false},
		{"there is no member list", []change{allSilent}, true},
		{"and the inventory has the host", []change{allSilent, func(s *fake.Sketch) { s.Wanted.Hosts = s.Newcomers }}, false},
	} {
		v := fake.NewSketch(func(s *fake.Sketch) {
			s.Join("db4")
			s.Unlist("db4")
			for _, change := range c.given {
				change(s)
			}
		})
		assert.Equal(t, c.isUnknown, view.RunsUnknownEtcd(v, "db4"), c.name)
	}
}
