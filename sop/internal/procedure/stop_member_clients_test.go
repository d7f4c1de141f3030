package procedure_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/procedure"
)

func TestStopMemberWarnsOfClientsThatListOnlyIt(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		client := fake.PgHosts[1]
		list := func(path string, edit func([]byte, []string) ([]byte, error), seqs ...int) {
			content, err := edit([]byte(g.Content(client, path)), fake.ClientURLs(seqs...))
			require.NoError(t, err)
			g.PutFile(client, path, string(content))
		}
		warnings := func(host string) string {
			pl, _, err := g.Operator().Runner.Explain(g.T.Context(), procedure.StopMember{Hosts: []string{host}})
			require.NoError(t, err)
			return strings.Join(pl.Warnings, "\n")
		}
		list(config.PatroniPath, config.EditPatroni, 1)
		list(config.VIPManagerPath, config.EditVIPManager, 1, 2)
		require.NotContains(t, warnings(fake.Hosts[1]), "no running member")
		onlyFirst := " on " + client + " lists no running member other than " + fake.Hosts[0]
		require.Contains(t, warnings(fake.Hosts[0]), config.PatroniPath+onlyFirst+": a running Patroni")
		require.NotContains(t, warnings(fake.Hosts[0]), "vip-manager")

		g.World.Machines[client].Replace(config.PatroniPath, "etcd3:", "etcd3:\n  use_proxies: true")
		g.StopEtcd(fake.Hosts[1])
		require.Contains(t, warnings(fake.Hosts[0]), config.PatroniPath+onlyFirst+": Patroni discovers no other member")
		require.Contains(t, warnings(fake.Hosts[0]), config.VIPManagerPath+onlyFirst)
	})
}

func TestStopMemberWarnsWhileAnotherIsCorrupt(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Alarm(fake.Hosts[1])
		for host, warns := range map[string]bool{fake.Hosts[0]: true, fake.Hosts[1]: false} {
			pl, _, err := g.Operator().Runner.Explain(g.T.Context(), procedure.StopMember{Hosts: []string{host}})
			require.NoError(t, err)
			require.Equal(t, warns, strings.Contains(strings.Join(pl.Warnings, "\n"), "CORRUPT"), host)
		}
	})
}
