package observe_test

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// relocatedClients presents a fake host's Patroni and vip-manager under other units and paths.
type relocatedClients struct{ host.Host }

const (
	movedPatroniUnit, movedPatroni = "patroni@main.service", "/srv/main.yml"
	movedVIPUnit, movedVIP         = "floating-ip.service", "/etc/patroni/vip-manager.yml"
)

func swapped(name string) string {
	pairs := []string{movedPatroniUnit, config.PatroniUnit, movedPatroni, config.PatroniPath, movedVIPUnit, config.VIPManagerUnit, movedVIP, config.VIPManagerPath}
	if i := slices.Index(pairs, name); i >= 0 {
		return pairs[i^1]
	}
	return name
}

func (h relocatedClients) Look(ctx context.Context, q host.Question) (host.Facts, error) {
	q.Files, q.Units = slices.Clone(q.Files), slices.Clone(q.Units)
	for _, names := range [][]string{q.Files, q.Units} {
		for i := range names {
			names[i] = swapped(names[i])
		}
	}
	f, err := h.Host.Look(ctx, q)
	commands := map[string][]string{movedPatroniUnit: {"patroni", movedPatroni}, movedVIPUnit: {"vip-manager", "--config=" + movedVIP}}
	files, units := map[string]host.File{}, map[string]host.Unit{}
	for name, file := range f.Files {
		file.Real = swapped(file.Real)
		files[swapped(name)] = file
	}
	for name, u := range f.Units {
		u.Args = append(u.Args, commands[swapped(name)]...)
		units[swapped(name)] = u
	}
	const mainPID = 4000 // of the fake Patroni's unit; another process would not be sent a reload
	for unit, args := range commands {
		if slices.Contains(q.Processes, args[0]) {
			f.Processes = view.MergeFacts(f.Processes, map[string][]host.Process{args[0]: {{PID: mainPID, Unit: unit, Args: args}}})
		}
	}
	f.Files, f.Units = files, units
	return f, err
}

func (h relocatedClients) Do(ctx context.Context, act host.Act) error {
	switch a := act.(type) {
	case host.WriteFile:
		a.Path = swapped(a.Path)
		act = a
	case host.Systemctl:
		a.Unit = swapped(a.Unit)
		act = a
	}
	return h.Host.Do(ctx, act)
}

func requirePatroniLists(g *fake.Rig, h, file string, members ...string) {
	g.T.Helper()
	got, err := config.PatroniEndpoints([]byte(g.FileOn(h, file)))
	require.NoError(g.T, err)
	require.Equal(g.T, strings.Join(members, ":2379,")+":2379", strings.Join(got, ","))
}

func severitiesOf(g *fake.Rig, id string) (all []advice.Severity) {
	for _, d := range report.Diagnose(g.LookAtHosts(), advice.Caller{}) {
		if d.ID == id {
			all = append(all, d.Severity)
		}
	}
	return all
}

func TestClientsFoundByProcess(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		primary, replica := fake.Hosts[2], fake.Hosts[5] // only the replica is in a database group
		g.Write(fake.InventoryText(3, "", "") + "    postgres_cluster: { children: { replica: { hosts: { " + replica + ": {} } } } }\n")
		g.UpWith()
		g.Postgres("main", "10.10.10.99", primary, replica)
		g.Settle()
		for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, rollout.ReloadConfig{VIPs: true, Since: time.Now()}} {
			op := g.Operator()
			plain := op.Site.Hosts
			op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := plain(spec)
				if spec.Name == primary || spec.Name == replica {
					h = relocatedClients{h}
				}
				return h, err
			}
			_, err := op.Do(p)
			require.NoError(t, err, op.Transcript())
			require.False(t, slices.ContainsFunc(op.Records, func(r journal.Record) bool { return r.ActKind == plan.ActRestartEtcd }))
		}
		for _, h := range []string{replica, primary} {
			requirePatroniLists(g, h, config.PatroniPath, fake.Hosts[:4]...)
			require.Len(t, g.World.Machines[h].VIP.List, 4)
		}
	})
}

func TestClientsFoundOnAFormerHost(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, h := range fake.Hosts[:2] {
			g.World.Machines[h].Lay(config.PatroniPath, "root", "root", 0o600, "scope: pg\netcd3:\n  host: "+h+":2379\n")
		}
		require.Empty(t, severitiesOf(g, "endpoints-outdated"))
		g.Waive = []string{"spare"}
		g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		g.Waive = nil
		require.NotContains(t, g.Read(), fake.Hosts[0])
		g.Settle()
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		requirePatroniLists(g, fake.Hosts[0], config.PatroniPath, fake.Hosts[1:4]...)
		requirePatroniLists(g, fake.Hosts[1], config.PatroniPath, fake.Hosts[1])

		g.World.Machines[fake.Hosts[0]].Reach = false
		g.Settle()
		require.Contains(t, strings.Join(g.Must(membership.AddMember{Host: fake.Hosts[4]}).Plan.WarningTexts(), "\n"), fake.Hosts[0]+" has left the inventory")
		require.Equal(t, []advice.Severity{advice.SeverityInfo}, severitiesOf(g, "former-host-unreachable"))
		g.World.Machines[fake.Hosts[0]].Reach = true
		g.Must(rollout.ReloadConfig{})
		requirePatroniLists(g, fake.Hosts[0], config.PatroniPath, fake.Hosts[1:5]...)

		delete(g.World.Machines[fake.Hosts[0]].Files, config.PatroniPath)
		g.Must(rollout.ReloadConfig{})
		require.Empty(t, g.LookAtHosts().FormerHosts())
	})
}

func TestClientsFoundInFurtherFiles(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "") + "    apps: { hosts: { " + fake.Hosts[6] + ": { etcd_client_files: [/etc/app.env] } } }\n")
		g.UpWith()
		list := func(n int) string { return strings.Join(fake.Hosts[:n], ":2379,") + ":2379\n" }
		g.World.Machines[fake.Hosts[6]].Lay("/etc/app.env", "root", "root", 0o600, "ETCD="+list(3))
		g.World.Machines[fake.Hosts[0]].Lay("/etc/patroni/a.yml", "root", "root", 0o600, "etcd3:\n  hosts: 10.9.9.9:2379\n")
		g.World.Machines[fake.Hosts[0]].Lay("/etc/patroni/b.yml", "root", "root", 0o600, "etcd3:\n  hosts: "+list(3))
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(t, "ETCD="+list(4), g.FileOn(fake.Hosts[6], "/etc/app.env"))
		requirePatroniLists(g, fake.Hosts[0], "/etc/patroni/a.yml", "10.9.9.9")
		requirePatroniLists(g, fake.Hosts[0], "/etc/patroni/b.yml", fake.Hosts[:4]...)
		require.Equal(t, []advice.Severity{advice.SeverityWarning}, severitiesOf(g, "endpoints-without-member"))

		g.Write(strings.Replace(g.Read(), "/etc/app.env", "app.env", 1))
		require.Contains(t, strings.Join(g.LookAtHosts().Inventory.Faults, "\n"), "absolute paths")
	})
}

func TestClientsFoundByHostName(t *testing.T) {
	m := view.Member{PeerURLs: []string{"https://10.0.0.1:2380"}, ClientURLs: []string{"https://10.0.0.1:2379"}}
	v := view.View{Members: []view.Member{m}, Hosts: []view.HostView{{Name: "10.0.0.1", Facts: host.Facts{System: host.System{Hostname: "db1"}}}}}
	require.True(t, plan.ListsMember(v, []string{"db1:2379"}, "app", m))
	require.False(t, plan.ListsMember(v, []string{"db1:2479", "db2:2379"}, "app", m))
}

func TestClientsFoundAreRecordedWithoutResolvedSSHArguments(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.Write(fake.InventoryText(1, `, jump: bastion, ansible_ssh_common_args: "-J {{ jump }}", ansible_ssh_extra_args: "-o Compression=yes"`, ""))
		g.UpWith()
		g.World.Machines[fake.Hosts[0]].Lay(config.PatroniPath, "root", "root", 0o600, "etcd3:\n  host: "+fake.Hosts[0]+":2379\n")
		g.Must(rollout.ReloadConfig{})
		require.Equal(t, map[string]string{"ansible_ssh_common_args": "", "ansible_ssh_extra_args": "-o Compression=yes"}, g.Operator().Site.StateDir().ReadClientHosts()[0].SSHArgs)
	})
}
