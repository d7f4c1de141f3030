package sop

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
)

func TestCreateWritesMonitoringTargets(t *testing.T) {
	const dir = "/infra/targets/etcd"
	bubble(t, 3, func(g *ground) {
		g.write(withPostgres(3, []string{infraHost, hosts[5]}, nil))
		m := g.w.machine(infraHost)
		m.users["victoria"] = true
		m.mkdir(dir, "victoria", "infra", 0o750)
		const own = "- {labels: {ins: etcd-2, rack: b}, targets: [10.10.10.12:2379]}\n"
		m.lay(dir+"/etcd-2.yml", "victoria", "infra", 0o640, own)
		g.must(g.create())
		require.Equal(t, []string{"etcd-1.yml", "etcd-2.yml", "etcd-3.yml"}, m.entries(dir))
		require.Equal(t, own, g.content(infraHost, dir+"/etcd-2.yml"))
		require.Equal(t, "victoria", m.file(dir+"/etcd-1.yml").Owner)
		require.Equal(t, hosts[0], config.TargetHost(m.file(dir+"/etcd-1.yml").Content))
		require.Empty(t, g.w.machine(hosts[5]).entries(dir), "it has no such directory")

		g.must(AddMember{Host: hosts[3]})
		g.must(RemoveMember{Host: hosts[0], Stamp: stampNow()})
		require.Equal(t, []string{"etcd-2.yml", "etcd-3.yml", "etcd-4.yml"}, m.entries(dir))
	})
}
