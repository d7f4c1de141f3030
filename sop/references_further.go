package sop

import (
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/clients"
)

// etcdrill reloads or restarts one Patroni unit and one vip-manager unit on each host. The files
// of further instances, and those in etcd_client_files, are only edited.

// furtherRefreshment returns the updates of those files, and warnings about the clients that
// the user has to attend to.
func furtherRefreshment(v View, c change) (r refreshment) {
	for _, h := range v.Hosts {
		for _, client := range h.clients {
			a := c.of(h.Name, client)
			further := client != h.patroni() && client != h.vipManager()
			if !further && client.PID == 0 && h.Facts.Files[client.Path].Exists {
				continue
			}
			if further && r.take(v, a) {
				r.add(a.File, []string{h.Name}, refreshStep(a))
			}
			switch s, _ := v.standingOf(a); {
			case s == absent && h.runs(client):
				r.warn(a.File, h.Name, fmt.Sprintf("%s runs on %s, but %s does not exist there; if it uses this cluster, name its file in etcd_client_files", client.Kind, h.Name, client.Path))
			case s == absent:
				r.warn(a.File, h.Name, fmt.Sprintf("%s in etcd_client_files does not exist on %s", client.Path, h.Name))
			case s == editable && client.Kind != clients.Patroni && isFresh(a)(v) != nil:
				r.warn(a.File, h.Name, fmt.Sprintf("%s on %s is updated, but the program that reads it is not restarted; restart it afterwards", client.Path, h.Name))
			}
		}
	}
	r.warn(PatroniConf, "", formerHostsUnreachable(v)...)
	return r
}

// usesCluster reports whether a client's file lists this cluster, or may do so.
func usesCluster(v View, a Refresh) bool {
	s, _ := v.standingOf(a)
	return s != absent && s != foreign
}

// listsWithoutMember reports the clients whose lists have no current member. Such a client may
// use another cluster, so it is a warning only if it lists a removed member or shares a host
// with a member.
func listsWithoutMember(v View) (all []finding) {
	if !v.Linear {
		return nil
	}
	var removed []string
	for name := range v.Admin.Removed {
		removed = append(removed, v.ClientURL(name))
	}
	elsewhere := sync.OnceValue(func() []string { return otherClusterURLs(v) })
	for _, h := range v.Hosts {
		for _, c := range h.clients {
			endpoints := h.endpointsOf(c)
			if len(endpoints) == 0 || slices.ContainsFunc(v.Members, func(m Member) bool { return v.listNames(endpoints, h.Name, m) }) ||
				slices.Contains(v.Admin.Debts, h.Name) || config.MeetsCluster(endpoints, elsewhere()) {
				continue
			}
			f := finding{host: h.Name, message: fmt.Sprintf("%s on %s lists no current member", c.Path, h.Name)}
			if c.Kind != clients.Other { // in a file of unknown format, a password can look like an endpoint
				f.message += ", only " + strings.Join(endpoints, ", ")
			}
			switch s, _ := v.standingOf(change{}.of(h.Name, c)); {
			case s == editable:
				f.remedy = v.reloading()
			case s == foreign && !config.MeetsCluster(endpoints, removed) && !(v.isMemberHost(h.Name) && (c.Unit != "" || c == h.patroni())):
				f.severity = SeverityInfo
				fallthrough
			default:
				f.manual = "If this client uses this cluster and no proxy, put one of " + strings.Join(v.VoterURLs(), ",") + " in its list, and run reloadConfig."
			}
			all = append(all, f)
		}
	}
	return all
}

// otherClusterURLs returns the client URLs of the inventory's other etcd groups.
func otherClusterURLs(v View) (urls []string) {
	inv, err := v.Inventory.source()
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
