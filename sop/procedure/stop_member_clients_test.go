package procedure_test

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
)

func TestStopMemberKeepsKnownClients(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		client := fake.PgHosts[1]
		list := func(path string, edit func([]byte, []string) ([]byte, error), seqs ...int) {
			content, err := edit([]byte(g.Content(client, path)), fake.ClientURLs(seqs...))
			require.NoError(t, err)
			g.PutFile(client, path, string(content))
		}
		stopFirst := maintenance.StopMember{Hosts: []string{fake.Hosts[0]}}
		onlyFirst := " on " + client + " lists no running member other than " + fake.Hosts[0]

		list(config.PatroniPath, config.EditPatroni, 1)
		pl, v, err := g.Operator().Runner.Explain(g.T.Context(), stopFirst)
		require.NoError(t, err)
		require.Empty(t, pl.Objections(v), "a running Patroni has discovered the other members")
		require.Contains(t, strings.Join(pl.WarningTexts(), "\n"), config.PatroniPath+onlyFirst+": a running Patroni")

		list(config.VIPManagerPath, config.EditVIPManager, 1)
		require.Contains(t, g.Refusal(g.Operator(), stopFirst, safeguard.StaleClients).Found, config.VIPManagerPath+onlyFirst)

		list(config.VIPManagerPath, config.EditVIPManager, 1, 2)
		g.World.Machines[client].Replace(config.PatroniPath, "etcd3:", "etcd3:\n  use_proxies: true")
		require.Contains(t, g.Refusal(g.Operator(), stopFirst, safeguard.StaleClients).Found,
			config.PatroniPath+onlyFirst+": Patroni discovers no other member")

		g.Must(maintenance.StopMember{Hosts: []string{fake.Hosts[2]}})
	})
}

func TestStopMemberKeepsTheHashOfASoundMember(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Alarm(fake.Hosts[1])
		sound := maintenance.StopMember{Hosts: []string{fake.Hosts[0]}}
		require.Contains(t, g.Refusal(g.Operator(), sound, safeguard.NoAlarm).Found, "CORRUPT")
		g.Must(maintenance.StopMember{Hosts: []string{fake.Hosts[1]}})
	})
}
