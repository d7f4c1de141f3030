package health

import (
	"strings"
	"testing"
	"time"

	"github.com/etcdrill/etcdrill/sop/internal/etcd/copies"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/view"
)

func withDataOf(id uint64) func(*node) { return func(n *node) { n.SetData(viewtest.ClusterID, id) } }

func TestWhoseDataAHostHas(t *testing.T) {
	row := viewtest.RowsOn(t, C, DataProblem)
	down := func() *site { return healthy().Stop(C) }
	row("it is empty", down().Wipe(C), "the member on 10.0.0.3 has no data in /data/etcd")
	row("another cluster's", down().Foreign(C), "10.0.0.3 has data of cluster c2 (cluster ID mismatch)")
	row("a clone's",
		down().Unlist(C).With(withDataOf(1), C),
		"10.0.0.3 has data with the ID 1, which the member on 10.0.0.1 has too")
	row("a removed member's", down().Unlist(C), "10.0.0.3 has the data of member 3, which was permanently removed")
	row("its own, whose WAL has its removal", down().Surveyed(func(c *copies.Copy) { c.Removed = true }, C),
		"10.0.0.3 has the data of member 3, which was permanently removed")
	row("an earlier member's", down().With(withDataOf(9), C), "10.0.0.3 has the data of member 9, which is not its member")
	row("an older copy",
		healthy().Crash(lostEntries, C), "the member on 10.0.0.3 has lost raft entries that it had acknowledged")
}

// listening gives the configuration of members another peer port than the inventory has.
func listening(s *site, hosts ...string) *site {
	return s.With(func(n *node) {
		url := view.AtPort(viewtest.PeerURL(n.Name), 7001)
		n.Installation.Next.Values["initial-advertise-peer-urls"] = url
		n.Installation.Next.Values["listen-peer-urls"] = url
	}, hosts...)
}

func listedAtOtherPort(n *node) { listedAt(view.AtPort(viewtest.PeerURL(n.Name), 7001))(n) }

func TestWhetherTheInventoryHasTheWrongURLs(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string {
		property, _, _ := strings.Cut(InventoryURLMismatch(v), " of ")
		return property
	})
	const peer, client = "peer URL", "client URL"
	otherPort := func() *site { return healthy().With(listedAtOtherPort) }
	onLocalhost := discovered("", member.FromInventory)
	row("all agree", healthy(), "")
	row("every member works on another peer port", listening(otherPort()), peer)
	row("the others are stopped", listening(otherPort()).Stop(B, C), peer)
	row("one member has the inventory's port", listening(healthy().With(listedAtOtherPort, A, B), A, B), "")
	row("the first member has it", listening(healthy().With(listedAtOtherPort, B, C), B, C), "")
	row("a member outside its unit has the inventory's port",
		listening(healthy().With(listedAtOtherPort, A, B), A, B).UnitIs("inactive", C), "")
	row("only the member list has another port", otherPort(), "")
	row("they serve on it, and only root can read their files", otherPort().With(hiddenConfig), peer)
	row("one of those is stopped", otherPort().With(hiddenConfig).Stop(C), "")
	row("a single member needs no peer URL", new(site).Add(A).With(listedAtOtherPort).With(hiddenConfig), "")
	row("none answers, and they have another peer port", listening(healthy().Hang()), peer)
	row("they do not use TLS", healthy().Fail("first record does not look like a TLS handshake"), client)
	row("they listen only on localhost", healthy().Hang().With(onLocalhost), client)
	row("they do, and answer through a tunnel", healthy().With(onLocalhost), "")
}

func TestWhetherAMemberHasMoved(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) int { return len(MovedMembers(v)) })
	const formerAddress, formerPort = "https://10.9.9.9:2380", "https://" + C + ":7001"
	from := func(url string) *site { return stopped().Surveyed(storedAt(url), C) }
	row("its data has another address", from(formerAddress), 1)
	row("its data has the same one", from(viewtest.PeerURL(C)), 0)
	row("its configuration is wrong too", listening(from(formerAddress), C), 1)
	row("its configuration and its data have other ports", listening(from(formerPort), C), 0)
	row("its data has another port", from(formerPort), 1)
	row("it still listens on that port", from(formerPort).Set("listen-peer-urls", viewtest.PeerURL(C)+","+formerPort, C), 0)
}

func TestWhichMembersAreStrays(t *testing.T) {
	row := viewtest.Rows(t, func(v view.View) string { return view.JoinHosts(StrayMembers(v)) })
	// A has founded a cluster of its own. B and C have the data of the recorded one.
	alone := func() *site { return healthy().Stop(B, C).Unlist(B, C).Foreign(B, C).Recorded(viewtest.OtherClusterID) }
	row("a quorum of the recorded cluster is stopped", alone(), A)
	row("one of those is wiped", alone().Wipe(C), "")
	row("one of those runs", alone().UnitIs("active", C), "")
	row("one of those crashes", alone().Crash(otherError, C), "")
	row("they have the data of a third cluster", alone().Recorded(0xc3), "")
	row("it has a member outside the inventory", alone().Add(D).Omit(D), "")
	row("the recorded cluster answers", healthy().Stop(B, C), "")
}

func TestWhichHostsAreOutsideTheInventory(t *testing.T) {
	joined := func(f func(view.View) []string) func(view.View) string {
		return func(v view.View) string { return strings.Join(f(v), ",") }
	}
	naming := func(s *site) *site { return s.Set("initial-cluster", viewtest.InitialCluster(A, B, C, D)) }
	row := viewtest.Rows(t, joined(StrayHosts))
	row("each configuration names one", naming(healthy()), D)
	row("this admin host has removed it", naming(healthy()).Edit(removed(D)), "")
	row("a configuration names localhost", healthy().Set("initial-cluster", "default=http://localhost:2380"), "")

	row = viewtest.Rows(t, joined(HostsToAdd))
	row("the member list has it", healthy().Add(D).Omit(D), D)
	row("a quorum confirms that it is no member", naming(healthy()), "")
	row("no quorum confirms that", naming(stopped()), D)
	row("it is the former address of a member", naming(stopped()).Surveyed(storedAt(viewtest.PeerURL(D)), C), "")

	row = viewtest.Rows(t, HiddenPeersHint)
	const add, repair = "add " + D + " to the inventory", "repair the network between the admin host and those hosts"
	row("its member answers", healthy().Add(D).Omit(D), add)
	row("another host can connect to it", naming(stopped()).Survey(hiddenPeer(D, A)), add)
	row("no host can", naming(stopped()).Survey(hiddenPeer(D, "")), repair)
	row("a host of the inventory runs", naming(stopped()).Survey(hiddenPeer(C, A)), repair)
}

func removed(name string) func(*view.View) {
	return func(v *view.View) { v.Admin.Removed = map[string]time.Time{name: v.Taken} }
}
