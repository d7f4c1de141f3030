package sop

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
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
	for unit, args := range commands {
		if slices.Contains(q.Processes, args[0]) {
			f.Processes = kept(f.Processes, map[string][]host.Process{args[0]: {{PID: 9, Unit: unit, Args: args}}})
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

func (g *ground) requirePatroniLists(h, file string, members ...string) {
	g.t.Helper()
	got, err := config.PatroniEndpoints([]byte(g.fileOn(h, file)))
	require.NoError(g.t, err)
	require.Equal(g.t, strings.Join(members, ":2379,")+":2379", strings.Join(got, ","))
}

func (g *ground) severitiesOf(id string) (all []Severity) {
	for _, d := range Diagnose(g.lookAtHosts(), Caller{}) {
		if d.ID == id {
			all = append(all, d.Severity)
		}
	}
	return all
}

func TestClientsFoundByProcess(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		primary, replica := hosts[2], hosts[5] // only the replica is in a database group
		g.write(inventoryText(3, "", "") + "    postgres_cluster: { children: { replica: { hosts: { " + replica + ": {} } } } }\n")
		g.up()
		g.postgres("main", "10.10.10.99", primary, replica)
		g.settle()
		from := len(g.w.sent)
		for _, p := range []Procedure{AddMember{Host: hosts[3]}, ReloadConfig{VIPs: true, Since: time.Now()}} {
			op := g.operator()
			plain := op.Site.Hosts
			op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
				h, err := plain(spec)
				if spec.Name == primary || spec.Name == replica {
					h = relocatedClients{h}
				}
				return h, err
			}
			_, err := op.do(p)
			require.NoError(t, err, op.story())
			require.False(t, slices.ContainsFunc(op.records, func(r Record) bool { return r.ActKind == ActRestartEtcd }))
		}
		reloads := slices.DeleteFunc(slices.Clone(g.w.sent[from:]), func(s string) bool { return !strings.Contains(s, "reload patroni") })
		require.Len(t, reloads, 2)
		for i, h := range []string{replica, primary} {
			require.Contains(t, reloads[i], h)
			g.requirePatroniLists(h, config.PatroniPath, hosts[:4]...)
			require.Len(t, g.w.machines[h].vip.list, 4)
		}
	})
}

func TestClientsFoundOnAFormerHost(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		for _, h := range hosts[:2] {
			g.w.machines[h].lay(config.PatroniPath, "root", "root", 0o600, "scope: pg\netcd3:\n  host: "+h+":2379\n")
		}
		require.Empty(t, g.severitiesOf("endpoints-outdated"))
		g.waive = []string{"spare"}
		g.must(RemoveMember{Host: hosts[0], Stamp: stampNow()})
		g.waive = nil
		require.NotContains(t, g.read(), hosts[0])
		g.settle()
		g.must(AddMember{Host: hosts[3]})
		g.requirePatroniLists(hosts[0], config.PatroniPath, hosts[1:4]...)
		g.requirePatroniLists(hosts[1], config.PatroniPath, hosts[1])

		g.w.machines[hosts[0]].reach = false
		g.settle()
		require.Contains(t, strings.Join(g.must(AddMember{Host: hosts[4]}).Plan.Warnings, "\n"), hosts[0]+" has left the inventory")
		require.Equal(t, []Severity{SeverityInfo}, g.severitiesOf("former-host-unreachable"))
		g.w.machines[hosts[0]].reach = true
		g.must(ReloadConfig{})
		g.requirePatroniLists(hosts[0], config.PatroniPath, hosts[1:5]...)

		delete(g.w.machines[hosts[0]].files, config.PatroniPath)
		g.must(ReloadConfig{})
		require.Empty(t, formerHosts(g.lookAtHosts()))
	})
}

func TestClientsFoundInFurtherFiles(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.write(inventoryText(3, "", "") + "    apps: { hosts: { " + hosts[6] + ": { etcd_client_files: [/etc/app.env] } } }\n")
		g.up()
		list := func(n int) string { return strings.Join(hosts[:n], ":2379,") + ":2379\n" }
		g.w.machines[hosts[6]].lay("/etc/app.env", "root", "root", 0o600, "ETCD="+list(3))
		g.w.machines[hosts[0]].lay("/etc/patroni/a.yml", "root", "root", 0o600, "etcd3:\n  hosts: 10.9.9.9:2379\n")
		g.w.machines[hosts[0]].lay("/etc/patroni/b.yml", "root", "root", 0o600, "etcd3:\n  hosts: "+list(3))
		g.must(AddMember{Host: hosts[3]})
		require.Equal(t, "ETCD="+list(4), g.fileOn(hosts[6], "/etc/app.env"))
		g.requirePatroniLists(hosts[0], "/etc/patroni/a.yml", "10.9.9.9")
		g.requirePatroniLists(hosts[0], "/etc/patroni/b.yml", hosts[:4]...)
		require.Equal(t, []Severity{SeverityWarning}, g.severitiesOf("endpoints-without-member"))

		g.write(strings.Replace(g.read(), "/etc/app.env", "app.env", 1))
		require.Contains(t, strings.Join(g.lookAtHosts().Inventory.Faults, "\n"), "absolute paths")
	})
}

func TestClientsFoundByHostName(t *testing.T) {
	m := Member{PeerURLs: []string{"https://10.0.0.1:2380"}, ClientURLs: []string{"https://10.0.0.1:2379"}}
	v := View{Members: []Member{m}, Hosts: []HostView{{Name: "10.0.0.1", Facts: host.Facts{System: host.System{Hostname: "db1"}}}}}
	require.True(t, v.listNames([]string{"db1:2379"}, "app", m))
	require.False(t, v.listNames([]string{"db1:2479", "db2:2379"}, "app", m))
}

func TestClientsFoundAreRecordedWithoutResolvedSSHArguments(t *testing.T) {
	bubble(t, 1, func(g *ground) {
		g.write(inventoryText(1, `, jump: bastion, ansible_ssh_common_args: "-J {{ jump }}", ansible_ssh_extra_args: "-o Compression=yes"`, ""))
		g.up()
		g.w.machines[hosts[0]].lay(config.PatroniPath, "root", "root", 0o600, "etcd3:\n  host: "+hosts[0]+":2379\n")
		g.must(ReloadConfig{})
		require.Equal(t, map[string]string{"ansible_ssh_common_args": "", "ansible_ssh_extra_args": "-o Compression=yes"}, g.operator().Site.clientHosts()[0].SSHArgs)
	})
}
