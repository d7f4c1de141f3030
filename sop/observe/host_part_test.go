package observe_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An action that affects more than a single file, directory or unit requires a full
// observation.
func TestGlimpseOf(t *testing.T) {
	l := config.Layout{Unit: config.UnitName}
	file := func(p string, unit bool) *view.HostPart { return &view.HostPart{Files: []string{p}, Unit: unit} }
	for _, tt := range []struct {
		act  plan.Act
		want *view.HostPart
	}{
		{plan.Install{File: view.Conf}, file(config.ConfPath, false)},
		{plan.Install{File: view.UnitFile, At: l.UnitPath()}, file(l.UnitPath(), true)},
		{plan.Install{File: view.JoinDropIn, At: l.JoinDropInPath()}, file(l.JoinDropInPath(), true)},
		{plan.Install{File: view.ServerKey}, &view.HostPart{Sums: []string{view.ServerKey.Path()}}},
		{plan.Install{File: view.EnvFile}, file(config.EnvPath, false)},
		{plan.Refresh{File: view.EnvFile}, file(config.EnvPath, false)},
		{plan.Refresh{File: view.Conf, At: "/etc/default/etcd"}, file("/etc/default/etcd", false)},
		{plan.Install{File: view.Targets}, nil},
		{plan.Refresh{File: view.PatroniConf}, nil},
		{plan.On{Act: host.RemoveFile{Path: l.JoinDropInPath()}}, file(l.JoinDropInPath(), true)},
		{plan.On{Act: host.MakeDir{Path: "/data/etcd"}}, &view.HostPart{Dirs: []string{"/data/etcd"}}},
		{plan.On{Act: host.Systemctl{Verb: host.DaemonReload}}, &view.HostPart{Unit: true}},
		{plan.On{Act: host.Systemctl{Verb: host.Enable, Unit: l.Unit}}, &view.HostPart{Unit: true}},
		{plan.On{Act: host.Systemctl{Verb: host.Enable, Unit: config.VIPManagerUnit}}, nil},
		{plan.On{Act: host.Systemctl{Verb: host.Start, Unit: l.Unit}}, nil},
		{plan.On{Act: host.SetAside{Path: "/data/etcd"}}, nil},
		{plan.AddLearner{}, nil},
		{plan.Promote{}, nil},
	} {
		require.Equal(t, tt.want, observe.PartOfAction(tt.act, l), "%v", tt.act)
	}
}
