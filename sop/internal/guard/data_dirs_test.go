package guard_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/member"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

func TestTakingDownWarnsOfDataInAnotherDirectory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		for _, p := range []plan.Procedure{lifecycle.DestroyCluster{Stamp: fake.StampNow()}, lifecycle.PurgeCluster{Since: time.Now()}, g.Create(), g.Restore(time.Now())} {
			for data, warned := range map[string]bool{"/data/etcd": false, "/srv/etcd": true} {
				g.Beside("group_vars/etcd.yml", "etcd_data: "+data+"\n")
				plan, _, err := g.Operator().Runner.Explain(g.T.Context(), p)
				require.NoError(g.T, err, p)
				require.Equal(g.T, warned, strings.Contains(strings.Join(plan.WarningTexts(), "\n"), "has its data in /data/etcd, and the inventory says"), "%s with %s", p, data)
			}
		}
	})
}

const otherFile = "/data/postgres/PG_VERSION"

func TestOnlyTheMembersOwnDirectoryIsEmptied(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.PutFile(fake.Hosts[0], otherFile, "17")
		g.PutFile(fake.Hosts[0], "/etc/etcd/ca.key", "the only copy")
		g.Beside("group_vars/etcd.yml", "etcd_data: /data/postgres\n")
		rebuild := g.Create()
		rebuild.Clean = new(true)
		g.Refusal(g.Operator(), rebuild, "blank-host")

		g.PutFile(fake.Hosts[1], "/data/etcd/backups/monday", "keep")
		purge := lifecycle.PurgeCluster{Since: time.Now()}
		require.Contains(g.T, g.Refusal(g.Operator(), purge, "shared-directory").Found, "backups")
		g.Waive = []string{"shared-directory"}
		g.Must(purge)
		require.Empty(g.T, g.World.Machines[fake.Hosts[0]].Entries("/data/etcd"))
		require.Equal(g.T, "the only copy", g.FileOn(fake.Hosts[0], "/etc/etcd/ca.key"))

		g.Refusal(g.Operator(), g.Create(), "etcd-directory")
		g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		require.Equal(g.T, "17", g.FileOn(fake.Hosts[0], otherFile))
	})
}

func TestDirectoryOfAnotherEtcdIsNotEmptied(t *testing.T) {
	other := host.Process{PID: 9, Unit: "events.service", Open: []string{"/data/etcd/member/snap/db"}}
	v := view.View{Hosts: []view.HostView{{Name: "h", Facts: host.Facts{Processes: map[string][]host.Process{member.Program: {other}}}}}}
	require.ErrorContains(t, guard.DirBelongsToEtcd("h", "/data/etcd").Holds(v), "pid 9")
	require.NoError(t, guard.DirBelongsToEtcd("h", "/data/et").Holds(v))
}

func TestStoppedMembersAreFoundInSpiteOfTheInventory(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\netcd_conf: /etc/default/etcd\n")
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Kill()
		}
		v := g.LookAtHosts()
		require.Contains(g.T, fmt.Sprint(diagnose.LayoutDiffers(v)), "uses /etc/etcd/etcd.conf, and the inventory says etcd_conf: /etc/default/etcd")
		require.NotContains(g.T, report.ReportOf(v).Text(), "createCluster")
		g.Must(maintenance.StartMember{Hosts: fake.Hosts[:3]})
	})
}

func TestNewClusterFollowsTheInventory(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\netcd_peer_port: 2380\n")
		p := g.Create()
		p.Clean = new(true)
		g.Must(p)
		require.Equal(g.T, []string{host.AsidePrefix + p.Stamp}, g.World.Machines[fake.Hosts[0]].Entries("/data/etcd"))
		require.Equal(g.T, []string{"member"}, g.World.Machines[fake.Hosts[0]].Entries("/srv/etcd"))
	})
}

func TestUnitOfAnotherClusterIsLeftAlone(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Kill()
		}
		require.NoError(g.T, g.Operator().Site.StateDir().ForgetCluster())
		g.Beside("group_vars/etcd.yml", "etcd_peer_port: 2480\netcd_data: /data/second\n")
		g.Waive = []string{"absent-peers"}
		require.Contains(g.T, g.Refusal(g.Operator(), lifecycle.PurgeCluster{Since: time.Now()}, "inventory-agrees").Hint.String(), "second cluster")
	})
}

func TestFilesOfOtherProgramsAreKept(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.PutFile(fake.Hosts[3], "/etc/app/app.yml", "name: app\n")
		g.Beside("group_vars/etcd.yml", "etcd_conf: /etc/app/app.yml\n")
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "known-layout")

		g.PutFile(fake.Hosts[0], config.PatroniPath, "etcd3:\n  hosts: "+fake.Hosts[0]+":2379\n  key: "+config.ServerKeyPath+"\n")
		g.Must(lifecycle.PurgeCluster{Since: time.Now()})
		require.NotEmpty(g.T, g.FileOn(fake.Hosts[0], config.ServerKeyPath))
		require.Empty(g.T, g.FileOn(fake.Hosts[1], config.ServerKeyPath))
	})
}

func TestRestoreAfterDestroyTakesEtcdFromASibling(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		g.World.Packaged, g.World.Machines[fake.Hosts[2]].Version = "", ""
		p, _, err := g.Operator().Runner.Explain(g.T.Context(), g.Restore(time.Now()))
		require.NoError(g.T, err)
		require.True(g.T, slices.ContainsFunc(p.Steps(), func(s plan.Step) bool {
			a, _ := s.Act.(plan.CopyProgram)
			return a.ToHost == fake.Hosts[2] && a.ToPath == config.BinaryPath
		}))
	})
}
