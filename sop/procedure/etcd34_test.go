package procedure_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/wayback"
	"github.com/etcdrill/etcdrill/sop/rules"
)

func TestUpgradeFrom34NamesOnlyAWayBackThatExists(t *testing.T) {
	upgrade := maintenance.Upgrade{Version: "3.5.35"}
	for voters, giveUp := range map[int]string{1: "", 3: "upgrade 3.4.23 -downgrade"} {
		fake.InFakeTime(t, voters, func(g *fake.Rig) {
			g.Runs("3.4.23")
			g.UpWith()
			began, err := rules.InitialPlan(upgrade, g.LookAtHosts())
			require.NoError(t, err)
			require.Contains(t, began.WarningTexts(), "once the last member runs 3.5.35, there is no way back to 3.4.23")
			require.Equal(t, giveUp, began.GiveUp.String())
			require.Equal(t, giveUp != "", wayback.WayBackOf(upgrade, began, began, g.LookAtHosts()).Command.IsCall())

			g.Must(upgrade)
			require.ErrorContains(t, guard.SnapshotFresh(g.LookAtHosts()), "before the upgrade", "the next one saves its own")
			require.Equal(t, fake.RunningText("3.5.35", voters), g.Running())
			require.False(t, wayback.WayBackOf(upgrade, began, began, g.LookAtHosts()).Command.IsCall())
		})
	}
}

func TestPackagePuts34Back(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		upgrade := maintenance.Upgrade{Version: "3.5.35"}
		g.Runs("3.4.23")
		g.UpWith()
		g.Must(upgrade)
		g.Lead(fake.Hosts[0])
		g.StopEtcd(fake.Hosts[2])
		g.World.Machines[fake.Hosts[2]].Version = "3.4.23"

		g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.4.23", Down: true}, "known-version")
		require.Empty(t, g.Must(upgrade).Plan.GiveUp.String())
		require.Equal(t, fake.RunningText("3.5.35", 3), g.Running())
	})
}

func TestWhat34CannotDoIsRefusedFirst(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.4.23")
		g.UpWith()
		require.Contains(t, g.Refused(g.Operator(), auth.EnableAuth{}, "known-version").Hint.String(), "upgrade 3.5.37")

		g.Etcd().Auth = true
		r := g.Refusal(g.AsRoot(), maintenance.Upgrade{Version: "3.5.35"}, "known-version")
		require.Contains(t, r.Hint.String(), "etcdctl auth disable")
	})
}

func TestRestoreNeeds35(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.4.23")
		g.UpWith()
		g.Must(g.Snapshot())
		g.StopEtcd(fake.Hosts[:3]...)
		require.Contains(t, g.Refused(g.Operator(), g.Restore(time.Now()), "etcdutl").Hint.String(), "set etcd_version to 3.5.37")

		g.Write(fake.InventoryText(3, "", "        etcd_version: 3.5.35\n"+g.Binary("3.5.35")))
		g.Beside("bin/etcdutl", "3.5.35")
		op := g.Operator()
		op.Runner.Waive = []string{"versions"}
		g.MustAs(op, g.Restore(time.Now()))
		require.Equal(t, fake.RunningText("3.5.35", 3), g.Running())
	})
}

func TestSnapshotSaysThatItLacksV2Keys(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.Runs("3.4.23")
		g.UpWith()
		g.AddSettings("enable-v2: true", fake.Hosts[0])
		require.Contains(t, g.Must(g.Snapshot()).Plan.WarningTexts(), "enable-v2 is set, and a snapshot does not contain the keys of the v2 API")
	})
}
