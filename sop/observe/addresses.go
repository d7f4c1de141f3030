package observe

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// memberAddresses resolves the host names in the member list, each once in a run.
func (s *Observer) memberAddresses(ctx context.Context, v view.View) map[string][]string {
	var urls []string
	for _, m := range v.Members {
		urls = append(urls, m.PeerURLs...)
	}
	return s.resolveNames(ctx, v, urls)
}

// resolveNames returns the addresses that are known already, and those of the host names in some URLs.
func (s *Observer) resolveNames(ctx context.Context, v view.View, urls []string) map[string][]string {
	var names []string
	for _, u := range urls {
		if _, inGroup := v.Wanted.Host(view.HostOfURL(u)); !inGroup {
			names = append(names, view.HostOfURL(u))
		}
	}
	return s.resolveHosts(ctx, v, names)
}

// resolveHosts is resolveNames for hosts. It skips those that are addresses.
func (s *Observer) resolveHosts(ctx context.Context, v view.View, names []string) map[string][]string {
	all := v.ResolvedAddresses
	for _, name := range names {
		if name == "" || !view.IsHostName(name) || len(all[name]) > 0 {
			continue
		}
		found, asked := all[name]
		for _, h := range v.Hosts {
			if len(found) == 0 {
				found = HostsFileAddresses(h.Facts.Files[view.HostsFile].Content, name)
			}
		}
		if len(found) == 0 && !asked && s.Resolve != nil {
			asking, stop := context.WithTimeout(ctx, s.Deadlines[plan.Looking])
			found, _ = s.Resolve(asking, name) // there are other ways to match a member
			stop()
		}
		all = view.MergeFacts(all, map[string][]string{name: found})
	}
	return all
}

// HostsFileAddresses returns the addresses other than loopback that a hosts file gives a name.
func HostsFileAddresses(content []byte, name string) []string {
	return slices.DeleteFunc(view.AddressesInHostsFile(content, name), view.IsLoopback)
}

// listenAddress picks the address that etcd listens on for a host name: the host's own address that
// the name resolves to on the admin host. The host itself often resolves its name to
// 127.0.1.1. If the name resolves to none of the host's addresses, as with NAT, listenAddress
// returns the host's only address. If the host has several, it returns "", which means all of
// them.
func (s *Observer) listenAddress(ctx context.Context, name string, own []string) string {
	if s.Resolve != nil {
		if found, err := s.Resolve(ctx, name); err == nil {
			slices.Sort(found)
			for _, a := range found {
				if slices.Contains(own, a) {
					return a
				}
			}
		}
	}
	if len(own) == 1 {
		return own[0]
	}
	return ""
}
