package observe

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// silentRouteLife is how long an endpoint that gave no answer is not tried again. Each try may cost a timeout.
const silentRouteLife = time.Minute

// traceRoutes finds out where the clients that list no member connect to. It does so on the hosts that were
// searched for clients; the others keep their routes.
func (s *Observer) traceRoutes(ctx context.Context, v *view.View, scope view.Scope, last view.View) {
	if !v.Linear {
		return
	}
	otherClusters := sync.OnceValue(func() []string { return plan.OtherClusterURLs(*v) })
	var hosts []*view.HostView
	var byHost [][]plannedProbe
	for i, h := range v.Hosts {
		wasSearched := h.Reachable() && !h.Taken.Before(v.Taken) && needsClientSearch(scope, last.HostOrZero(h.Name))
		if wasSearched {
			hosts = append(hosts, &v.Hosts[i])
			byHost = append(byHost, planRoutes(*v, h, otherClusters))
		}
	}
	s.runProbes(ctx, *v, slices.DeleteFunc(slices.Clone(byHost), func(p []plannedProbe) bool { return len(p) == 0 }))
	for i, h := range hosts {
		var routes []view.Route
		for _, p := range byHost[i] {
			routes = append(routes, updatedRoute(*v, knownRoute(*h, p), p))
		}
		h.Routes = routes
	}
	if scope.SamplesProxies {
		s.sampleProxies(ctx, v)
	}
}

// planRoutes leaves out a client that is not in use, because its file may be a sample with a stranger's address.
func planRoutes(v view.View, h view.HostView, otherClusters func() []string) (all []plannedProbe) {
	for _, c := range h.FoundClients {
		if c.Kind == clients.Other || isIdle(h, c) {
			continue
		}
		a, _ := ClientAccess(v, h, c)
		if listsAnyMember(v, h.Name, a.Endpoints) {
			continue
		}
		if config.MeetsCluster(a.Endpoints, slices.Concat(plan.KnownURLs(v, h.Name), otherClusters())) {
			continue
		}
		for _, p := range planProxyProbes(v, h, c, a) {
			if known := knownRoute(h, p); isStillSilent(v, known) {
				p.ClientProbe = known.ClientProbe
			}
			all = append(all, p)
		}
	}
	return all
}

// knownRoute returns the zero Route for an endpoint that has not been probed.
func knownRoute(h view.HostView, p plannedProbe) view.Route {
	for _, r := range h.RoutesOf(p.File) {
		if r.Endpoint == p.Endpoint {
			return r
		}
	}
	return view.Route{}
}

func isStillSilent(v view.View, r view.Route) bool {
	return r.Outcome == probe.Unreachable && v.Taken.Sub(r.ProbedAt) < silentRouteLife
}

func updatedRoute(v view.View, known view.Route, p plannedProbe) view.Route {
	if isStillSilent(v, known) {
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
	var series [][]plannedProbe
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
			a, _ := ClientAccess(*v, h, c)
			a.Endpoints = []string{r.Endpoint}
			sampled = append(sampled, &routes[n])
			series = append(series, slices.Repeat(planProxyProbes(*v, h, c, a), samplesPerMember*len(v.Members)))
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
