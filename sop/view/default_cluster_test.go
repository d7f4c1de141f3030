package view_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestWhichDirectoryHasOnlyAnUnusedCluster(t *testing.T) {
	const parent, own = "/var/lib/etcd", "/var/lib/etcd/default"
	with := func(dir string, entries ...string) func(*fake.Sketch) {
		return func(s *fake.Sketch) { s.On("db4").Facts.Dirs[dir] = host.Dir{WAL: true, Entries: entries} }
	}
	found := func(s *fake.Sketch) *view.DefaultCluster { return &s.On("db4").DefaultCluster }
	for _, c := range []struct {
		name  string
		given func(*fake.Sketch)
		dir   string
		want  bool
	}{
		{"its own directory", with(own, "member"), own, true},
		{"on a disk of its own", with(own, "lost+found", "member"), own, true},
		{"with somebody's file", with(own, "backup.db", "member"), own, false},
		{"the directory above", with(parent, "default"), parent, true},
		{"with a second cluster", with(parent, "default", "staging"), parent, false},
		{"an unrelated directory", with("/srv", "default"), "/srv", false},
		{"a client has written", func(s *fake.Sketch) { found(s).Use = "it has keys" }, own, false},
		{"it has been set aside", func(s *fake.Sketch) { s.On("db4").Facts.Dirs[own] = host.Dir{} }, own, false},
		{"its files were not read", func(s *fake.Sketch) { found(s).Dir = "" }, own, false},
	} {
		v := fake.NewSketch(func(s *fake.Sketch) { s.PutDefaultCluster("db4", own); c.given(s) })
		assert.Equal(t, c.want, view.HoldsOnlyUnusedCluster(v, "db4", c.dir), c.name)
	}
}

func TestWhichDefaultClusterIsNotOurs(t *testing.T) {
	who := view.DefaultIdentity()
	answer := func(name, advertised string, change ...func(*view.Look)) view.Look {
		m := view.Member{ID: who.Member, Name: "default", PeerURLs: []string{"http://localhost:2380"}, ClientURLs: []string{advertised}}
		l := view.Look{Host: name, MemberID: who.Member, ClusterID: who.Cluster, Members: []view.Member{m}}
		for _, c := range change {
			c(&l)
		}
		return l
	}
	ours := *(&fake.Sketch{View: fake.NewSketch(nil)}).Answer("db1")
	alone, learner, pending := ours, ours, ours
	alone.Members, learner.Members = ours.Members[:1], nil
	pending.Members = []view.Member{ours.Members[0], {ID: 4, PeerURLs: []string{"https://db4:2380"}}}
	outside := ours
	outside.Host = "db9"
	for _, c := range []struct {
		name        string
		ours, other view.Look
		isIgnored   bool
	}{
		{"on a new host", ours, answer("db4", "db4"), true},
		{"on the host of a member that has not started", pending, answer("db4", "db4"), true},
		{"on a listed host that is being added", alone, answer("db2", "db2"), true},
		{"on a listed host that the run is not about", alone, answer("db3", "db3"), false},
		{"in place of a member", ours, answer("db2", "db2"), false},
		{"on no known host", ours, answer("", "db4"), false},
		{"only a learner of ours answers", learner, answer("db4", "db4"), false},
		{"only a host outside the inventory answers", outside, answer("db4", "db4"), false},
		{"ours is a default cluster too", answer("db1", "db1"), answer("db4", "db4"), true},
		{"it is ours under another name", answer("db1", "db1"), answer("db4", "db1"), false},
		{"both are in the inventory", answer("db1", "db1"), answer("db2", "db2"), false},
		{"it has another ID", ours, answer("db4", "db4", func(l *view.Look) { l.ClusterID++ }), false},
		{"it has grown", ours, answer("db4", "db4", func(l *view.Look) { l.Members = append(l.Members, view.Member{ID: 8}) }), false},
	} {
		v := fake.NewSketch(func(s *fake.Sketch) {
			s.Newcomers = append(s.Newcomers, s.Spec("db2"))
			s.Looks = []view.Look{c.ours, c.other}
		})
		looks := view.WithoutDefaultClusters(v)
		assert.True(t, looks[0].Answers(), c.name)
		assert.Equal(t, c.isIgnored, !looks[1].Answers(), c.name)
	}
}
