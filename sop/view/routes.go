package view

import (
	"slices"
	"time"

	"github.com/etcdrill/etcdrill/internal/textfmt"
)

// A Route is an endpoint of a client that lists no member. Only a request shows where it leads: to this
// cluster through a proxy or a load balancer, to another cluster, or nowhere.
type Route struct {
	ClientProbe // the latest
	ProbedAt    time.Time
	// LeadsHere is set if this cluster has given the last answer that had a cluster ID.
	LeadsHere bool
	// Members are those that have answered the last series of requests; see Scope.SamplesProxies.
	// Only one route of each Proxy has them.
	Members []uint64
}

// Address names the endpoint in a message. A loopback address is another one on each host.
func (r Route) Address() string {
	if IsHostLocal(r.Endpoint) {
		return WithoutScheme(r.Endpoint) + " on " + r.Host
	}
	return WithoutScheme(r.Endpoint)
}

// RoutesOf returns the routes of the client that reads a file.
func (h HostView) RoutesOf(file string) []Route {
	return slices.DeleteFunc(slices.Clone(h.Routes), func(r Route) bool { return r.File != file })
}

// IsBehindProxy reports whether the client that reads a file lists no member, and yet reaches this cluster.
func (h HostView) IsBehindProxy(file string) bool {
	return slices.ContainsFunc(h.Routes, func(r Route) bool { return r.File == file && r.LeadsHere })
}

// A Proxy is an address that is no member's, and through which clients reach this cluster.
type Proxy struct {
	Address     string
	ClientHosts []string
	Members     []uint64 // see Route
}

// Proxies returns those of all known clients.
func Proxies(v View) (all []Proxy) {
	for _, h := range v.Hosts {
		for _, r := range h.Routes {
			if !r.LeadsHere {
				continue
			}
			at := slices.IndexFunc(all, func(p Proxy) bool { return p.Address == r.Address() })
			if at < 0 {
				at = len(all)
				all = append(all, Proxy{Address: r.Address()})
			}
			all[at].ClientHosts = textfmt.AppendNew(all[at].ClientHosts, h.Name)
			all[at].Members = append(all[at].Members, r.Members...)
		}
	}
	return all
}
