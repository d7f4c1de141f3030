package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/view"
)

// UsesCluster reports whether a client's file lists this cluster, or may do so.
func UsesCluster(v view.View, a Refresh) bool {
	s, _ := ListStatusOf(v, a)
	return s != ListAbsent && s != ListForeign
}

// InstanceMayUseCluster is false only if an instance is known to use another store or another etcd. Any
// cluster may be behind a proxy, and a Patroni that lists only removed members may have discovered the others.
func InstanceMayUseCluster(v view.View, h view.HostView, i clients.PatroniInstance) bool {
	switch {
	case i.Unreadable != nil:
		return true
	case !i.UsesEtcd():
		return false
	case len(i.Etcd.Endpoints) == 0 || i.Etcd.UseProxies || h.IsBehindProxy(i.Path):
		return true
	}
	urls := KnownURLs(v, h.Name)
	for removed := range v.Admin.Removed {
		urls = append(urls, v.ClientURL(removed))
	}
	return config.MeetsCluster(i.Etcd.Endpoints, urls) || slices.ContainsFunc(i.Etcd.Endpoints, view.IsHostLocal)
}

// ClientEndpoints returns the endpoints that a client uses at its next start.
func ClientEndpoints(h view.HostView, c clients.Client) []string {
	if o, found := c.Override(h.Facts); found {
		return o.Endpoints
	}
	if c.Kind == clients.Patroni {
		return c.Patroni(h.Facts).Etcd.Endpoints
	}
	endpoints, _ := EndpointsIn(ClientFileKinds[c.Kind], h.Facts.Files[c.Path].Content) // ListStatusOf reports the error
	return endpoints
}

// VIPManagerPaths returns the possible paths of the program. vip-manager2 is from Debian's package
// of version 2 and newer.
func VIPManagerPaths(h view.HostView) []string {
	usual := []string{config.VIPManagerBin, config.VIPManagerBin + "2"}
	// The program is run as root, so only the unit may name it, and not a process.
	if args := h.Facts.Units[VIPManagerClient(h).Unit].Args; len(args) > 0 && path.IsAbs(args[0]) && strings.HasPrefix(path.Base(args[0]), "vip-manager") {
		return append([]string{args[0]}, usual...)
	}
	return usual
}

// VIPFileChangedExternally reports whether vip-manager's file was changed while it was running: by hand,
// by a playbook, or by etcdrill on another admin host.
func VIPFileChangedExternally(h view.HostView) bool {
	u := h.Facts.Units[VIPManagerClient(h).Unit]
	return u.PID != 0 && !u.Since.IsZero() && h.Facts.Files[VIPManagerClient(h).Path].Changed.After(u.Since)
}

// OtherClusterURLs returns the client URLs of the inventory's other etcd groups.
func OtherClusterURLs(v view.View) (urls []string) {
	inv, err := SourceInventory(v.Inventory)
	if err != nil {
		return nil
	}
	for _, name := range inv.Groups() {
		if g, err := inv.Group(name); err == nil && name != v.Wanted.Name {
			for _, h := range g.Hosts {
				urls = append(urls, g.ClientURL(h))
			}
		}
	}
	return urls
}
