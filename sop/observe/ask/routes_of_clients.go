package ask

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// silentRouteLife is how long an endpoint that gave no answer is not tried again. Each try may cost a timeout.
const silentRouteLife = time.Minute

// PlanRoutes leaves out a client that is not in use, because its file may be a sample with a stranger's address.
func PlanRoutes(v view.View, h view.HostView, otherClusters func() []string) (all []PlannedProbe) {
	for _, c := range h.FoundClients {
		if c.Kind == clients.Other || IsIdle(h, c) {
			continue
		}
		a, _ := facts.ClientAccess(v, h, c)
		if listsAnyMember(v, h.Name, a.Endpoints) {
			continue
		}
		if config.MeetsCluster(a.Endpoints, slices.Concat(plan.KnownURLs(v, h.Name), otherClusters())) {
			continue
		}
		for _, p := range PlanProxyProbes(v, h, c, a) {
			if known := KnownRoute(h, p); IsStillSilent(v, known) {
				p.ClientProbe = known.ClientProbe
			}
			all = append(all, p)
		}
	}
	return all
}

// KnownRoute returns the zero Route for an endpoint that has not been probed.
func KnownRoute(h view.HostView, p PlannedProbe) view.Route {
	for _, r := range h.RoutesOf(p.File) {
		if r.Endpoint == p.Endpoint {
			return r
		}
	}
	return view.Route{}
}

// IsStillSilent reports whether a route has timed out so recently that it is not tried again.
func IsStillSilent(v view.View, r view.Route) bool {
	return r.Outcome == probe.Unreachable && v.Taken.Sub(r.ProbedAt) < silentRouteLife
}
