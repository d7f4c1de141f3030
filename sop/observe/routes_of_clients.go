package observe

import (
	"context"
	"slices"
	"sync"

	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/observe/ask"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// traceRoutes finds out where the clients that list no member connect to. It does so on the hosts that were
// searched for clients; the others keep their routes.
func (s *Observer) traceRoutes(ctx context.Context, v *view.View, scope view.Scope, last view.View) {
	if !v.Linear {
		return
	}
	otherClusters := sync.OnceValue(func() []string { return plan.OtherClusterURLs(*v) })
	var hosts []*view.HostView
	var byHost [][]ask.PlannedProbe
	for i, h := range v.Hosts {
		wasSearched := h.Reachable() && !h.Taken.Before(v.Taken) && ask.NeedsClientSearch(scope, last.HostOrZero(h.Name))
		if wasSearched {
			hosts = append(hosts, &v.Hosts[i])
			byHost = append(byHost, ask.PlanRoutes(*v, h, otherClusters))
		}
	}
	s.runProbes(ctx, *v, slices.DeleteFunc(slices.Clone(byHost), func(p []ask.PlannedProbe) bool { return len(p) == 0 }))
	for i, h := range hosts {
		var routes []view.Route
		for _, p := range byHost[i] {
			routes = append(routes, updatedRoute(*v, ask.KnownRoute(*h, p), p))
		}
		h.Routes = routes
	}
	if scope.SamplesProxies {
		s.sampleProxies(ctx, v)
	}
}

func updatedRoute(v view.View, known view.Route, p ask.PlannedProbe) view.Route {
	if ask.IsStillSilent(v, known) {
		return known
	}
	r := view.Route{ClientProbe: p.ClientProbe, ProbedAt: v.Taken, LeadsHere: known.LeadsHere, Members: known.Members}
	if p.Origin.Cluster != 0 {
		r.LeadsHere = p.Origin.Cluster == v.ClusterID()
	}
	return r
}

// samplesPerMember is enough for a proxy that takes its members in turn, while other clients connect too.
const samplesPerMember = 3

// sampleProxies opens a series of connections through each proxy, and notes which members answer.
func (s *Observer) sampleProxies(ctx context.Context, v *view.View) {
	var sampled []*view.Route
	var series [][]ask.PlannedProbe
	for i, h := range v.Hosts {
		routes := slices.Clone(h.Routes)
		v.Hosts[i].Routes = routes
		for n, r := range routes {
			routes[n].Members = nil
			isSameProxy := func(other *view.Route) bool { return other.Address() == r.Address() }
			if !r.LeadsHere || !h.Reachable() || slices.ContainsFunc(sampled, isSameProxy) {
				continue
			}
			c := plan.ClientReading(h, r.File)
			a, _ := facts.ClientAccess(*v, h, c)
			a.Endpoints = []string{r.Endpoint}
			sampled = append(sampled, &routes[n])
			series = append(series, slices.Repeat(ask.PlanProxyProbes(*v, h, c, a), samplesPerMember*len(v.Members)))
		}
	}
	s.runProbes(ctx, *v, series)
	for i, r := range sampled {
		for _, p := range series[i] {
			if p.Origin.Cluster == v.ClusterID() && !slices.Contains(r.Members, p.Origin.Member) {
				r.Members = append(r.Members, p.Origin.Member)
			}
		}
	}
}
