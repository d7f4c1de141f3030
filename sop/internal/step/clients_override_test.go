package step_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// For Patroni and vip-manager, variables in the unit override the configuration file. A change
// that would leave them without a live endpoint is refused before it starts. The refusal names
// the variable, its location and the value to set, and prints none of the secrets next to it.
func TestOverriddenClients(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const envFile, dropIn = "/etc/patroni_env.conf", "/etc/systemd/system/vip-manager.service.d/dcs.conf"
	bare := strings.ReplaceAll(strings.Join(fake.ClientURLs(1, 2, 3), ","), "https://", "")
	urls := strings.Join(fake.ClientURLs(1, 2, 3), ",")
	for name, c := range map[string]struct {
		file   string
		unit   string
		told   host.Unit
		at     string
		says   string // content of the file at that location
		advice string
	}{
		"patroni": {config.PatroniPath, config.PatroniUnit, host.Unit{EnvFiles: []string{envFile, "/etc/none"}}, envFile,
			"PATRONI_SUPERUSER_PASSWORD=hush\nPATRONI_ETCD3_HOSTS=" + bare + "\n", "set PATRONI_ETCD3_HOSTS=10.10.10.14:2379,10.10.10.15:2379,10.10.10.16:2379"},
		"vip-manager": {config.VIPManagerPath, config.VIPManagerUnit, host.Unit{DropIns: []string{dropIn}, Env: []string{"VIP_ETCD_PASSWORD=hush", "VIP_DCS_ENDPOINTS=" + urls}}, dropIn,
			"[Service]\nEnvironment=VIP_ETCD_PASSWORD=hush VIP_DCS_ENDPOINTS=" + urls + "\n", "set VIP_DCS_ENDPOINTS=https://10.10.10.14:2379,"},
		"an option": {config.VIPManagerPath, config.VIPManagerUnit, host.Unit{DropIns: []string{dropIn}, Args: []string{"/usr/bin/vip-manager", "--etcd-password=hush", "--dcs-endpoints=" + urls}}, dropIn,
			"[Service]\nExecStart=\nExecStart=/usr/bin/vip-manager --etcd-password=hush --dcs-endpoints=" + urls + "\n", "set --dcs-endpoints=https://10.10.10.14:2379,"},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				m := g.World.Machines[fake.PgHosts[1]]
				m.Reloaded = map[string]host.Unit{c.unit: c.told}
				m.Lay(c.at, "root", "root", 0o600, c.says)
				was := m.Text(c.file)
				found := g.LookedAt()
				require.Contains(g.T, found, "endpoint list: "+c.file+" is not changed")
				require.Contains(g.T, found, " in "+c.at+" on "+fake.PgHosts[1])
				require.NotContains(g.T, found, "hush")

				r := g.Refusal(g.Operator(), fake.To(4, 5, 6), "references-editable")
				require.Equal(g.T, fake.PgHosts[1], r.Host)
				require.Contains(g.T, r.Found, " in "+c.at+" on "+fake.PgHosts[1])
				require.Contains(g.T, r.Found, "only 0 of them would be available voters")
				require.Contains(g.T, r.Hint.String(), c.advice)
				require.NotContains(g.T, r.Found+r.Hint.String(), "hush")

				// One of the three members can be removed, because two live endpoints remain.
				op := g.Operator()
				op.Runner.Waive = []string{"spare"}
				_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, was, m.Text(c.file), "a file that does not count is left alone")
				require.NotContains(g.T, op.Transcript(), "hush")
				variable, _, _ := strings.Cut(strings.TrimPrefix(c.advice, "set "), "=")
				require.Contains(g.T, g.LookedAt(), "remove "+variable+" from "+c.at)

				// Without the variable the file is in effect, and reloadConfig updates it.
				m.Reloaded = nil
				require.Contains(g.T, g.LookedAt(), "drift: "+c.file)
				g.Must(rollout.ReloadConfig{})
				require.NotEqual(g.T, was, m.Text(c.file))
			})
		})
	}
}

// If the refusal is waived, status reports a pending update, because the variable lists
// removed members.
func TestOverrideIsADebt(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.Reloaded = map[string]host.Unit{config.PatroniUnit: {Env: []string{"PATRONI_ETCD3_HOSTS=10.10.10.11:2379,10.10.10.12:2379"}}}
		for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}, membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()}} {
			op := g.Operator()
			op.Runner.Waive = []string{"spare", "references-editable:" + fake.PgHosts[1]}
			_, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
		}
		found := g.LookedAt()
		require.Contains(g.T, found, "pending update: the endpoint lists on "+fake.PgHosts[1])
		require.Contains(g.T, found, "references-editable: PATRONI_ETCD3_HOSTS in the unit patroni.service on 10.10.10.16 lists 10.10.10.11:2379, 10.10.10.12:2379")
		m.Reloaded = nil
		g.Must(rollout.ReloadConfig{})
		require.NotContains(g.T, g.LookedAt(), "pending update")
	})
}

// vip-manager uses the endpoint list that it was started with, regardless of later manual
// edits.
func TestOverriddenVIPManagerIsRestartedByHand(t *testing.T) {
	testenv.Slow(t)
	const envFile = "/etc/default/vip-manager"
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.Reloaded = map[string]host.Unit{config.VIPManagerUnit: {EnvFiles: []string{envFile}}}
		m.Lay(envFile, "root", "root", 0o600, "VIP_DCS_ENDPOINTS="+strings.Join(fake.ClientURLs(2, 3), ","))
		m.Files[envFile].Since = time.Now()
		p := membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}
		op := g.Operator()
		op.Runner.Waive = []string{"spare"}
		r := g.Refusal(op, p, "references-editable")
		require.Contains(g.T, r.Found, "was started before that file was changed")
		require.Contains(g.T, r.Hint.String(), "restart vip-manager")
		g.World.Mu.Lock()
		m.StartVIP(time.Now().Add(time.Second))
		g.World.Mu.Unlock()
		time.Sleep(15 * time.Second)
		op = g.Operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, fake.ClientURLs(2, 3), m.VIP.List)
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
		_, err = os.Stat(g.Operator().Site.StateDir().PendingUpdatesPath())
		require.ErrorIs(g.T, err, os.ErrNotExist, "nothing is owed")
	})
}

// A variable that points to another etcd cluster makes the client a client of that cluster. If
// the configuration file still points to this cluster, the run refuses so that a person can
// check.
func TestOverrideByAnotherEtcd(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.Reloaded = map[string]host.Unit{config.PatroniUnit: {Env: []string{"PATRONI_ETCD3_URL=https://postgres:hush@10.9.9.1:2379"}}}
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "references-editable")
		require.Contains(g.T, r.Found, "PATRONI_ETCD3_URL in the unit patroni.service on 10.10.10.16 lists 10.9.9.1:2379")
		text, err := config.EditPatroni([]byte(m.Text(config.PatroniPath)), []string{"https://10.9.9.2:2379"})
		require.NoError(g.T, err)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, string(text))
		op := g.Operator()
		_, err = op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, op.Transcript(), "lists 10.9.9.1:2379 and no member of this cluster")
		require.Equal(g.T, string(text), m.Text(config.PatroniPath))
	})
}

// A pending update is also recorded if one run removes all members that the client knew, or if
// an unreachable host is back before the run ends. A pending update for a host that is no
// longer in use is dropped.
func TestDebtsOfAMigration(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.Reloaded = map[string]host.Unit{config.PatroniUnit: {Env: []string{"PATRONI_ETCD3_HOSTS=10.10.10.11:2379,10.10.10.12:2379,10.10.10.13:2379"}}}
		away := g.World.Machines[fake.InfraHost]
		away.Reach = false
		op := g.Operator()
		op.Runner.Waive = []string{"references-editable:" + fake.PgHosts[1], "references-reachable:" + fake.InfraHost}
		op.On = func(r journal.Record) {
			if r.State == journal.Answered && r.Title == "transfer the leadership" {
				g.World.Mu.Lock()
				away.Reach = true
				g.World.Mu.Unlock()
			}
		}
		_, err := op.Do(fake.To(4, 5, 6))
		require.NoError(g.T, err, op.Transcript())
		require.ElementsMatch(g.T, []string{fake.InfraHost, fake.PgHosts[1]}, g.Operator().Site.StateDir().ReadPendingUpdates())
		require.Contains(g.T, g.LookedAt(), "pending update: the endpoint lists on "+fake.PgHosts[1])
		m.Reloaded = nil
		g.Must(rollout.ReloadConfig{})
		require.Empty(g.T, g.Operator().Site.StateDir().ReadPendingUpdates())

		require.NoError(g.T, os.WriteFile(g.Operator().Site.StateDir().PendingUpdatesPath(), []byte(fake.Hosts[0]+"\n"), 0o600))
		g.Must(rollout.ReloadConfig{})
		require.Empty(g.T, g.Operator().Site.StateDir().ReadPendingUpdates())
	})
}
