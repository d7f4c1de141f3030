package ask

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A PlannedProbe is a ClientProbe with its request. It already has an outcome if the request
// is not to be made.
type PlannedProbe struct {
	view.ClientProbe
	Request probe.Request
	Member  view.Member
	Assumed bool // the client's file cannot be read, so it may use another cluster or API
}

// PlanProbes returns the probes of one client; none if it does not use this cluster.
func PlanProbes(v view.View, h view.HostView, c clients.Client, scope view.Scope) (all []PlannedProbe) {
	if c.Kind == clients.Other || !view.ProbesClient(scope, h.Name, c.Kind) {
		return nil
	}
	a, assumed := facts.ClientAccess(v, h, c)
	switch {
	case listsAnyMember(v, h.Name, a.Endpoints):
	case !h.IsBehindProxy(c.Path):
		return nil
	case scope.ProbesMember(""): // a proxy may lead to any member
		all = PlanProxyProbes(v, h, c, a)
	}
	for _, m := range v.Voters() {
		if !scope.ProbesMember(v.HostOf(m)) {
			continue
		}
		for _, url := range urlsUsedFor(v, h.Name, a, m) {
			p := planProbe(v, h, c, a, url)
			p.Member = m
			p.MemberHost = v.HostOf(m)
			p.Assumed = assumed
			if a.Unknown == nil && !v.Alive(m) {
				p.Outcome, p.Reason = probe.NotChecked, "the member does not answer"
			}
			all = append(all, p)
		}
	}
	return all
}

func listsAnyMember(v view.View, on string, endpoints []string) bool {
	return slices.ContainsFunc(v.Members, func(m view.Member) bool { return plan.ListsMember(v, endpoints, on, m) })
}

// PlanProxyProbes returns a probe for each endpoint of a client that lists no member.
func PlanProxyProbes(v view.View, h view.HostView, c clients.Client, a clients.Access) (all []PlannedProbe) {
	a.Request.ThroughProxy = true
	for _, endpoint := range a.Endpoints {
		all = append(all, planProbe(v, h, c, a, a.URL(endpoint)))
	}
	return all
}

func planProbe(v view.View, h view.HostView, c clients.Client, a clients.Access, url string) PlannedProbe {
	p := PlannedProbe{Request: a.Request, ClientProbe: view.ClientProbe{
		Host: h.Name, Kind: c.Kind, File: c.Path, API: a.Request.API, Idle: IsIdle(h, c), Discovers: a.Discovers, Endpoint: url,
	}}
	p.Request.URL = url
	switch {
	case a.Unknown != nil:
		p.Outcome, p.Reason = probe.NotChecked, a.Unknown.Error()
	case !v.Linear:
		p.Outcome, p.Reason = probe.NotChecked, "the cluster has no quorum"
	}
	return p
}

// urlsUsedFor returns the URLs at which a client on a host uses a member.
func urlsUsedFor(v view.View, on string, a clients.Access, m view.Member) (urls []string) {
	for _, e := range a.Endpoints {
		if plan.ListsMember(v, []string{e}, on, m) {
			urls = append(urls, a.URL(e))
		}
	}
	if advertised := view.ReachableClientURLs(v, m); a.Discovers && len(advertised) > 0 && !config.MeetsCluster(urls, advertised) {
		urls = append(urls, advertised[0])
	}
	return urls
}

// IsIdle reports whether a client neither runs nor starts at boot. A host's only Patroni may be
// started in a way that cannot be seen.
func IsIdle(h view.HostView, c clients.Client) bool {
	return !h.RunsClient(c) && h.Facts.Units[c.Unit].Enabled != "enabled" && (c.Unit != "" || c != h.PatroniClient())
}
