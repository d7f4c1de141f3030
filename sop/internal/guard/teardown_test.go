package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	. "github.com/etcdrill/etcdrill/sop/internal/fake/viewtest"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestAllHostsReachable(t *testing.T) {
	row := ErrorRows(t, guard.AllHostsReachable().Holds)
	row("all answer", Voters(3), passes)
	row("SSH to one fails", Voters(3).CutSSH(C), C+" cannot be reached")
	row("one was not inspected", Voters(3).NotInspected(C), C+" cannot be reached")
}

func TestClusterResponds(t *testing.T) {
	row := ErrorRows(t, guard.ClusterResponds().Holds)
	row("a quorum answers", Voters(3).Silent(C), passes)
	row("a quorum runs, and does not answer", Voters(3).Silent(B, C), "may still serve other clients")
	row("a quorum is stopped", Voters(3).Stop(B, C), passes)
}

func TestForeignMemberIsNamedOnce(t *testing.T) {
	refusals := plan.RefusalsIn(guard.NoForeignMembers().Holds(Voters(3).NotInInventory(C).View()))
	require.Equal(t, "in the cluster but not in the inventory: "+C, refusals[0].Found)
}

func TestNoAbsentPeers(t *testing.T) {
	outdated := func() *Site {
		return Voters(2).Stop().NotInInventory(B)
	}
	removed := OnAdminHost(func(a *view.AdminView) { a.Removed = map[string]time.Time{B: Now()} })
	row := ErrorRows(t, guard.NoAbsentPeers().Holds)
	row("the inventory has every peer", Voters(2).Stop(), passes)
	row("the inventory lacks a peer", outdated(), "not in the inventory: "+B)
	row("that peer was removed from this admin host", outdated().Edit(removed), passes)
	row("the host has only a leftover configuration", outdated().Wipe(A), passes)
	row("the list is that of the first start", outdated().Set("initial-cluster-state", config.StateNew, A), passes)
}

func TestMayHaveEtcd(t *testing.T) {
	blank := func() *Site {
		disabled := UnitOn(C, func(u *host.Unit) { u.Enabled = "disabled" })
		return Voters(3).Unlist(C).Stop(C).Wipe(C).Edit(disabled)
	}
	row := Rows(t, func(v view.View) bool { return guard.MayHaveEtcd(v, C) })
	row("an empty host", blank(), false)
	row("it was not inspected", blank().NotInspected(C), true)
	row("SSH fails", blank().CutSSH(C), true)
	row("its unit is starting", blank().UnitIs("activating", C), true)
	row("its directory cannot be read", blank().Edit(hiddenData(C)), true)
	row("it has a database without a WAL",
		blank().Edit(DirOn(C, DataDir, host.Dir{Entries: []string{"member"}})), true)
	row("it has only a WAL", blank().Edit(DirOn(C, DataDir, host.Dir{WAL: true})), true)
	row("its data disk may not be mounted",
		blank().Edit(UnitOn(C, func(u *host.Unit) { u.Enabled = "enabled" })), true)
}

func TestProgramSources(t *testing.T) {
	platform := func(name, is string) Change { return FactsOf(name, func(f *host.Facts) { f.System.Platform = is }) }
	onDisk := FactsOf(A, func(f *host.Facts) { f.Etcd.Version = "3.7.4" })
	pinned := func(version string) Change { return func(v *view.View) { v.Wanted.Version = version } }
	emptied := Together(UnitOn(A, func(u *host.Unit) { u.Enabled = "" }),
		Installation(A, func(in *member.Installation) { in.Origin = member.FromInventory }))
	restore := func(done bool) Change {
		return OnAdminHost(func(a *view.AdminView) { a.Restoring = &view.Restoring{Done: done} })
	}
	row := Rows(t, func(v view.View) bool { return len(guard.ProgramSources(v, B)) == 1 })
	row("a sibling like the new host", Voters(2), true)
	row("another architecture", Voters(2).Edit(platform(A, "Linux aarch64")), false)
	row("both platforms are unknown", Voters(2).Edit(platform(A, ""), platform(B, "")), false)
	row("its binary is newer than the members", Voters(2).Edit(onDisk), false)
	row("no member runs", Voters(2).Edit(onDisk).Stop(), true)
	row("etcd_version is the sibling's", Voters(2).Edit(pinned(EtcdVersion)), true)
	row("etcd_version is another", Voters(2).Edit(pinned("3.7.4")), false)
	row("the sibling has only a binary", Voters(2).Stop().Wipe(A).Edit(emptied), false)
	row("the sibling has data, but no configuration",
		Voters(2).Stop().Wipe(A).Edit(emptied, DirOn(A, DataDir, DataOf(IDOf(A), ClusterID))), true)
	row("a restore has emptied the sibling", Voters(2).Stop().Wipe(A).Edit(emptied, restore(false)), true)
	row("that restore is over", Voters(2).Stop().Wipe(A).Edit(emptied, restore(true)), false)
}
