package clientadvice

import (
	"slices"
	"strings"

	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/internal/health/census"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/view"
)

// WithFailedProxies adds the failed requests of the Patronis that have used this etcd through a proxy. Such a
// request does not show which cluster the proxy is for, but Patroni's keys do.
func WithFailedProxies(v view.View) view.View {
	all := slices.Clone(v.ClientProbes())
	for _, r := range census.Instances(v) {
		h := v.HostOrZero(r.Host)
		routes := h.RoutesOf(r.Config.Path)
		mayWork := func(route view.Route) bool {
			hasFailed := route.Outcome == probe.Rejected || route.Outcome == probe.Unreachable
			return !hasFailed || route.Origin.Cluster != 0 || route.LeadsHere
		}
		mayListOldMembers := r.ListsUnknownMembers() // see patronisWithWrongEndpoints
		if len(routes) == 0 || mayListOldMembers || slices.ContainsFunc(routes, mayWork) || !hasKeysHere(v, r) {
			continue
		}
		for _, route := range routes {
			all = append(all, route.ClientProbe)
		}
	}
	view.SetClientProbes(&v, all)
	return v
}

// AdviseProxy is for a client that gets no answer from its proxy.
func (s SiteClients) AdviseProxy(f *advice.Finding, p view.ClientProbe) {
	var members []string
	for _, url := range s.view.VoterURLs() {
		members = append(members, view.WithoutScheme(url))
	}
	f.Cause = advice.UnknownCauseWith("the members serve, so the proxy may be down, or list none of them")
	f.Instruct("Check that the proxy at " + view.Route{ClientProbe: p}.Address() + " runs, and forwards to " +
		strings.Join(members, ",") + ". The client then reconnects by itself.")
	s.RestartOf(s.WithFile(p.Host, p.File)).Offer(f, "you have put those members into "+p.File+" in place of the proxy")
}

// WorksThroughUncheckedProxy reports whether a Patroni shows by itself that its endpoints lead to this etcd,
// although no request could be made with them.
func (c SiteClient) WorksThroughUncheckedProxy() bool {
	routes := c.Host.RoutesOf(c.Path)
	wasChecked := func(r view.Route) bool { return r.Outcome != probe.NotChecked }
	changed, _ := c.ChangedFile()
	usesItsFile := changed == "" && c.Row.Config.Etcd.UseProxies
	return len(routes) > 0 && !slices.ContainsFunc(routes, wasChecked) && usesItsFile && c.Row.Key.IsPresent()
}
