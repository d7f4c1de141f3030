package sop

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
)

// lookedAt returns the findings of status after a single observation.
func (g *ground) lookedAt() string {
	g.t.Helper()
	v, err := g.operator().Site.Observe(context.Background(), Scope{AllHosts: true})
	require.NoError(g.t, err)
	return strings.Join(ReportOf(v).Findings, "\n")
}

// For Patroni and vip-manager, variables in the unit override the configuration file. A change
// that would leave them without a live endpoint is refused before it starts. The refusal names
// the variable, its location and the value to set, and prints none of the secrets next to it.
func TestOverriddenClients(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const envFile, dropIn = "/etc/patroni_env.conf", "/etc/systemd/system/vip-manager.service.d/dcs.conf"
	bare := strings.ReplaceAll(strings.Join(clientURLs(1, 2, 3), ","), "https://", "")
	urls := strings.Join(clientURLs(1, 2, 3), ",")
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
			bubble(t, 3, func(g *ground) {
				g.withClients(3)
				m := g.w.machines[pgHosts[1]]
				m.told = map[string]host.Unit{c.unit: c.told}
				m.lay(c.at, "root", "root", 0o600, c.says)
				was := m.text(c.file)
				found := g.lookedAt()
				require.Contains(g.t, found, "endpoint list: "+c.file+" is not changed")
				require.Contains(g.t, found, " in "+c.at+" on "+pgHosts[1])
				require.NotContains(g.t, found, "hush")

				r := g.refusal(g.operator(), to(4, 5, 6), "references-editable")
				require.Equal(g.t, pgHosts[1], r.Host)
				require.Contains(g.t, r.Found, " in "+c.at+" on "+pgHosts[1])
				require.Contains(g.t, r.Found, "only 0 of them would be available voters")
				require.Contains(g.t, r.Hint, c.advice)
				require.NotContains(g.t, r.Found+r.Hint, "hush")

				// One of the three members can be removed, because two live endpoints remain.
				op := g.operator()
				op.Runner.Waive = []string{"spare"}
				_, err := op.do(RemoveMember{Host: hosts[0], Stamp: stampNow()})
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, was, m.text(c.file), "a file that does not count is left alone")
				require.NotContains(g.t, op.story(), "hush")
				variable, _, _ := strings.Cut(strings.TrimPrefix(c.advice, "set "), "=")
				require.Contains(g.t, g.lookedAt(), "remove "+variable+" from "+c.at)

				// Without the variable the file is in effect, and reloadConfig updates it.
				m.told = nil
				require.Contains(g.t, g.lookedAt(), "drift: "+c.file)
				g.must(ReloadConfig{})
				require.NotEqual(g.t, was, m.text(c.file))
			})
		})
	}
}

// If the refusal is waived, status reports a pending update, because the variable lists
// removed members.
func TestOverrideIsADebt(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		m := g.w.machines[pgHosts[1]]
		m.told = map[string]host.Unit{config.PatroniUnit: {Env: []string{"PATRONI_ETCD3_HOSTS=10.10.10.11:2379,10.10.10.12:2379"}}}
		for _, p := range []Procedure{AddMember{Host: hosts[3]}, RemoveMember{Host: hosts[0], Stamp: stampNow()}, RemoveMember{Host: hosts[1], Stamp: stampNow()}} {
			op := g.operator()
			op.Runner.Waive = []string{"spare", "references-editable:" + pgHosts[1]}
			_, err := op.do(p)
			require.NoError(g.t, err, op.story())
		}
		found := g.lookedAt()
		require.Contains(g.t, found, "pending update: the endpoint lists on "+pgHosts[1])
		require.Contains(g.t, found, "references-editable: PATRONI_ETCD3_HOSTS in the unit patroni.service on 10.10.10.16 lists 10.10.10.11:2379, 10.10.10.12:2379")
		m.told = nil
		g.must(ReloadConfig{})
		require.NotContains(g.t, g.lookedAt(), "pending update")
	})
}

// vip-manager uses the endpoint list that it was started with, regardless of later manual
// edits.
func TestOverriddenVIPManagerIsRestartedByHand(t *testing.T) {
	testenv.Slow(t)
	const envFile = "/etc/default/vip-manager"
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		m := g.w.machines[pgHosts[1]]
		m.told = map[string]host.Unit{config.VIPManagerUnit: {EnvFiles: []string{envFile}}}
		m.lay(envFile, "root", "root", 0o600, "VIP_DCS_ENDPOINTS="+strings.Join(clientURLs(2, 3), ","))
		m.files[envFile].since = time.Now()
		p := RemoveMember{Host: hosts[0], Stamp: stampNow()}
		op := g.operator()
		op.Runner.Waive = []string{"spare"}
		r := g.refusal(op, p, "references-editable")
		require.Contains(g.t, r.Found, "was started before that file was changed")
		require.Contains(g.t, r.Hint, "restart vip-manager")
		g.w.mu.Lock()
		m.startVIP(time.Now().Add(time.Second))
		g.w.mu.Unlock()
		time.Sleep(15 * time.Second)
		op = g.operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.do(p)
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, clientURLs(2, 3), m.vip.list)
		require.Equal(g.t, []string{pgHosts[0]}, g.bearers())
		_, err = os.Stat(g.operator().Site.debtsPath())
		require.ErrorIs(g.t, err, os.ErrNotExist, "nothing is owed")
	})
}

// A variable that points to another etcd cluster makes the client a client of that cluster. If
// the configuration file still points to this cluster, the run refuses so that a person can
// check.
func TestOverrideByAnotherEtcd(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		m := g.w.machines[pgHosts[1]]
		m.told = map[string]host.Unit{config.PatroniUnit: {Env: []string{"PATRONI_ETCD3_URL=https://postgres:hush@10.9.9.1:2379"}}}
		r := g.refusal(g.operator(), AddMember{Host: hosts[3]}, "references-editable")
		require.Contains(g.t, r.Found, "PATRONI_ETCD3_URL in the unit patroni.service on 10.10.10.16 lists 10.9.9.1:2379")
		text, err := config.EditPatroni([]byte(m.text(config.PatroniPath)), []string{"https://10.9.9.2:2379"})
		require.NoError(g.t, err)
		m.lay(config.PatroniPath, "postgres", "postgres", 0o640, string(text))
		op := g.operator()
		_, err = op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, op.story(), "lists 10.9.9.1:2379 and no member of this cluster")
		require.Equal(g.t, string(text), m.text(config.PatroniPath))
	})
}

// A pending update is also recorded if one run removes all members that the client knew, or if
// an unreachable host is back before the run ends. A pending update for a host that is no
// longer in use is dropped.
func TestDebtsOfAMigration(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		m := g.w.machines[pgHosts[1]]
		m.told = map[string]host.Unit{config.PatroniUnit: {Env: []string{"PATRONI_ETCD3_HOSTS=10.10.10.11:2379,10.10.10.12:2379,10.10.10.13:2379"}}}
		away := g.w.machines[infraHost]
		away.reach = false
		op := g.operator()
		op.Runner.Waive = []string{"references-editable:" + pgHosts[1], "references-reachable:" + infraHost}
		op.on = func(r Record) {
			if r.State == Answered && r.Title == "transfer the leadership" {
				g.w.mu.Lock()
				away.reach = true
				g.w.mu.Unlock()
			}
		}
		_, err := op.do(to(4, 5, 6))
		require.NoError(g.t, err, op.story())
		require.ElementsMatch(g.t, []string{infraHost, pgHosts[1]}, g.operator().Site.debts())
		require.Contains(g.t, g.lookedAt(), "pending update: the endpoint lists on "+pgHosts[1])
		m.told = nil
		g.must(ReloadConfig{})
		require.Empty(g.t, g.operator().Site.debts())

		require.NoError(g.t, os.WriteFile(g.operator().Site.debtsPath(), []byte(hosts[0]+"\n"), 0o600))
		g.must(ReloadConfig{})
		require.Empty(g.t, g.operator().Site.debts())
	})
}
