package observe

import (
	"context"
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// BlockedRoutes returns the routes that a firewall seems to block. A port without a listener refuses a
// connection, and a filtered one is silent or has no route. It tries only those that v leaves in doubt.
func (s *Observer) BlockedRoutes(ctx context.Context, v view.View, routes []guard.Route) []guard.Route {
	routes = slices.DeleteFunc(slices.Clone(routes), func(r guard.Route) bool { return seemsOpen(v, r) })
	listening := s.listeningURLs(ctx, v, routes) // first, because etcd may begin to listen at any moment
	return slices.DeleteFunc(s.tryRoutes(ctx, v, routes), func(r guard.Route) bool {
		if view.HostFailedWith(r.Problem, view.FailedRefused) {
			return !slices.Contains(listening, r.URL)
		}
		isSilent := view.HostFailedWith(r.Problem, view.FailedNoAnswer)
		return !isSilent || view.HostFailedWith(r.Problem, view.FailedNameLookup)
	})
}

// seemsOpen reports whether v has the answer that an open port would give.
func seemsOpen(v view.View, r guard.Route) bool {
	problem, wasTried := v.HostOrZero(r.From).Facts.Dials[r.Address()]
	if r.From == "" {
		problem, wasTried = v.LookAt(r.To).Problem, true
	}
	if view.HostFailedWith(problem, view.FailedRefused) {
		return !shouldListen(v, r.To)
	}
	return wasTried && problem == ""
}

// shouldListen reports whether etcd has run on a host for a while. One that has just started, or is in a crash
// loop, accepts one connection and refuses another without any firewall.
func shouldListen(v view.View, name string) bool {
	uptime, _ := plan.EtcdUptime(v, name)
	return uptime >= 5*time.Second
}

// listeningURLs returns the URLs of some routes that accept a connection from their own host.
func (s *Observer) listeningURLs(ctx context.Context, v view.View, routes []guard.Route) (urls []string) {
	var local []guard.Route
	for _, r := range routes {
		r.From = r.To
		if shouldListen(v, r.To) && !slices.Contains(local, r) {
			local = append(local, r)
		}
	}
	for _, r := range s.tryRoutes(ctx, v, local) {
		if r.Problem == "" {
			urls = append(urls, r.URL)
		}
	}
	return urls
}

// tryRoutes returns the routes that could be tried, with their results. It asks each host once.
func (s *Observer) tryRoutes(ctx context.Context, v view.View, routes []guard.Route) []guard.Route {
	var sources []string
	routesFrom := map[string][]guard.Route{}
	for _, r := range routes {
		if routesFrom[r.From] == nil {
			sources = append(sources, r.From)
		}
		routesFrom[r.From] = append(routesFrom[r.From], r)
	}
	tried := make([][]guard.Route, len(sources))
	s.ForEachHost(ctx, len(sources), func(i int) {
		switch from := sources[i]; {
		case from == "":
			tried[i] = s.tryFromHere(ctx, v, routesFrom[from])
		case v.HostOrZero(from).Reachable():
			tried[i] = s.tryFromHost(ctx, v, from, routesFrom[from])
		}
	}, func(int) {})
	return slices.Concat(tried...)
}

func (s *Observer) tryFromHost(ctx context.Context, v view.View, from string, routes []guard.Route) []guard.Route {
	var q host.Question
	for _, r := range routes {
		q.Dial = textfmt.AppendNew(q.Dial, r.Address())
	}
	facts, err := s.QueryHost(ctx, v, from, q)
	if err != nil {
		return nil // other safeguards refuse a host that does not answer
	}
	for i, r := range routes {
		routes[i].Problem = facts.Dials[r.Address()]
	}
	return routes
}

// tryFromHere connects as the run does.
func (s *Observer) tryFromHere(ctx context.Context, v view.View, routes []guard.Route) []guard.Route {
	var scope view.Scope
	scope.AllowsSlowMembers = true
	var targets []memberTarget
	for _, r := range routes {
		if c := s.openMember(r.URL); c != nil {
			_ = s.disconnect(r.URL, c) // gRPC repeats its last error until a new connection is ready
		}
		targets = append(targets, memberTarget{endpoint: r.URL, host: r.To})
	}
	for i, l := range s.queryMembers(ctx, targets, scope) {
		// A starting etcd accepts a connection, and is silent too.
		if l.FailedWith(view.FailedDial) || !v.HasEtcdProcess(l.Host) {
			routes[i].Problem = l.Problem
		}
	}
	return routes
}
