package procedure_test

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

// The new member has another data directory, so nothing is set aside.
func TestLateWriteToADefaultClusterStopsTheRun(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		add := membership.AddMember{Host: fake.Hosts[1]}
		_, v, err := g.Operator().Runner.Explain(g.T.Context(), add)
		require.NoError(g.T, err)
		h := &v.Hosts[slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == add.Host })]
		found := &h.DefaultCluster
		found.Dir = "/var/lib/etcd/default"
		h.Facts.Dirs[found.Dir] = host.Dir{Exists: true, WAL: true, Entries: []string{"member"}}
		h.Facts.Units[config.UnitName] = host.Unit{Active: "active", PID: 7, Enabled: "disabled"}
		pl, err := add.Plan(v)
		require.NoError(g.T, err)
		disable := pl.Steps()[1]
		require.Equal(g.T, plan.StepDisableUnit, disable.ID)

		h.Facts.Units[config.UnitName] = host.Unit{Active: "inactive", Enabled: "disabled"}
		found.Use, found.Written, found.Stopped = "clients have written to it", true, true
		require.Error(g.T, disable.Until(v))
		require.ErrorContains(g.T, disable.Needs[0].Holds(v), found.Use)
		require.ErrorContains(g.T, guard.DataBelongsToCluster(add.Host).Holds(v), found.Use)
	})
}

func TestWhichStepsClearAHostOfADefaultCluster(t *testing.T) {
	const elsewhere = "/var/lib/etcd/default"
	running, enabled := host.Unit{Active: "active"}, host.Unit{Enabled: "enabled"}
	stop := []plan.StepID{plan.StepStop, plan.StepDisableUnit}
	for _, c := range []struct {
		name, dir string
		unit      host.Unit
		given     func(*fake.Sketch)
		want      []plan.StepID
	}{
		{name: "it is in the data directory", dir: fake.SketchData, want: append(stop, plan.StepSetAsideData)},
		{name: "it runs elsewhere", dir: elsewhere, unit: running, want: stop},
		{name: "it would start at the next boot", dir: elsewhere, unit: enabled, want: stop},
		{name: "it is stopped and disabled", dir: elsewhere},
		{name: "the unit is enabled for the new member", dir: elsewhere, unit: enabled, given: func(s *fake.Sketch) {
			s.Members = append(s.Members, view.Member{ID: 4, Learner: true, PeerURLs: []string{s.PeerURL("db4")}})
		}},
		{name: "a client has written", dir: elsewhere, unit: running, given: func(s *fake.Sketch) {
			s.On("db4").DefaultCluster.Use = "it has keys"
		}},
		{name: "the data directory has other data", dir: elsewhere, unit: running, given: func(s *fake.Sketch) {
			s.SetData("db4", fake.SketchData, view.Identity{Member: 4, Cluster: 7})
		}},
	} {
		v := fake.NewSketch(func(s *fake.Sketch) {
			s.PutDefaultCluster("db4", c.dir)
			s.On("db4").Facts.Units[config.UnitName] = c.unit
			if c.given != nil {
				c.given(s)
			}
		})
		var got []plan.StepID
		for _, s := range procedure.VacateHost(v, "db4") {
			got = append(got, s.ID)
		}
		require.Equal(t, c.want, got, c.name)
	}
}

// Otherwise "snapshot -from" saves the data of another host.
func TestAnEntryWithSharedIDsBelongsToTheHostThatListsIt(t *testing.T) {
	t.Parallel()
	who := view.DefaultIdentity()
	var v view.View
	for _, name := range []string{"db1", "db2", "db3"} {
		m := view.Member{ID: who.Member, PeerURLs: []string{"http://localhost:2380"}}
		m.ClientURLs = []string{"http://" + name + ":2379"}
		v.Looks = append(v.Looks, view.Look{Host: name, MemberID: m.ID, ClusterID: who.Cluster, Members: []view.Member{m}})
	}
	for _, l := range v.Looks {
		require.Equal(t, l.Host, v.HostOf(l.Members[0]))
	}
}
