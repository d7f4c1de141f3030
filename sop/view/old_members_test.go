package view_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/settings"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

// An outsideHost is what status finds on the host D.
type outsideHost struct {
	site         *viewtest.Site
	cluster      uint64 // of its data; zero if that cannot be read
	isStopped    bool
	namesOurPeer bool
	hasNoSSH     bool
	isShared     bool
	answer       view.Look
}

func (h outsideHost) verdict() string {
	found := &view.Discovery{}
	found.Unit = "etcd.service"
	found.DataDir = viewtest.DataDir
	found.Facts.Units = map[string]host.Unit{found.Unit: {Active: "active"}}
	if h.isStopped {
		found.Facts.Units[found.Unit] = host.Unit{Active: "inactive"}
	}
	if h.cluster != 0 {
		found.Facts.Dirs = map[string]host.Dir{found.DataDir: viewtest.DataOf(4, h.cluster)}
	}
	if h.namesOurPeer {
		found.Values = settings.Values{"initial-cluster": viewtest.InitialCluster(viewtest.A, viewtest.D)}
	}
	if h.isShared {
		found.OtherMembers = make([]member.Installation, 1)
	}
	if h.hasNoSSH {
		found = nil
	}
	m, isOld := view.IdentifyOldMember(h.site.View(), viewtest.D, found, h.answer)
	switch {
	case !isOld:
		return "not old"
	case m.IsProven:
		return "proven"
	}
	return "suspected"
}

func TestIdentifyOldMember(t *testing.T) {
	const ours, old, third = viewtest.ClusterID, viewtest.OtherClusterID, 0xc3
	const notOld, suspected, proven = "not old", "suspected", "proven"
	lostFrom := func(cluster uint64) *viewtest.Site {
		return viewtest.New().Edit(viewtest.OnAdminHost(func(a *view.AdminView) {
			a.LostHosts = []view.LostHost{{Name: viewtest.D, Cluster: cluster}}
		}))
	}
	replacing := func(cluster uint64) *viewtest.Site {
		return viewtest.New().Restoring(func(r *view.Restoring) { r.Former = []uint64{cluster} })
	}
	related := func(site *viewtest.Site, cluster uint64) outsideHost {
		return outsideHost{site: site, cluster: cluster, namesOurPeer: true}
	}
	serving := func(cluster uint64) view.Look { return view.Look{ClusterID: cluster, MemberID: 4, Leader: 4} }
	row := viewtest.RowsOf(t, outsideHost.verdict)

	row("a lost host has the old data", related(lostFrom(old), old), proven)
	row("a restore has replaced its cluster", related(replacing(old), old), proven)
	row("a restore has replaced another cluster", related(replacing(third), old), suspected)
	row("it only names one of our members", related(viewtest.New(), old), suspected)
	row("a lost host only has the old ID", outsideHost{site: lostFrom(old), cluster: old}, suspected)
	row("the record has no ID", outsideHost{site: lostFrom(0), cluster: old}, suspected)
	row("so, and it may be a witness's other member", outsideHost{site: lostFrom(0), cluster: old, isShared: true}, notOld)
	row("a lost host was given to another cluster", outsideHost{site: lostFrom(old), cluster: third}, notOld)
	row("it has nothing to do with this cluster", outsideHost{site: viewtest.New(), cluster: old}, notOld)

	row("it is in the inventory", related(lostFrom(old).Add(viewtest.D).Unlist(viewtest.D), third), notOld)
	row("it is in the member list", related(lostFrom(old).Add(viewtest.D).NotInInventory(viewtest.D), old), notOld)
	row("its cluster serves on a host of the inventory", related(viewtest.New().Foreign(viewtest.C), old), notOld)
	row("that cluster is known to be replaced", related(lostFrom(old).Foreign(viewtest.C), old), proven)
	row("the stopped hosts of the inventory have its cluster's data",
		related(viewtest.New().Unrecorded().Stop(), ours), notOld)

	row("it serves with our ID", related(lostFrom(ours), ours), suspected)
	row("it serves with our ID, and our members have no quorum", related(lostFrom(ours).Leaderless(), ours), notOld)
	row("it is stopped, and has our ID", outsideHost{site: lostFrom(ours), cluster: ours, isStopped: true}, notOld)

	row("it serves, and its ID cannot be read", outsideHost{site: lostFrom(old)}, suspected)
	row("it is stopped, and its ID cannot be read", outsideHost{site: lostFrom(old), isStopped: true}, notOld)
	row("only its answer has the old ID",
		outsideHost{site: lostFrom(old), hasNoSSH: true, answer: serving(old)}, suspected)
	row("only its answer has another ID", outsideHost{site: lostFrom(old), answer: serving(third)}, notOld)
	row("it answers with our ID, and has no leader",
		outsideHost{site: lostFrom(ours), hasNoSSH: true, answer: view.Look{ClusterID: ours, MemberID: 4}}, notOld)
}
