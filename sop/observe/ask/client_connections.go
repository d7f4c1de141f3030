package ask

import (
	"slices"

	"github.com/etcdrill/etcdrill/sop/facts"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/clients"
	"github.com/etcdrill/etcdrill/sop/internal/postgres/probe"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

// PlanConnections returns a probe for each client file on a host and each running voter. Without a quorum
// a member does not answer reads, so there are none.
func PlanConnections(v view.View, h view.HostView) (all []PlannedProbe) {
	found := h.FoundClients
	for _, a := range plan.PatronictlFiles(h.Name) {
		if !slices.ContainsFunc(found, func(c clients.Client) bool { return c.Path == a.At }) {
			found = append(slices.Clip(found), clients.Client{Kind: clients.Patroni, Path: a.At})
		}
	}
	for _, c := range found {
		f := h.Facts.Files[c.Path]
		if !v.Linear || !f.Exists || !plan.ListsThisCluster(v, h.Name, plan.ClientFileKinds[c.Kind], f.Content) {
			continue
		}
		a, _ := facts.ClientAccess(v, h, c)
		for _, m := range v.LivingVoters() {
			for _, url := range view.ReachableClientURLs(v, m) {
				r := a.Request
				r.ListsMembers = false // it depends on the login
				if r.URL, r.User, r.Password = url, "", ""; r.API == "" || r.UsesTLS() && r.CA == "" {
					r.API = probe.TCP // how the client talks to etcd is unknown
				}
				all = append(all, PlannedProbe{Request: r, Member: m, ClientProbe: view.ClientProbe{
					Host: h.Name, Kind: c.Kind, File: c.Path, API: r.API, Endpoint: url, MemberHost: v.HostOf(m)}})
			}
		}
	}
	return all
}
