package procedure_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

func TestCreateWritesMonitoringTargets(t *testing.T) {
	const dir = "/infra/targets/etcd"
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.WithPostgres(3, []string{fake.InfraHost, fake.Hosts[5]}, nil))
		m := g.World.Machine(fake.InfraHost)
		m.Users["victoria"] = true
		m.Mkdir(dir, "victoria", "infra", 0o750)
		const own = "- {labels: {ins: etcd-2, rack: b}, targets: [10.10.10.12:2379]}\n"
		m.Lay(dir+"/etcd-2.yml", "victoria", "infra", 0o640, own)
		g.Must(g.Create())
		require.Equal(t, []string{"etcd-1.yml", "etcd-2.yml", "etcd-3.yml"}, m.Entries(dir))
		require.Equal(t, own, g.Content(fake.InfraHost, dir+"/etcd-2.yml"))
		require.Equal(t, "victoria", m.File(dir+"/etcd-1.yml").Owner)
		require.Equal(t, fake.Hosts[0], config.TargetHost(m.File(dir+"/etcd-1.yml").Content))
		require.Empty(t, g.World.Machine(fake.Hosts[5]).Entries(dir), "it has no such directory")

		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		require.Equal(t, []string{"etcd-2.yml", "etcd-3.yml", "etcd-4.yml"}, m.Entries(dir))
	})
}
