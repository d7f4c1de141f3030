package step_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/version"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/step"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Clients are updated after the new member has become a voter, the PostgreSQL replica first.
// No client is restarted.
func TestAddMemberWithClients(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		before, from := g.ClientFiles(), len(g.World.Sent)
		pids := []int{g.World.Machines[fake.PgHosts[0]].VIP.Pid, g.World.Machines[fake.PgHosts[1]].VIP.Pid}
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		g.ClientsName(before, 1, 2, 3, 4)
		require.Equal(g.T, "victoria", g.World.Machines[fake.InfraHost].File("/infra/targets/etcd/etcd-4.yml").Owner)
		require.Equal(g.T, "# etcd-4 @ 10.10.10.14\n- labels: { ip: 10.10.10.14 , ins: etcd-4 , cls: etcd }\n  targets: [ 10.10.10.14:2379 ]\n", g.Content(fake.InfraHost, "/infra/targets/etcd/etcd-4.yml"))
		for i, h := range fake.PgHosts {
			m := g.World.Machines[h]
			require.Equal(g.T, pids[i], m.VIP.Pid, "its list is long enough")
			require.Equal(g.T, before[h+config.PatroniPath], m.Patroni.Read, "Patroni was not reloaded")
			f := m.File(config.VIPManagerPath)
			require.Equal(g.T, []any{"root", "postgres", os.FileMode(0o600)}, []any{f.Owner, f.Group, f.Mode})
		}
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
		require.Equal(g.T, 1, pg.Timeline)
		var order []string
		for _, s := range g.World.Sent[from:] {
			if strings.HasPrefix(s, "promote") || strings.Contains(s, "patroni") || strings.Contains(s, "vip-manager") {
				order = append(order, strings.Fields(s)[0]+" "+s[strings.LastIndex(s, " ")+1:])
			}
		}
		require.Equal(g.T, "promote", strings.Fields(order[0])[0])
		require.Equal(g.T, []string{"write " + fake.InfraHost, "write " + fake.PgHosts[1], "write " + fake.PgHosts[0], "write " + fake.PgHosts[1], "write " + fake.PgHosts[0]}, order[1:])
		require.NotContains(g.T, op.Transcript(), "hush")
		g.NothingToDo(membership.AddMember{Host: fake.Hosts[3]})
		g.NothingToDo(rollout.ReloadConfig{})
	})
}

func TestReloadConfigReloadsTheReplicaFirst(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.ShortenPatroniLists(fake.PgHosts...)
		from, op := len(g.World.Sent), g.Operator()
		g.MustAs(op, rollout.ReloadConfig{})
		var order []string
		for _, s := range g.Acts(from) {
			if strings.Contains(s, "patroni") {
				order = append(order, strings.Fields(s)[0]+" "+s[strings.LastIndex(s, " ")+1:])
			}
		}
		primary, replica := fake.PgHosts[0], fake.PgHosts[1]
		require.Equal(g.T, []string{"write " + replica, "systemctl " + replica, "write " + primary, "systemctl " + primary}, order)
		require.Equal(g.T, g.Content(primary, config.PatroniPath), g.World.Machines[primary].Patroni.Read)
		require.Contains(g.T, op.Transcript(), "has not contacted etcd since", "it waits for Patroni's next turn")
	})
}

// Clients are updated before a member is removed.
func TestRemoveMemberWithClients(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.WithClients(4)
		before, from := g.ClientFiles(), len(g.World.Sent)
		p := membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()}
		g.Must(p)
		g.ClientsName(before, 1, 2, 4)
		gone := slices.IndexFunc(g.World.Sent, func(s string) bool { return strings.HasPrefix(s, "remove at") })
		for i, s := range g.World.Sent {
			if i >= from && (strings.Contains(s, "patroni") || strings.Contains(s, "vip-manager") || strings.Contains(s, "/infra/")) {
				require.Less(g.T, i, gone, s)
			}
		}
		require.NotContains(g.T, strings.Join(g.World.Sent[from:], "\n"), "restart vip-manager", "two of its list live")
		g.NothingToDo(p)
		// Remove two more members of vip-manager's running list, so that it must be restarted.
		// A PostgreSQL host can also run a member.
		g.Must(membership.AddMember{Host: fake.PgHosts[0]})
		g.Must(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
		from = len(g.World.Sent)
		op := g.Operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, 2, strings.Count(strings.Join(g.World.Sent[from:], "\n"), "restart vip-manager"))
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
	})
}

// A vip-manager with too few live endpoints is restarted. The host that holds the VIP is last.
func TestSpentListIsRestarted(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		old := []string{"https://10.10.10.18:2379", fake.ClientURLs(1)[0]}
		for _, h := range fake.PgHosts {
			m := g.World.Machines[h]
			text, err := config.EditVIPManager([]byte(m.Text(config.VIPManagerPath)), old)
			require.NoError(g.T, err)
			m.Lay(config.VIPManagerPath, "root", "postgres", 0o600, string(text))
			m.VIP.List = old
		}
		double := 0
		g.World.Hazards = func(_, what string) fake.Fault {
			n := 0
			for _, m := range g.World.Machines {
				if m.Addrs[fake.VIP] {
					n++
				}
			}
			double = max(double, n)
			return fake.Fault{}
		}
		from := len(g.World.Sent)
		g.Must(rollout.ReloadConfig{})
		require.Equal(g.T, []string{
			"write /etc/default/vip-manager.yml on " + fake.PgHosts[1], "systemctl restart vip-manager.service on " + fake.PgHosts[1],
			"write /etc/default/vip-manager.yml on " + fake.PgHosts[0], "systemctl restart vip-manager.service on " + fake.PgHosts[0],
		}, g.Acts(from))
		require.Equal(g.T, 1, double, "the VIP is never on two hosts")
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
		for _, h := range fake.PgHosts {
			require.Equal(g.T, fake.ClientURLs(1, 2, 3), g.World.Machines[h].VIP.List)
		}
		g.NothingToDo(rollout.ReloadConfig{})
	})
}

// vip-manager's running list can differ from its file. It is restarted for that difference
// only on request.
func TestRunningListIsRemembered(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, fake.ClientURLs(1, 2, 3), g.World.Machines[fake.PgHosts[0]].VIP.List)
		g.NothingToDo(rollout.ReloadConfig{})
		g.Must(rollout.ReloadConfig{VIPs: true})
		for _, h := range fake.PgHosts {
			require.Equal(g.T, fake.ClientURLs(1, 2, 3, 4), g.World.Machines[h].VIP.List)
		}
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
		g.NothingToDo(rollout.ReloadConfig{VIPs: true})
	})
}

// Another admin host has no record of the edits made from this one. If the file is newer than
// the process, the running list is unknown.
func TestUnknownRunningListIsReplaced(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, os.Remove(g.Operator().Site.StateDir().ClientRecordPath()))
		g.NothingToDo(rollout.ReloadConfig{})
		p := membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}
		g.Must(p)
		for _, h := range fake.PgHosts {
			require.Equal(g.T, fake.ClientURLs(2, 3, 4), g.World.Machines[h].VIP.List)
		}
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
		g.NothingToDo(p)
		g.NothingToDo(rollout.ReloadConfig{})
	})
}

func TestVIPRuns(t *testing.T) {
	file := func(urls ...string) []byte { return []byte(fake.VIPText("pg", "pg-1", fake.VIP, urls)) }
	const a, b, c = "https://10.0.0.1:2379", "https://10.0.0.2:2379", "https://10.0.0.3:2379"
	seen := func(pid int, content []byte, edits ...view.VIPEdit) view.View {
		v := view.View{Hosts: []view.HostView{{Name: "h", Facts: host.Facts{BootID: "boot", Files: map[string]host.File{config.VIPManagerPath: {Exists: true, Content: content}},
			Units: map[string]host.Unit{config.VIPManagerUnit: {Active: "active", PID: pid}}}}}}
		v.Admin.Clients.VIP = map[string][]view.VIPEdit{"h": edits}
		return v
	}
	first := view.VIPEdit{BootID: "boot", PID: 7, Before: []string{a}, After: []string{a, b}}
	second := view.VIPEdit{BootID: "boot", PID: 8, Before: []string{a, b}, After: []string{b, c}}
	require.Equal(t, []string{a}, step.VIPRunningEndpoints(seen(7, file(a)), "h"), "nothing is known: the file is believed")
	require.Equal(t, []string{a}, step.VIPRunningEndpoints(seen(7, file(a, b), first), "h"), "it is older than the edit")
	require.Equal(t, []string{a, b}, step.VIPRunningEndpoints(seen(9, file(a, b), first), "h"), "it is younger")
	require.Equal(t, []string{a, b}, step.VIPRunningEndpoints(seen(8, file(b, c), first, second), "h"), "it is between two")
	require.Equal(t, []string{b, c}, step.VIPRunningEndpoints(seen(9, file(b, c), first, second), "h"))
	require.Equal(t, []string{b}, step.VIPRunningEndpoints(seen(9, file(a, b), first, second), "h"), "somebody else has edited it since: what both have")
	other := second
	other.BootID = "another"
	require.Equal(t, []string{b, c}, step.VIPRunningEndpoints(seen(8, file(b, c), first, other), "h"), "the same number after a reboot is another process")
}

// If the VIP does not come back with the new list, or vip-manager exits, the run rolls back to
// the old list and reports that.
func TestVIPIsPutBack(t *testing.T) {
	testenv.Slow(t)
	for name, ail := range map[string]func(v *fake.VIPManager, endpoint string){
		"hears nothing": func(v *fake.VIPManager, endpoint string) { v.Rejects = endpoint },
		"ends":          func(v *fake.VIPManager, endpoint string) { v.Dies = endpoint },
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.SpentList()
				m := g.World.Machines[fake.PgHosts[0]]
				ail(m.VIP, fake.ClientURLs(2)[0])
				before := g.ClientFiles()
				op := g.Operator()
				_, err := op.Do(rollout.ReloadConfig{})
				require.ErrorContains(g.T, err, "was rolled back to its old endpoints", op.Transcript())
				require.Equal(g.T, before[fake.PgHosts[0]+config.VIPManagerPath], g.Content(fake.PgHosts[0], config.VIPManagerPath))
				require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers(), op.Transcript())
				require.True(g.T, m.VIP.On)
				require.Equal(g.T, fake.ClientURLs(1, 2, 3), g.World.Machines[fake.PgHosts[1]].VIP.List, "the other host's is as it should be")
				ail(m.VIP, "")
				g.Must(rollout.ReloadConfig{})
				require.Equal(g.T, fake.ClientURLs(1, 2, 3), m.VIP.List)
				require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
				g.NothingToDo(rollout.ReloadConfig{})
			})
		})
	}
}

// A rollback whose write has failed is recorded already.
func TestRetriedVIPRollbackWritesTheOldList(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		m := g.World.Machines[fake.PgHosts[0]]
		m.VIP.Dies = fake.ClientURLs(2)[0]
		before := m.Text(config.VIPManagerPath)
		_, err := g.Operator().Do(rollout.ReloadConfig{})
		require.ErrorContains(t, err, "was rolled back to its old endpoints")

		// This is the state after a failed write: the new list, and vip-manager has exited.
		edited, err := config.EditVIPManager([]byte(before), fake.ClientURLs(1, 2, 3))
		require.NoError(t, err)
		m.Lay(config.VIPManagerPath, "root", "postgres", 0o600, string(edited))
		m.StartVIP(time.Now())
		_, err = g.Operator().Do(rollout.ReloadConfig{})
		require.ErrorContains(t, err, "was rolled back to its old endpoints")
		require.Equal(t, before, m.Text(config.VIPManagerPath))
		require.Equal(t, []string{m.Name}, g.Bearers())
	})
}

// An edit that no run has seen in use can be rolled back by a later run.
func TestDeferredVIPRestartIsRolledBack(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[0]]
		before := m.Text(config.VIPManagerPath)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		g.Must(membership.AddMember{Host: fake.Hosts[4]})
		m.VIP.Rejects = "https://" + fake.Hosts[3] + ":2379"
		_, err := g.Operator().Do(rollout.ReloadConfig{VIPs: true})
		require.ErrorContains(t, err, "was rolled back to its old endpoints")
		require.Equal(t, before, m.Text(config.VIPManagerPath))
	})
}

func TestFailedVIPManagerIsNotStarted(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.VIP.Dies = fake.ClientURLs(1)[0]
		m.StartVIP(time.Now())
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		g.NothingToDo(rollout.ReloadConfig{})
		require.Contains(t, m.Text(config.VIPManagerPath), fake.Hosts[3])
	})
}

// If a check fails after vip-manager's file was written, vip-manager is not restarted. The
// running process still manages the VIP.
func TestVIPManagerIsLeftRunning(t *testing.T) {
	testenv.Slow(t)
	for safeguard, spoil := range map[string]func(g *fake.Rig, m *fake.Machine){
		"vip-manager-file": func(_ *fake.Rig, m *fake.Machine) {
			m.Lay(config.VIPManagerPath, "root", "postgres", 0o600, strings.Replace(m.Text(config.VIPManagerPath), fake.VIP, "nowhere", 1))
		},
		"living-endpoints": func(g *fake.Rig, _ *fake.Machine) {
			g.World.Machines[fake.Hosts[1]].PowerOff()
			g.World.Machines[fake.Hosts[2]].PowerOff()
		},
	} {
		t.Run(safeguard, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.SpentList()
				op := g.Operator()
				op.On = func(r journal.Record) {
					if r.State == journal.Done && r.StepID == plan.StepRefreshVIPManager {
						spoil(g, g.World.Machines[r.Host])
					}
				}
				from := len(g.World.Sent)
				g.Refused(op, rollout.ReloadConfig{}, safeguard)
				require.Equal(g.T, []string{"write /etc/default/vip-manager.yml on " + fake.PgHosts[1]}, g.Acts(from))
			})
		})
	}
}

// The host that holds the VIP is restarted last, regardless of the roles in the inventory, and
// even if no Patroni reports the leader.
func TestVIPHolderComesLast(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		pg := g.World.Machines[fake.PgHosts[0]].Patroni.Pg
		pg.Leader = fake.PgHosts[1]
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Patroni.Silent = true
		}
		require.Equal(g.T, fake.PgHosts[1:], g.Bearers())
		from := len(g.World.Sent)
		g.Must(rollout.ReloadConfig{})
		require.Equal(g.T, []string{"systemctl restart vip-manager.service on " + fake.PgHosts[0], "systemctl restart vip-manager.service on " + fake.PgHosts[1]},
			slices.DeleteFunc(g.Acts(from), func(s string) bool { return !strings.HasPrefix(s, "systemctl") }))
		require.Equal(g.T, fake.PgHosts[1:], g.Bearers())
	})
}

// A run that is killed before or during the rollback is run again. The VIP must end up on the
// leader, whether or not the cause was fixed.
func TestKilledWhilePuttingBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, c := range []struct{ mended, ends bool }{{false, false}, {true, false}, {false, true}, {true, true}} {
		mended := c.mended
		t.Run(fmt.Sprintf("mended %v, ends %v", c.mended, c.ends), func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.SpentList()
				if v := g.World.Machines[fake.PgHosts[0]].VIP; c.ends {
					v.Dies = fake.ClientURLs(2)[0]
				} else {
					v.Rejects = fake.ClientURLs(2)[0]
				}
				whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
				points := 0
				op := whole.Operator()
				op.Runner.Point = func(engine.Point) { points++ }
				_, err := op.Do(rollout.ReloadConfig{})
				require.Error(g.T, err)
				for _, n := range fake.SweepPoints(g, points) {
					cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(n)))
					op := cut.Operator()
					died, at, err := op.DieAt(n, rollout.ReloadConfig{})
					require.NoError(g.T, err)
					require.True(g.T, died)
					again := cut.Operator()
					if mended {
						cut.World.Machines[fake.PgHosts[0]].VIP.Rejects, cut.World.Machines[fake.PgHosts[0]].VIP.Dies = "", ""
					}
					_, err = again.Do(rollout.ReloadConfig{})
					if mended && err != nil {
						// The rerun found that vip-manager had exited, and rolled it back first.
						require.True(g.T, c.ends)
						require.ErrorContains(g.T, err, "rolled back to its old endpoints")
						require.Equal(g.T, []string{fake.PgHosts[0]}, cut.Bearers())
						again = cut.Operator()
						_, err = again.Do(rollout.ReloadConfig{})
					}
					if mended {
						require.NoError(g.T, err, "%+v\n%s", at, again.Transcript())
						require.Equal(g.T, fake.ClientURLs(1, 2, 3), cut.World.Machines[fake.PgHosts[0]].VIP.List, "%+v", at)
						cut.NothingToDo(rollout.ReloadConfig{})
					} else {
						require.ErrorContains(g.T, err, "rolled back to its old endpoints", "%+v\n%s", at, again.Transcript())
					}
					cut.Settle()
					require.Equal(g.T, []string{fake.PgHosts[0]}, cut.Bearers(), "%+v\n%s", at, again.Transcript())
					require.NoError(g.T, os.RemoveAll(cut.Dir))
				}
			})
		})
	}
}

// A client whose file lists another etcd cluster is not changed, regardless of the inventory.
func TestForeignClientsAreLeftAlone(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		for p, edit := range map[string]func([]byte, []string) ([]byte, error){config.PatroniPath: config.EditPatroni, config.VIPManagerPath: config.EditVIPManager} {
			text, err := edit([]byte(m.Text(p)), []string{"https://10.9.9.1:2379", "https://10.9.9.2:2379"})
			require.NoError(g.T, err)
			m.Lay(p, "postgres", "postgres", 0o640, string(text))
		}
		before, from := g.ClientFiles(), len(g.World.Sent)
		op := g.Operator()
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, op.Transcript(), "is not changed")
		for _, s := range g.Acts(from) {
			require.NotContains(g.T, s, fake.PgHosts[1])
		}
		require.Equal(g.T, before[fake.PgHosts[1]+config.PatroniPath], g.Content(fake.PgHosts[1], config.PatroniPath))
		require.Equal(g.T, before[fake.PgHosts[1]+config.VIPManagerPath], g.Content(fake.PgHosts[1], config.VIPManagerPath))
	})
}

// The run never contacts a member's host that is not in the inventory, so it does not report
// that host as down.
func TestUnlistedHostIsNotCalledDown(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Write(strings.Replace(g.Read(), "        10.10.10.12: { etcd_seq: 2 } # host 2\n", "", 1))
		for safeguard, p := range map[string]plan.Procedure{"references-reachable": membership.AddMember{Host: fake.Hosts[3]}, "reachable": maintenance.Restart{Since: time.Now()}} {
			op := g.Operator()
			op.Runner.Waive = []string{"inventory-agrees"}
			r := g.Refusal(op, p, safeguard)
			require.Equal(g.T, "10.10.10.12 is not in the inventory", r.Found)
			require.Contains(g.T, r.Hint.String(), "add it to the inventory")
		}
	})
}

// An unreachable client is named in the refusal and can be waived by host. It is then recorded
// as a pending update and shown by status. It is updated later, even if all members that it
// knew are gone.
func TestUnreachableClientIsADebt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.Reach = false
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "references-reachable")
		require.Equal(g.T, fake.PgHosts[1], r.Host)
		waived := func(p plan.Procedure, more ...string) {
			op := g.Operator()
			op.Runner.Waive = append(more, "references-reachable:"+fake.PgHosts[1])
			_, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
		}
		waived(membership.AddMember{Host: fake.Hosts[3]})
		for _, i := range []int{0, 1, 2} {
			waived(membership.RemoveMember{Host: fake.Hosts[i], Stamp: fake.StampNow()}, "spare")
		}
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Equal(g.T, []string{fake.PgHosts[1]}, v.Admin.PendingUpdates)
		require.Contains(g.T, strings.Join(report.ReportOf(v).Findings, "\n"), "pending update: the endpoint lists on "+fake.PgHosts[1])
		m.Reach = true
		v, err = g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(report.ReportOf(v).Findings, "\n"), "drift: /etc/patroni/patroni.yml on "+fake.PgHosts[1])
		op := g.Operator()
		_, err = op.Do(rollout.ReloadConfig{})
		require.NoError(g.T, err, op.Transcript())
		got, err := config.PatroniEndpoints([]byte(g.Content(fake.PgHosts[1], config.PatroniPath)))
		require.NoError(g.T, err)
		require.Equal(g.T, []string{"10.10.10.14:2379"}, got)
		v, err = g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Empty(g.T, v.Admin.PendingUpdates)
	})
}

// Even a run with an empty plan records and clears pending updates. The previous run may have
// been killed at its very end, or a person may have edited the file.
func TestDebtsWithNothingToDo(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		debts := g.Operator().Site.StateDir().ReadPendingUpdates
		m := g.World.Machines[fake.PgHosts[1]]
		m.Reach = false
		for range 2 {
			op := g.Operator()
			op.Runner.Waive = []string{"references-reachable:" + fake.PgHosts[1]}
			_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
			require.NoError(g.T, err, op.Transcript())
			require.Equal(g.T, []string{fake.PgHosts[1]}, debts())
			require.NoError(g.T, os.Remove(op.Site.StateDir().PendingUpdatesPath())) // as if the run had been killed before recording it
		}
		m.Reach = true
		g.Must(rollout.ReloadConfig{})
		require.NoError(g.T, os.WriteFile(g.Operator().Site.StateDir().PendingUpdatesPath(), []byte(fake.PgHosts[1]+"\n"), 0o600))
		require.True(g.T, g.Must(rollout.ReloadConfig{}).Plan.Empty())
		require.Empty(g.T, debts())
	})
}

// If a member rejects a client's handshake, the run refuses before any change. A file that
// cannot be edited automatically is left for manual editing.
func TestClientsThatCannotFollow(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		m.Distrust["10.10.10.12:2379"] = "remote error: tls: unknown certificate authority"
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "client-reaches")
		require.Equal(g.T, fake.PgHosts[1], r.Host)
		require.Contains(g.T, r.Found, "unknown certificate authority")
		delete(m.Distrust, "10.10.10.12:2379")

		shared := strings.Replace(m.Text(config.PatroniPath), "etcd3:", "x-etcd: &dcs", 1) + "etcd3: *dcs\n"
		was := m.Text(config.PatroniPath)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, shared)
		r = g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "references-editable")
		require.Contains(g.T, r.Found, "etcd3.hosts comes from a YAML alias")

		text := strings.Replace(was, "hosts: '10", "hosts: &h '10", 1)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, text)
		r = g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "references-editable")
		require.Equal(g.T, fake.PgHosts[1], r.Host)
		op := g.Operator()
		op.Runner.Waive = []string{"references-editable:" + fake.PgHosts[1]}
		res, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, text, m.Text(config.PatroniPath))
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Equal(g.T, []string{fake.PgHosts[1]}, v.Admin.PendingUpdates, "%s", res.Plan.Text(res.View))
		require.Contains(g.T, strings.Join(report.ReportOf(v).Findings, "\n"), "references-editable")
	})
}

// A client that reaches its local member only through the loopback address is locked out when
// that member is removed. Other changes do not affect it.
func TestClientOfTheMemberOnItsHost(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		own := fake.PgHosts[1]
		g.Must(membership.AddMember{Host: own})
		m := g.World.Machines[own]
		text, err := config.EditPatroni([]byte(m.Text(config.PatroniPath)), []string{"127.0.0.1:2379"})
		require.NoError(g.T, err)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, string(text))
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, string(text), m.Text(config.PatroniPath))
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.True(g.T, slices.ContainsFunc(plan.ClientLogins(v), func(c plan.ClientCredentials) bool { return c.Key() == own+":"+config.PatroniPath }), "it needs a user as others do")
		require.True(g.T, slices.ContainsFunc(plan.KnownClients(v), func(c plan.ClientTLS) bool { return c.Host == own && c.Kind == view.PatroniConf }), "it has to trust a new CA as others do")

		p := membership.RemoveMember{Host: own, Stamp: fake.StampNow()}
		r := g.Refusal(g.Operator(), p, "references-editable")
		require.Equal(g.T, own, r.Host)
		require.Contains(g.T, r.Found, "the member on the same host")
		op := g.Operator()
		op.Runner.Waive = []string{"references-editable:" + own}
		_, err = op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		v, err = g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(report.ReportOf(v).Findings, "\n"), "references-editable: /etc/patroni/patroni.yml lists 127.0.0.1:2379")
	})
}

// If a reload disturbs PostgreSQL, the run stops before it changes the primary.
func TestUnhealthyPostgres(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, upset := range map[string]func(p *fake.Postgres, m *fake.Machine){
		"now the leader": func(p *fake.Postgres, m *fake.Machine) { p.Leader = m.Name; p.Timeline++ },
		"is on timeline": func(p *fake.Postgres, _ *fake.Machine) { p.Timeline++ },
		"not answer":     func(_ *fake.Postgres, m *fake.Machine) { m.Patroni.Silent = true },
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3).Upset = upset
				g.ShortenPatroniLists(fake.PgHosts...)
				old := g.Content(fake.PgHosts[0], config.PatroniPath)
				op := g.Operator()
				_, err := op.Do(rollout.ReloadConfig{})
				require.ErrorContains(g.T, err, name, op.Transcript())
				require.Equal(g.T, old, g.Content(fake.PgHosts[0], config.PatroniPath), "the primary's file is as it was")
			})
		})
	}
}

// A failover while a member joins is not attributed to the later update.
func TestFailoverBeforeTheUpdate(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State == journal.Done && r.Title == "promote to voter" {
				g.World.Mu.Lock()
				pg.Leader, pg.Timeline = fake.PgHosts[1], 2
				g.World.Mu.Unlock()
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, 2, pg.Timeline, "there was one")
	})
}

// A file that needs manual editing is reported even if the plan is empty.
func TestReloadTellsOfWhatItCannotEdit(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		m := g.World.Machines[fake.PgHosts[1]]
		text, err := config.EditPatroni([]byte(m.Text(config.PatroniPath)), fake.ClientURLs(1))
		require.NoError(g.T, err)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, strings.Replace(string(text), "hosts: '10", "hosts: &h '10", 1))
		for _, c := range []struct {
			only []string
			told bool
		}{{nil, true}, {[]string{fake.PgHosts[1]}, true}, {[]string{"patroni.yml"}, true}, {[]string{fake.PgHosts[0]}, false}} {
			op := g.Operator()
			res, err := op.Do(rollout.ReloadConfig{Only: c.only})
			require.NoError(g.T, err)
			require.True(g.T, res.Plan.Empty())
			require.Equal(g.T, c.told, strings.Contains(op.Transcript(), "the endpoint list is not updated"), "%v\n%s", c.only, op.Transcript())
		}
	})
}

// A replica that was already on an old timeline before the reload does not stop the run.
func TestReplicaOnAnOldTimeline(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3).Timeline = 2
		g.World.Machines[fake.PgHosts[1]].Patroni.Behind = 1
		g.ShortenPatroniLists(fake.PgHosts...)
		g.Must(rollout.ReloadConfig{})
	})
}

// An etcdctl environment that uses the local member by default has no endpoint list to edit.
func TestEnvironmentWithoutEndpoints(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		const text = "export ETCDCTL_CACERT=/etc/etcd/ca.crt\n"
		g.World.Machines[fake.Hosts[1]].Lay(config.EnvPath, "root", "root", 0o644, text)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Equal(g.T, text, g.Content(fake.Hosts[1], config.EnvPath))
	})
}

// Without a PostgreSQL leader the run refuses, because it could not check whether it did
// harm.
func TestLeaderlessPostgres(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3).Leader = ""
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "postgres-sound")
		require.Contains(g.T, r.Found, "there is no leader in pg-test")
		g.NothingToDo(rollout.ReloadConfig{})
	})
}

// If a restart is needed, vip-manager version 1 is refused, and the refusal names the version.
// A vip-manager that reports no version is accepted only on the host that holds the VIP.
func TestVIPManagerVersions(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		for _, h := range fake.PgHosts {
			g.World.Machines[h].Programs[config.VIPManagerBin] = ""
		}
		r := g.Refusal(g.Operator(), rollout.ReloadConfig{}, "vip-manager-version")
		require.Equal(g.T, fake.PgHosts[1], r.Host, "the VIP is not there to show that it works")
		g.World.Machines[fake.PgHosts[1]].Programs[config.VIPManagerBin] = "1.0.2"
		r = g.Refusal(g.Operator(), rollout.ReloadConfig{}, "vip-manager-version")
		require.Contains(g.T, r.Found, "1.0.2")
		delete(g.World.Machines[fake.PgHosts[1]].Programs, config.VIPManagerBin)
		g.World.Machines[fake.PgHosts[1]].Programs[config.VIPManagerBin+"2"] = "3.0.0"
		g.Must(rollout.ReloadConfig{})
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
	})
	// A vip-manager that is not running is not started, and its version is not checked.
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		m := g.World.Machines[fake.PgHosts[1]]
		m.VIP.On, m.VIP.Enabled, m.VIP.Pid, m.Programs[config.VIPManagerBin] = false, false, 0, "1.0.2"
		g.Must(rollout.ReloadConfig{})
		require.False(g.T, m.VIP.On)
		got, err := config.VIPManagerEndpoints([]byte(m.Text(config.VIPManagerPath)))
		require.NoError(g.T, err)
		require.ElementsMatch(g.T, fake.ClientURLs(1, 2, 3), got)
	})
}

// reloadConfig restores the VIP of a vip-manager that lost it because all its endpoints are
// dead.
func TestBlindVIPManagerIsRepaired(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		dead := []string{"https://10.10.10.18:2379", "https://10.10.10.19:2379"}
		for _, h := range fake.PgHosts {
			m := g.World.Machines[h]
			m.Addrs[fake.VIP] = false
			text, err := config.EditVIPManager([]byte(m.Text(config.VIPManagerPath)), append(slices.Clone(dead), fake.ClientURLs(1)...))
			require.NoError(g.T, err)
			m.Lay(config.VIPManagerPath, "root", "postgres", 0o600, string(text))
			m.VIP.List = dead
		}
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Contains(g.T, strings.Join(report.ReportOf(v).Findings, "\n"), "vip: the VIP 10.10.10.2 is not on "+fake.PgHosts[0])
		g.Must(rollout.ReloadConfig{})
		require.Equal(g.T, []string{fake.PgHosts[0]}, g.Bearers())
	})
}

func TestReloadOnlyKinds(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		m := g.World.Machines[fake.PgHosts[0]]
		text, err := config.EditPatroni([]byte(m.Text(config.PatroniPath)), fake.ClientURLs(1))
		require.NoError(g.T, err)
		m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, string(text))
		delete(g.World.Machines[fake.InfraHost].Files, "/infra/targets/etcd/etcd-2.yml")
		for _, c := range []struct {
			only string
			acts int
		}{{"etcd.conf", 0}, {"patronictl.yml", 0}, {"patroni.yml", 2}, {"targets", 1}, {fake.PgHosts[1], 2}, {"vip-manager.yml", 2}} {
			from := len(g.World.Sent)
			g.Must(rollout.ReloadConfig{Only: []string{c.only}})
			require.Len(g.T, g.Acts(from), c.acts, c.only)
		}
		require.True(g.T, bytes.Contains([]byte(g.Content(fake.InfraHost, "/infra/targets/etcd/etcd-2.yml")), []byte("etcd-2")))
		g.NothingToDo(rollout.ReloadConfig{})
	})
}

// A run recovers from a lost response to any change on a client's host. It checks whether the
// change took effect, and repeats the change if that cannot be observed.
func TestClientAnswersLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.SpentList()
		for _, h := range fake.PgHosts {
			m := g.World.Machines[h]
			text, err := config.EditPatroni([]byte(m.Text(config.PatroniPath)), fake.ClientURLs(1))
			require.NoError(g.T, err)
			m.Lay(config.PatroniPath, "postgres", "postgres", 0o640, string(text))
		}
		whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
		from := len(whole.World.Sent)
		whole.Must(rollout.ReloadConfig{})
		whole.Settle()
		want, acts := whole.Dump(), len(whole.Acts(from))
		require.Equal(g.T, 8, acts)
		for k := 1; k <= acts; k++ {
			cut := g.Clone(filepath.Join(fake.TempDir(g.T), fmt.Sprint(k)))
			n, lost := 0, ""
			cut.World.Hazards = func(_, what string) fake.Fault {
				if !strings.Contains(what, " ") {
					return fake.Fault{}
				}
				if n++; n == k {
					lost = what
					return fake.Fault{Lost: true}
				}
				return fake.Fault{}
			}
			op := cut.Operator()
			_, err := op.Do(rollout.ReloadConfig{})
			require.NoError(g.T, err, "lost: %s\n%s", lost, op.Transcript())
			cut.Settle()
			require.Equal(g.T, want, cut.Dump(), "lost: %s", lost)
		}
	})
}

// ETCDCTL_API=3 is set only for an etcdctl that needs it.
func TestOldEtcdctl(t *testing.T) {
	for release, want := range map[string]bool{"3.4.3": true, "3.5.16": true, "3.6.0": false, "3.7.3": false, "4.0.0": false, "": false, "2.3.8": true} {
		require.Equal(t, want, version.Etcd(release).Lacks(version.WarnsOfAPIVariable), release)
	}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, h := range fake.Hosts[:2] {
			delete(g.World.Machines[h].Files, config.EnvPath)
		}
		g.World.Machines[fake.Hosts[0]].Programs[config.EtcdctlPath] = "3.5.16"
		g.Must(auth.InstallClientEnv{})
		require.Contains(g.T, g.Content(fake.Hosts[0], config.EnvPath), "ETCDCTL_API=3")
		require.NotContains(g.T, g.Content(fake.Hosts[1], config.EnvPath), "ETCDCTL_API")
	})
}

// Without root, a plan reports the clients' files as unknown.
func TestClientsWithoutRoot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		for _, p := range []plan.Procedure{membership.AddMember{Host: fake.Hosts[3]}, rollout.ReloadConfig{}} {
			plan, v, err := g.Plain().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err)
			require.Empty(g.T, plan.Objections(v))
			require.Regexp(g.T, `\? references-editable: /etc/patroni/patroni.yml on 10.10.10.1[56], 10.10.10.1[56] is not known without root`, plan.Text(v))
			require.Contains(g.T, plan.Text(v), "   ? 10.10.10.16     update vip-manager.yml [refresh-vip-manager]\n")
		}
		v, err := g.Plain().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.Empty(g.T, report.ReportOf(v).Findings)
	})
}
