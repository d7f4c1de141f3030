package step

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/advice"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// ClientsLeftWithoutMember warns of each known client that lists no running member but those on some hosts.
func ClientsLeftWithoutMember(v view.View, stopped []string) (warnings []advice.Note) {
	for _, h := range v.Hosts {
		for _, c := range view.HostExtrasOf(&h).FoundClients {
			endpoints := plan.ClientEndpoints(h, c)
			var listed []string
			for _, m := range v.LivingVoters() {
				if plan.ListsMember(v, endpoints, h.Name, m) {
					listed = append(listed, v.HostOf(m))
				}
			}
			keepsRunning := func(name string) bool { return !slices.Contains(stopped, name) }
			if len(listed) == 0 || slices.ContainsFunc(listed, keepsRunning) {
				continue
			}
			warnings = append(warnings, advice.NoteOn(h.Name, "%s on %s lists no running member other than %s: %s",
				c.Path, h.Name, strings.Join(listed, ", "), effectOfLosingEndpoints(h, c)))
		}
	}
	return warnings
}

func effectOfLosingEndpoints(h view.HostView, c clients.Client) string {
	switch {
	case c.Kind == clients.VIPManager:
		return "vip-manager loses etcd, and may remove the VIP"
	case c.Kind != clients.Patroni:
		return "its program loses etcd"
	case c.Patroni(h.Facts).Etcd.UseProxies:
		return "Patroni discovers no other member, so it loses etcd, and demotes its primary unless failsafe mode is on"
	}
	return "a running Patroni uses the members that it has discovered, but cannot start until that member is back"
}
