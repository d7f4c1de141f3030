package observe

import (
	"context"
	"slices"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/view"
)

// readPatroniLinks has each host ask the other Patronis of its scopes, as its own does before a promotion.
// That matters only to a run that is about to bring the quorum back.
func (s *Observer) readPatroniLinks(ctx context.Context, v *view.View, scope view.Scope) {
	if v.Linear || !scope.AllHosts {
		return
	}
	byPrefix := map[string][]string{}
	for _, h := range v.Hosts {
		for _, i := range view.PatroniInstances(h) {
			if _, err := view.InstanceStatus(*v, h, i); err == nil {
				byPrefix[i.Prefix] = append(byPrefix[i.Prefix], view.AdvertisedURL(i))
			}
		}
	}
	hosts := slices.Clone(v.Hosts)
	s.forEachHost(ctx, len(hosts), func(n int) {
		var urls []string
		for _, i := range view.PatroniInstances(hosts[n]) {
			urls = append(urls, byPrefix[i.Prefix]...)
		}
		if len(urls) > 1 {
			facts, _ := s.QueryHost(ctx, *v, hosts[n].Name, host.Question{HTTP: urls}) // it reaches none then
			view.HostExtrasOf(&hosts[n]).OtherPatronis = facts.HTTP
		}
	}, func(int) {})
	v.Hosts = hosts
}
