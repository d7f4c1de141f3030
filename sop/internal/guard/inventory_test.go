package guard_test

import (
	"testing"

	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestInventoryAgrees(t *testing.T) {
	row := ErrorRows(t, guard.InventoryAgrees(C).Holds)
	row("the host to add is in the inventory already", Voters(3).Unlist(C), passes)
	row("the host to remove has left it already", Voters(3).NotInInventory(C), passes)
	row("another host has no member", Voters(3).Unlist(B), "not in the cluster: "+B)
	row("another member is missing from it", Voters(3).NotInInventory(B), "not in the inventory: "+B)
}

// wants makes the inventory ask for something else than the member on a host has.
func wants(name string, edit func(w *member.Wanted)) Change {
	return Installation(name, func(in *member.Installation) { edit(&in.Wanted) })
}

func wantsClientPort(name string) Change {
	return wants(name, func(w *member.Wanted) { w.ClientURL = view.AtPort(w.ClientURL, 12379) })
}

func wantsPeerPort(name string) Change {
	return wants(name, func(w *member.Wanted) { w.PeerURL = view.AtPort(w.PeerURL, 12380) })
}

// inventoryAllows checks the safeguards that the inventory adds to a plan with one action.
func inventoryAllows(a plan.Act) plan.Condition {
	return allHold(func(v view.View) []plan.Safeguard {
		return guard.WithInventorySafeguards(plan.TraitsOf(maintenance.Restart{}), v, planOf(plan.Step{Act: a})).Needs
	})
}

func TestPortsAreRolledOutFirst(t *testing.T) {
	allDiffer := Together(wantsPeerPort(A), wantsPeerPort(B))
	begun := Installation(A, func(in *member.Installation) { in.Rollout.PeerPorts = []int{2380, 12380} })
	const pending = "_port "
	for _, c := range []struct {
		situation string
		act       plan.Act
		view      view.View
		found     string
	}{
		{"add a member", plan.AddLearner{Host: C}, Voters(2).View(), passes},
		{"add a member before a new port", plan.AddLearner{Host: C}, Voters(2).Edit(wantsClientPort(A)).View(), pending},
		{"remove a member while one has another port", plan.Expel{}, Voters(2).Edit(wantsPeerPort(A)).View(), passes},
		{"remove a member of what may be another cluster", plan.Expel{}, Voters(2).Edit(allDiffer).View(), pending},
		{"remove a member during the rollout", plan.Expel{}, Voters(2).Edit(allDiffer, begun).View(), passes},
		{"set such a cluster's data aside", plan.On{Act: host.SetAside{Path: DataDir}}, Voters(2).Edit(allDiffer).View(), pending},
		{"delete its data", plan.On{Act: host.Delete{Path: DataDir}}, Voters(2).Edit(allDiffer).View(), pending},
		{"set a rollout's old copy aside", plan.SetAsideOldData{}, Voters(2).Edit(allDiffer).View(), passes},
		{"defragment", plan.DefragMember{}, Voters(2).Edit(allDiffer).View(), passes},
	} {
		t.Run(c.situation, func(t *testing.T) { RequireError(t, c.found, inventoryAllows(c.act)(c.view)) })
	}
}

func TestInventoryOfASecondCluster(t *testing.T) {
	ports := Together(wantsClientPort(A), wantsPeerPort(A))
	data := wants(A, func(w *member.Wanted) {
		w.Moves = []member.Move{{
			From: member.Place{Path: DataDir + "/member/snap", Dir: DataDir},
			To:   member.Place{Path: member.DatabaseDir("/srv/etcd"), Dir: "/srv/etcd"},
		}}
	})
	name := Installation(A, func(in *member.Installation) { in.Name = "dcs-1" })
	noSeq := func(v *view.View) { v.Wanted.Hosts[0].HasSeq = false }
	known := OnAdminHost(func(a *view.AdminView) { a.ClusterID = ClusterID })
	begun := Installation(A, func(in *member.Installation) { in.Rollout.Member = IDOf(A) })
	const another = "may describe another one"
	row := ErrorRows(t, inventoryAllows(plan.DefragMember{}))
	row("other ports and another directory", Voters(2).Edit(ports, data), another)
	row("other ports and another name", Voters(2).Edit(ports, name), another)
	row("other ports, and it names no member", Voters(2).Edit(ports, name, noSeq), passes)
	row("only other ports", Voters(2).Edit(ports), passes)
	row("the same peer port", Voters(2).Edit(wantsClientPort(A), data), passes)
	row("the same client port", Voters(2).Edit(wantsPeerPort(A), data), passes)
	row("it was used with this cluster", Voters(2).Edit(ports, data, known), passes)
	row("another admin host has begun the rollout", Voters(2).Edit(ports, data, begun), passes)
}

func TestSpareHosts(t *testing.T) {
	unused := func() *Site {
		return Voters(3).Unlist(C).Stop(C).Wipe(C)
	}
	row := Rows(t, guard.SpareHosts)
	row("an empty host without a member", unused(), []string{C})
	row("no quorum confirms that it has none", unused().Unconfirmed(), nil)
	row("the inventory is outdated", unused().NotInInventory(B), nil)
	row("its unit is starting", unused().UnitIs("activating", C), nil)
	row("an etcd outside the unit answers", Voters(3).Unlist(C).UnitIs("inactive", C), nil)
	row("it has a member that is down", Voters(3).Stop(C).Wipe(C), nil)
}

func TestInventoryEditsThatAreLeftToTheUser(t *testing.T) {
	patch := func(v *view.View) { v.Inventory.Edit = "patch" }
	file := func(text string) Change { return func(v *view.View) { v.Inventory.Content = []byte(text) } }
	row := ErrorRows(t, guard.InventoryLists(D))
	row("the host is not added yet", Voters(3), "is not in group")
	row("the user applies a patch", Voters(3).Edit(patch), passes)
	row = ErrorRows(t, guard.InventoryOmits(C))
	row("the host has a line of its own",
		Voters(3).Edit(file("etcd:\n  hosts:\n    "+A+":\n    "+C+":\n")), "is in group")
	row("the host is in it through a group with another role", Voters(3).Edit(file("etcd:\n  children:\n    masters:\n"+
		"k8s:\n  children:\n    masters:\nmasters:\n  hosts:\n    "+C+":\n")), passes)
	row("the user removes it with a patch", Voters(3).Edit(patch), passes)
}
