package observe

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/view"
)

// ReadFirewalls returns v with the packet filters of some hosts.
func (s *Observer) ReadFirewalls(ctx context.Context, v view.View, names []string) view.View {
	trial := host.Trial{
		Program: "/bin/sh",
		Args:    []string{"-c", ask.FirewallScript, ask.FirewallTrialName},
		Env:     []string{"PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin", "LC_ALL=C"},
		Seconds: 30,
	}
	hosts := slices.Clone(v.Hosts)
	s.ForEachHost(ctx, len(hosts), func(i int) {
		if h := &hosts[i]; h.Reachable() && slices.Contains(names, h.Name) {
			h.PacketFilters = ask.ParsePacketFilters(s.runTrial(ctx, v, h.Name, trial).Said)
		}
	}, func(int) {})
	v.Hosts = hosts
	return v
}
