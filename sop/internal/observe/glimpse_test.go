package observe_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/observe"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// A Glimpse is a partial observation. It refreshes what an action affected and keeps the
// host's other facts. After a reboot the old facts are invalid, so the host is observed in
// full.
func TestGlimpse(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		t := g.T
		g.UpWith()
		site, h := g.Operator().Site, fake.Hosts[0]
		look := func(scope view.Scope) view.HostView {
			t.Helper()
			scope.Host, scope.Still = h, true
			v, err := site.Observe(t.Context(), scope)
			require.NoError(t, err)
			seen, there := v.Host(h)
			require.True(t, there)
			require.True(t, seen.Reachable(), seen.Problem)
			return seen
		}
		glimpse := view.Scope{Glimpse: observe.ActionGlimpse(plan.Install{Host: h, File: view.CACert}, config.Layout{})}
		first := look(glimpse)
		require.True(t, first.Glimpsed.IsZero(), "what was never seen is looked at whole")

		time.Sleep(time.Second)
		m := g.World.Machine(h)
		change := func(p string) {
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			m.Files[p].Content = []byte("another")
		}
		change(config.CAPath)
		change(config.ConfPath)
		second := look(glimpse)
		require.Equal(t, "another", string(second.Facts.Files[config.CAPath].Content))
		require.Equal(t, first.Facts.Files[config.ConfPath], second.Facts.Files[config.ConfPath], "it was not asked for")
		require.Equal(t, first.Facts.Sums, second.Facts.Sums)
		require.Equal(t, first.Facts.Units, second.Facts.Units)
		require.Equal(t, first.Taken, second.Taken, "it was not seen whole")
		require.True(t, view.LastObserved(second).After(view.LastObserved(first)))

		g.World.Mu.Lock()
		m.Boot++
		g.World.Mu.Unlock()
		third := look(glimpse)
		require.Equal(t, "another", string(third.Facts.Files[config.ConfPath].Content))
		require.True(t, third.Taken.After(first.Taken))
		require.True(t, third.Glimpsed.IsZero())
	})
}

// An action that affects more than a single file, directory or unit requires a full
// observation.
func TestGlimpseOf(t *testing.T) {
	l := config.Layout{Unit: config.UnitName}
	file := func(p string, unit bool) *view.Glimpse { return &view.Glimpse{Files: []string{p}, Unit: unit} }
	for _, tt := range []struct {
		act  plan.Act
		want *view.Glimpse
	}{
		{plan.Install{File: view.Conf}, file(config.ConfPath, false)},
		{plan.Install{File: view.UnitFile, At: l.UnitPath()}, file(l.UnitPath(), true)},
		{plan.Install{File: view.JoinDropIn, At: l.JoinDropInPath()}, file(l.JoinDropInPath(), true)},
		{plan.Install{File: view.ServerKey}, &view.Glimpse{Sums: []string{view.ServerKey.Path()}}},
		{plan.Install{File: view.EnvFile}, file(config.EnvPath, false)},
		{plan.Refresh{File: view.EnvFile}, file(config.EnvPath, false)},
		{plan.Refresh{File: view.Conf, At: "/etc/default/etcd"}, file("/etc/default/etcd", false)},
		{plan.Install{File: view.Targets}, nil},
		{plan.Refresh{File: view.PatroniConf}, nil},
		{plan.On{Act: host.RemoveFile{Path: l.JoinDropInPath()}}, file(l.JoinDropInPath(), true)},
		{plan.On{Act: host.MakeDir{Path: "/data/etcd"}}, &view.Glimpse{Dirs: []string{"/data/etcd"}}},
		{plan.On{Act: host.Systemctl{Verb: host.DaemonReload}}, &view.Glimpse{Unit: true}},
		{plan.On{Act: host.Systemctl{Verb: host.Enable, Unit: l.Unit}}, &view.Glimpse{Unit: true}},
		{plan.On{Act: host.Systemctl{Verb: host.Enable, Unit: config.VIPManagerUnit}}, nil},
		{plan.On{Act: host.Systemctl{Verb: host.Start, Unit: l.Unit}}, nil},
		{plan.On{Act: host.SetAside{Path: "/data/etcd"}}, nil},
		{plan.AddLearner{}, nil},
		{plan.Promote{}, nil},
	} {
		require.Equal(t, tt.want, observe.ActionGlimpse(tt.act, l), "%v", tt.act)
	}
}

// An observation with Fill queries a host again only if the scope requests more facts, if the
// host did not respond, or if it could not connect to another host.
func TestFill(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		t := g.T
		g.UpWith()
		site := g.Operator().Site
		g.World.Machine(fake.Hosts[1]).Reach = false
		g.World.Machine(fake.Hosts[2]).Unresponsive = map[string]bool{fake.Hosts[0] + ":2380": true}
		whole := view.Scope{AllHosts: true, Reach: true}
		taken := func(scope view.Scope) map[string]time.Time {
			t.Helper()
			time.Sleep(time.Second)
			v, err := site.Observe(t.Context(), scope)
			require.NoError(t, err)
			all := map[string]time.Time{}
			for _, h := range v.Hosts {
				require.Equal(t, g.World.Machine(h.Name).Reach, h.Reachable(), h.Problem)
				all[h.Name] = h.Taken
			}
			return all
		}
		taken(whole) // the first observation determines what to query
		first := taken(whole)
		g.World.Machine(fake.Hosts[1]).Reach = true
		fill := whole
		fill.Fill = true
		second := taken(fill)
		require.Equal(t, first[fake.Hosts[0]], second[fake.Hosts[0]])
		require.True(t, second[fake.Hosts[1]].After(first[fake.Hosts[1]]), "it had not answered")
		require.True(t, second[fake.Hosts[2]].After(first[fake.Hosts[2]]), "it had not got through to another")
		fill.Logs = true
		third := taken(fill)
		require.True(t, third[fake.Hosts[0]].After(second[fake.Hosts[0]]), "its log was not asked for before")
	})
}
