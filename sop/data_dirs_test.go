package sop

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/member"
)

func TestTakingDownWarnsOfDataInAnotherDirectory(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		for _, p := range []Procedure{DestroyCluster{Stamp: stampNow()}, PurgeCluster{Since: time.Now()}, g.create(), g.restore(time.Now())} {
			for data, warned := range map[string]bool{"/data/etcd": false, "/srv/etcd": true} {
				g.beside("group_vars/etcd.yml", "etcd_data: "+data+"\n")
				plan, _, err := g.operator().Runner.Explain(g.t.Context(), p)
				require.NoError(g.t, err, p)
				require.Equal(g.t, warned, strings.Contains(strings.Join(plan.Warnings, "\n"), "has its data in /data/etcd, and the inventory says"), "%s with %s", p, data)
			}
		}
	})
}

const otherFile = "/data/postgres/PG_VERSION"

func TestOnlyTheMembersOwnDirectoryIsEmptied(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.putFile(hosts[0], otherFile, "17")
		g.putFile(hosts[0], "/etc/etcd/ca.key", "the only copy")
		g.beside("group_vars/etcd.yml", "etcd_data: /data/postgres\n")
		rebuild := g.create()
		rebuild.Clean = new(true)
		g.refusal(g.operator(), rebuild, "blank-host")

		g.putFile(hosts[1], "/data/etcd/backups/monday", "keep")
		purge := PurgeCluster{Since: time.Now()}
		require.Contains(g.t, g.refusal(g.operator(), purge, "shared-directory").Found, "backups")
		g.waive = []string{"shared-directory"}
		g.must(purge)
		require.Empty(g.t, g.w.machines[hosts[0]].entries("/data/etcd"))
		require.Equal(g.t, "the only copy", g.fileOn(hosts[0], "/etc/etcd/ca.key"))

		g.refusal(g.operator(), g.create(), "etcd-directory")
		g.must(DestroyCluster{Stamp: stampNow()})
		require.Equal(g.t, "17", g.fileOn(hosts[0], otherFile))
	})
}

func TestDirectoryOfAnotherEtcdIsNotEmptied(t *testing.T) {
	other := host.Process{PID: 9, Unit: "events.service", Open: []string{"/data/etcd/member/snap/db"}}
	v := View{Hosts: []HostView{{Name: "h", Facts: host.Facts{Processes: map[string][]host.Process{member.Program: {other}}}}}}
	require.ErrorContains(t, etcdDirectory("h", "/data/etcd").Holds(v), "pid 9")
	require.NoError(t, etcdDirectory("h", "/data/et").Holds(v))
}

func TestStoppedMembersAreFoundInSpiteOfTheInventory(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\netcd_conf: /etc/default/etcd\n")
		for _, h := range hosts[:3] {
			g.w.machines[h].kill()
		}
		v := g.lookAtHosts()
		require.Contains(g.t, fmt.Sprint(layoutDiffers(v)), "uses /etc/etcd/etcd.conf, and the inventory says etcd_conf: /etc/default/etcd")
		require.NotContains(g.t, ReportOf(v).Text(), "createCluster")
		g.must(StartMember{Hosts: hosts[:3]})
	})
}

func TestNewClusterFollowsTheInventory(t *testing.T) {
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.beside("group_vars/etcd.yml", "etcd_data: /srv/etcd\netcd_peer_port: 2380\n")
		p := g.create()
		p.Clean = new(true)
		g.must(p)
		require.Equal(g.t, []string{host.AsidePrefix + p.Stamp}, g.w.machines[hosts[0]].entries("/data/etcd"))
		require.Equal(g.t, []string{"member"}, g.w.machines[hosts[0]].entries("/srv/etcd"))
	})
}

func TestUnitOfAnotherClusterIsLeftAlone(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		for _, h := range hosts[:3] {
			g.w.machines[h].kill()
		}
		require.NoError(g.t, g.operator().Site.forget())
		g.beside("group_vars/etcd.yml", "etcd_peer_port: 2480\netcd_data: /data/second\n")
		g.waive = []string{"absent-peers"}
		require.Contains(g.t, g.refusal(g.operator(), PurgeCluster{Since: time.Now()}, "etcd-directory").Found, "another cluster")
	})
}

func TestFilesOfOtherProgramsAreKept(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.putFile(hosts[3], "/etc/app/app.yml", "name: app\n")
		g.beside("group_vars/etcd.yml", "etcd_conf: /etc/app/app.yml\n")
		g.refusal(g.operator(), AddMember{Host: hosts[3]}, "known-layout")

		g.putFile(hosts[0], config.PatroniPath, "etcd3:\n  hosts: "+hosts[0]+":2379\n  key: "+config.ServerKeyPath+"\n")
		g.must(PurgeCluster{Since: time.Now()})
		require.NotEmpty(g.t, g.fileOn(hosts[0], config.ServerKeyPath))
		require.Empty(g.t, g.fileOn(hosts[1], config.ServerKeyPath))
	})
}

func TestRestoreAfterDestroyTakesEtcdFromASibling(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.must(g.snapshot())
		g.must(DestroyCluster{Stamp: stampNow()})
		g.w.packaged, g.w.machines[hosts[2]].version = "", ""
		plan, _, err := g.operator().Runner.Explain(g.t.Context(), g.restore(time.Now()))
		require.NoError(g.t, err)
		require.True(g.t, slices.ContainsFunc(plan.Steps(), func(s Step) bool { a, _ := s.Act.(copyProgram); return a.to == hosts[2] && a.path == config.BinaryPath }))
	})
}
