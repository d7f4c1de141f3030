package guard_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/member"
	"github.com/etcdrill/etcdrill/sop/internal/plan"
	"github.com/etcdrill/etcdrill/sop/internal/view"
	. "github.com/etcdrill/etcdrill/sop/internal/viewtest"
)

func TestAllHostsReachable(t *testing.T) {
	checkRows(t, guard.AllHostsReachable().Holds, []row{
		{"all answer", Voters(3), passes},
		{"SSH to one fails", Voters(3, Unreachable(C)), C + " cannot be reached"},
		{"one was not inspected", Voters(3, NotInspected(C)), C + " cannot be reached"},
	})
}

func TestClusterResponds(t *testing.T) {
	checkRows(t, guard.ClusterResponds().Holds, []row{
		{"a quorum answers", Voters(3, Silent(C)), passes},
		{"a quorum runs, and does not answer", Voters(3, Silent(B, C)), "may still serve other clients"},
		{"a quorum is stopped", Voters(3, Down(B, C)), passes},
	})
}

func TestForeignMemberIsNamedOnce(t *testing.T) {
	refusals := plan.RefusalsIn(guard.NoForeignMembers().Holds(Voters(3, NotInInventory(C))))
	require.Equal(t, "in the cluster but not in the inventory: "+C, refusals[0].Found)
}

func TestNoAbsentPeers(t *testing.T) {
	outdated := func(changes ...Change) view.View {
		return Voters(2, AllDown, NotInInventory(B), Together(changes...))
	}
	removed := OnAdminHost(func(a *view.AdminView) { a.Removed = map[string]time.Time{B: Now()} })
	checkRows(t, guard.NoAbsentPeers().Holds, []row{
		{"the inventory has every peer", Voters(2, AllDown), passes},
		{"the inventory lacks a peer", outdated(), "not in the inventory: " + B},
		{"that peer was removed from this admin host", outdated(removed), passes},
		{"the host has only a leftover configuration", outdated(NoData(A)), passes},
		{"the list is that of the first start", outdated(Setting(A, "initial-cluster-state", config.StateNew)), passes},
	})
}

func TestMayHaveEtcd(t *testing.T) {
	blank := func(changes ...Change) view.View {
		disabled := UnitOn(C, func(u *host.Unit) { u.Enabled = "disabled" })
		return Voters(3, NotListed(C), Down(C), NoData(C), disabled, Together(changes...))
	}
	checkAnswers(t, func(v view.View) bool { return guard.MayHaveEtcd(v, C) }, []answer[bool]{
		{"an empty host", blank(), false},
		{"it was not inspected", blank(NotInspected(C)), true},
		{"SSH fails", blank(Unreachable(C)), true},
		{"its unit is starting", blank(UnitIs("activating", C)), true},
		{"its directory cannot be read", blank(hiddenData(C)), true},
		{"it has a database without a WAL", blank(DirOn(C, DataDir, host.Dir{Entries: []string{"member"}})), true},
		{"it has only a WAL", blank(DirOn(C, DataDir, host.Dir{WAL: true})), true},
		{"its data disk may not be mounted", blank(UnitOn(C, func(u *host.Unit) { u.Enabled = "enabled" })), true},
	})
}

func TestProgramSources(t *testing.T) {
	platform := func(name, is string) Change { return FactsOf(name, func(f *host.Facts) { f.System.Platform = is }) }
	onDisk := FactsOf(A, func(f *host.Facts) { f.Etcd.Version = "3.7.4" })
	pinned := func(version string) Change { return func(v *view.View) { v.Wanted.Version = version } }
	emptied := Together(AllDown, NoData(A), UnitOn(A, func(u *host.Unit) { u.Enabled = "" }),
		Installation(A, func(in *member.Installation) { in.Origin = member.FromInventory }))
	restore := func(done bool) Change {
		return OnAdminHost(func(a *view.AdminView) { a.Restoring = &view.Restoring{Done: done} })
	}
	checkAnswers(t, func(v view.View) bool { return len(guard.ProgramSources(v, B)) == 1 }, []answer[bool]{
		{"a sibling like the new host", Voters(2), true},
		{"another architecture", Voters(2, platform(A, "Linux aarch64")), false},
		{"both platforms are unknown", Voters(2, platform(A, ""), platform(B, "")), false},
		{"its binary is newer than the members", Voters(2, onDisk), false},
		{"no member runs", Voters(2, onDisk, AllDown), true},
		{"etcd_version is the sibling's", Voters(2, pinned(EtcdVersion)), true},
		{"etcd_version is another", Voters(2, pinned("3.7.4")), false},
		{"the sibling has only a binary", Voters(2, emptied), false},
		{"the sibling has data, but no configuration", Voters(2, emptied, DirOn(A, DataDir, DataOf(IDOf(A), ClusterID))), true},
		{"a restore has emptied the sibling", Voters(2, emptied, restore(false)), true},
		{"that restore is over", Voters(2, emptied, restore(true)), false},
	})
}
