package guard_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A client may write to the cluster between the first proof and the stop.
func TestDefaultClusterIsProvenUnusedAfterItsStop(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		v := g.LookAtHosts()
		found := &v.Hosts[0].DefaultCluster
		beforeStop, afterStop := guard.DefaultClusterUnused(fake.Hosts[0], false), guard.DefaultClusterUnused(fake.Hosts[0], true)
		require.Error(t, beforeStop.Holds(v), "its files were not read")

		found.Dir = config.DefaultDataDir
		require.NoError(t, beforeStop.Holds(v))
		require.ErrorContains(t, afterStop.Holds(v), "have not been read since it stopped")

		found.Stopped = true
		require.NoError(t, afterStop.Holds(v))

		found.Use = "clients have written to it"
		require.ErrorContains(t, afterStop.Holds(v), found.Use)
		require.False(t, view.HoldsOnlyUnusedCluster(v, fake.Hosts[0], found.Dir))
	})
}

func TestWhenAUsedDefaultClusterBlocksANewMember(t *testing.T) {
	const elsewhere, used = "/var/lib/etcd/default", "it has keys"
	for _, c := range []struct {
		name, dir, use string
		runs, blocks   bool
	}{
		{name: "it runs in the unit", dir: elsewhere, use: used, runs: true, blocks: true},
		{name: "its data is in the new member's directory", dir: fake.SketchData + "/default", use: used, blocks: true},
		{name: "it is stopped, with its data elsewhere", dir: elsewhere, use: used},
		{name: "no client has written", dir: elsewhere, runs: true},
	} {
		v := fake.NewSketch(func(s *fake.Sketch) {
			found := s.PutDefaultCluster("db4", c.dir)
			found.Use, found.Stopped = c.use, !c.runs
		})
		err := guard.HostIsBlank("db4").Holds(v)
		require.Equal(t, c.blocks, err != nil, "%s: %v", c.name, err)
	}
	moved := fake.NewSketch(func(s *fake.Sketch) {
		s.PutDefaultCluster("db4", fake.SketchData).Use = used
		s.Wipe("db4")
	})
	require.NoError(t, guard.CheckNoUsedCluster(moved, "db4"), "the user has moved it away")
}

func TestWhichHostRunsEtcdOnlyOnLocalhost(t *testing.T) {
	found := func(s *fake.Sketch, name string) *view.Discovery { return s.View.DiscoveryOn(name) }
	for _, c := range []struct {
		name  string
		given func(*fake.Sketch)
		want  string
	}{
		{"all hosts run the package's etcd", func(*fake.Sketch) {}, "db1"},
		{"the first is stopped", func(s *fake.Sketch) { s.Stop("db1") }, "db2"},
		{"the first listens for others", func(s *fake.Sketch) { found(s, "db1").Next.Values["listen-client-urls"] = "http://db1:2379" }, "db2"},
		{"one is configured as a member", func(s *fake.Sketch) { found(s, "db3").Origin = member.FromHost }, ""},
		{"one was never inspected", func(s *fake.Sketch) { s.On("db3").FoundInstallation = nil }, ""},
	} {
		name, _ := guard.OnlyOnLocalhost(fake.NewSketch(func(s *fake.Sketch) {
			for _, h := range s.Wanted.Hosts {
				reading := member.Reading{Installation: *s.Installation(h.Name)}
				s.On(h.Name).FoundInstallation = &view.Discovery{Reading: reading}
			}
			c.given(s)
		}))
		require.Equal(t, c.want, name, c.name)
	}
}
