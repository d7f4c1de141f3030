package health

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/view"
)

// StrayHosts are the hosts outside the inventory that the member list or a member's
// configuration names.
func StrayHosts(v view.View) (names []string) {
	add := func(url string) {
		h := v.HostOfStoredURL(url)
		_, wanted := v.Wanted.Host(h)
		_, removed := v.Admin.Removed[h]
		isElsewhere := !wanted && !removed && !view.IsHostLocal(url)
		if isElsewhere && !slices.Contains(names, h) {
			names = append(names, h)
		}
	}
	for _, m := range v.Members {
		for _, u := range m.PeerURLs {
			add(u)
		}
	}
	for _, u := range view.StoredPeerURLs(v) {
		add(u)
	}
	for _, h := range v.Hosts {
		conf, _ := view.InstallationOn(v, h.Name).Configured()
		for _, p := range conf.Initial {
			add(p.URL)
		}
	}
	return names
}

// HostsToAdd are the StrayHosts that may have a member. That excludes an address that a member has left.
func HostsToAdd(v view.View) []string {
	former := census.FormerAddresses(v)
	return slices.DeleteFunc(StrayHosts(v), func(h string) bool {
		isListed := slices.ContainsFunc(v.Members, func(m view.Member) bool { return v.HostOf(m) == h })
		isKnownNonMember := v.Linear && !isListed
		return slices.Contains(former, h) || isKnownNonMember
	})
}

// HiddenPeersHint says how to bring the running members that are out of reach under control.
func HiddenPeersHint(v view.View) string {
	running := slices.DeleteFunc(StrayHosts(v), func(h string) bool { return !isKnownToRun(v, h) })
	if len(running) > 0 {
		return "add " + strings.Join(running, ", ") + " to the inventory"
	}
	return "repair the network between the admin host and those hosts"
}

// isKnownToRun reports whether the etcd on a host answers the admin host, or accepts a connection from another host.
func isKnownToRun(v view.View, name string) bool {
	acceptsPeers := func(p view.HiddenPeer) bool { return p.Host == name && p.ReachableFrom != "" }
	return view.ReportOn(v, name).Answers() || slices.ContainsFunc(hiddenPeers(v), acceptsPeers)
}

func hiddenPeers(v view.View) []view.HiddenPeer {
	if survey := v.Survey; survey != nil {
		return survey.HiddenPeers
	}
	return nil
}
