package procedure_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/view"
)

func dueIDs(g *fake.Rig) (ids []string) {
	for _, d := range fake.Due(g.Examine()) {
		ids = append(ids, d.Rule.ID)
	}
	return ids
}

func listenedPorts(g *fake.Rig, name string) []int {
	return view.PortsIn(strings.Join(g.World.Machines[name].Proc.Conf.ListenClient, ","))
}

func hasWAL(g *fake.Rig, name, dir string) bool { return g.World.Machines[name].DirFacts(dir).WAL }

func TestRolloutOfEverything(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		leader := pg.Leader
		g.Ask("etcd_port: 2179\netcd_peer_port: 2180\netcd_data: /srv/etcd\netcd_wal_dir: /wal/etcd\netcd_election_timeout: 2000")
		g.AskOf(fake.Hosts[1], "etcd_member_name: etcd-b")
		require.ElementsMatch(g.T, []string{"inventory-urls-wrong", "data-dir-differs", "layout-differs"}, dueIDs(g))

		g.Must(fake.RollOut())
		for _, name := range fake.Hosts[:3] {
			conf, entry := g.World.Machines[name].Proc.Conf, g.Etcd().Members[g.IDOn(name)]
			require.Equal(g.T, "https://"+name+":2180", entry.PeerURL)
			require.Equal(g.T, "https://"+name+":2179", entry.ClientURL)
			require.Equal(g.T, []string{"/srv/etcd", "/wal/etcd/wal"}, []string{conf.DataDir, conf.WALDir})
			require.Equal(g.T, 2000, conf.ElectionMs)
			require.NotContains(g.T, g.Content(name, config.ConfPath), ":23")
			old := g.World.Machines[name].DirFacts(config.DefaultDataDir)
			require.Empty(g.T, old.Entries)
			require.Len(g.T, old.Aside, 1)
		}
		require.Equal(g.T, "etcd-b", g.Etcd().Members[g.IDOn(fake.Hosts[1])].Name)
		for file, content := range g.ClientFiles() {
			require.NotContains(g.T, content, ":2379", file)
		}
		require.Contains(g.T, g.Content(fake.InfraHost, "/infra/targets/etcd/etcd-b.yml"), fake.Hosts[1]+":2179")
		require.False(g.T, g.World.Machines[fake.InfraHost].File("/infra/targets/etcd/etcd-2.yml").Exists)
		g.Settle()
		require.Equal(g.T, leader, pg.Leader)
		require.Empty(g.T, dueIDs(g))
	})
}

func TestOldPortStaysOpen(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	t.Run("for a client that is connected", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.World.Machines[fake.Hosts[2]].Callers = []string{"10.20.0.7:40000"}
			g.Ask("etcd_port: 2179")
			require.Contains(g.T, g.Refused(g.Operator(), fake.RollOut(), safeguard.StaleClients).Found, "10.20.0.7")
			for _, name := range fake.Hosts[:3] {
				require.ElementsMatch(g.T, []int{2379, 2179}, listenedPorts(g, name))
			}
			require.Equal(g.T, []string{"rollout-unfinished"}, dueIDs(g))

			g.World.Machines[fake.Hosts[2]].Callers = nil
			g.FollowAdvice()
			require.NotContains(g.T, g.Content(fake.Hosts[2], config.ConfPath), ":2379")
		})
	})
	t.Run("for a list that cannot be updated", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			own := fake.Hosts[1]
			g.PutFile(own, "/etc/app.conf", "etcd = https://127.0.0.1:2379,https://localhost:2379\n")
			g.AskOf(own, "etcd_client_files: [/etc/app.conf]")
			g.Ask("etcd_port: 2179")
			require.Contains(g.T, g.Refused(g.Operator(), fake.RollOut(), safeguard.PortUnused).Found, "/etc/app.conf")
			require.Contains(g.T, listenedPorts(g, own), 2379)
		})
	})
	t.Run("in a repair", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			odd := fake.Hosts[2]
			g.EditConf(odd, ":2379", ":2479")
			g.StopEtcd(odd)
			g.OnHost(odd, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
			g.Settle()
			g.PutFile(odd, "/etc/app.conf", "etcd = https://"+fake.Hosts[0]+":2379,https://"+odd+":2479\n")
			g.AskOf(odd, "etcd_client_files: [/etc/app.conf]")
			g.Refusal(g.Operator(), membership.RepairMember{Hosts: []string{odd}, Since: time.Now()}, safeguard.PortUnused)
		})
	})
}

func TestRolloutIsTakenBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Ask("etcd_port: 2179\netcd_peer_port: 2180")
		g.KillAtNth(fake.RollOut(), "update the peer URL", 2)
		g.Ask("etcd_port: 2379\netcd_peer_port: 2380")
		g.Must(fake.RollOut())
		for _, name := range fake.Hosts[:3] {
			require.NotContains(g.T, g.Content(name, config.ConfPath), ":21")
			require.Equal(g.T, "https://"+name+":2380", g.Etcd().Members[g.IDOn(name)].PeerURL)
		}
		require.Empty(g.T, dueIDs(g))
	})
}

func TestPeerPortBehindAFirewall(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[2])
		g.World.Machines[fake.Hosts[1]].Unresponsive[fake.Hosts[0]+":2180"] = true
		g.Ask("etcd_peer_port: 2180")
		g.Refused(g.Operator(), fake.RollOut(), safeguard.PeersReach)
		require.Equal(g.T, "https://"+fake.Hosts[0]+":2380", g.Etcd().Members[g.IDOn(fake.Hosts[0])].PeerURL)
		require.Equal(g.T, []string{"inventory-urls-wrong"}, dueIDs(g))
	})
}

func TestRolloutRefusals(t *testing.T) {
	t.Parallel()
	last := fake.Hosts[2]
	for name, c := range map[string]struct {
		variables string
		prepare   func(g *fake.Rig)
		safeguard string
	}{
		"the port is taken": {"etcd_port: 2179", func(g *fake.Rig) { g.World.Machines[last].Listeners[2179] = "nginx" }, safeguard.PortsFree},
		"the disk is small": {"etcd_data: /srv/etcd", func(g *fake.Rig) { g.World.Machines[last].Free = 1 << 20 }, safeguard.Disk},
		"the directory has data": {"etcd_data: /srv/etcd", func(g *fake.Rig) {
			g.World.Machines[last].Mkdir("/srv/etcd/member", "etcd", "etcd", 0o700)
		}, safeguard.EtcdDirectory},
		"the directory is in the old one": {"etcd_data: /data/etcd/new", func(*fake.Rig) {}, safeguard.EtcdDirectory},
		"the directory is temporary":      {"etcd_data: /tmp/etcd", func(*fake.Rig) {}, safeguard.EtcdDirectory},
		"the name is taken": {"", func(g *fake.Rig) {
			g.AskOf(last, "etcd_member_name: etcd-9")
			g.Etcd().Members[g.IDOn(fake.Hosts[0])].Name = "etcd-9"
		}, safeguard.InventorySettings},
		"the scheme changes": {"etcd_scheme: http", func(*fake.Rig) {}, safeguard.InventorySettings},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Ask(c.variables)
				c.prepare(g)
				g.Refusal(g.Operator(), fake.RollOut(), c.safeguard)
			})
		})
	}
}

// The inventory may be that of a second cluster, which lacks its own unit.
func TestOtherPortsProtectTheCluster(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Ask("etcd_port: 2479\netcd_peer_port: 2480")
		for _, p := range []plan.Procedure{
			lifecycle.DestroyCluster{Stamp: fake.StampNow()},
			lifecycle.PurgeCluster{},
			membership.RemoveMember{Host: fake.Hosts[1], Stamp: fake.StampNow()},
			membership.AddMember{Host: fake.Hosts[3]},
		} {
			g.Refusal(g.Operator(), p, safeguard.InventoryAgrees)
		}
		require.NoError(g.T, g.Operator().Site.StateDir().ForgetCluster())
		g.Ask("etcd_port: 2479\netcd_peer_port: 2480\netcd_data: /data/second")
		g.Refusal(g.Operator(), fake.RollOut(), safeguard.RememberedCluster)
	})
}

// All steps are on one host, and each round is still a change of its own.
func TestOnlyMemberIsRolledBackToTheLastRound(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.Ask("etcd_port: 2179\netcd_data: /srv/etcd")
		g.World.Starts = func(m *fake.Machine) bool { return !strings.Contains(m.Proc.Conf.ClientURL, ":2179") }
		require.Contains(g.T, g.Refused(g.Operator(), fake.RollOut(), safeguard.MemberReturns).Found, "the member serves")
		require.Equal(g.T, "/srv/etcd", g.Conf(fake.Hosts[0]).DataDir)
	})
}

func TestMoveNeverStartsFromTheOlderCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first, newDir := fake.Hosts[0], "/srv/etcd"
	move := func(t *testing.T, test func(g *fake.Rig)) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[2])
			g.Ask("etcd_data: " + newDir)
			test(g)
		})
	}
	dataDir := func(g *fake.Rig) string { return g.World.Machines[first].Proc.Conf.DataDir }
	t.Run("a copy that was overtaken is made again", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			g.KillAt(fake.RollOut(), "edit etcd.conf: use the new directory")
			g.Must(maintenance.StartMember{Hosts: []string{first}})
			require.Equal(g.T, config.DefaultDataDir, dataDir(g))
			g.World.Sent = nil
			g.Must(fake.RollOut())
			require.Contains(g.T, g.World.Sent, "copy directory /data/etcd/member/wal to /srv/etcd/member/wal on "+first)
		})
	})
	t.Run("a playbook puts the old directory back", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			g.KillAt(fake.RollOut(), "set aside /data/etcd")
			g.EditConf(first, newDir, config.DefaultDataDir)
			g.StopEtcd(first)
			refusal := g.Refusal(g.Operator(), maintenance.StartMember{Hosts: []string{first}}, safeguard.LastCopy)
			require.Contains(g.T, refusal.Found, "has writes that")
		})
	})
	t.Run("a playbook also starts the member there", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			g.KillAt(fake.RollOut(), "set aside /data/etcd")
			g.EditConf(first, newDir, config.DefaultDataDir)
			g.StopEtcd(first)
			g.OnHost(first, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
			g.Settle()
			require.Contains(g.T, g.Refused(g.Operator(), fake.RollOut(), safeguard.EtcdDirectory).Found, "has already run in")
		})
	})
	t.Run("a refusal does not leave the member stopped", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			op := g.Operator()
			op.Runner.Point = func(p engine.Point) {
				if strings.HasPrefix(p.Title, "copy ") {
					op.Runner.NotAfter = time.Now()
				}
			}
			require.Contains(g.T, g.Refused(op, fake.RollOut(), safeguard.MemberReturns).Found, "-notAfter")
			require.Equal(g.T, config.DefaultDataDir, dataDir(g))
		})
	})
	t.Run("a member that cannot start goes back", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			g.World.Starts = func(m *fake.Machine) bool { return m.Proc.Conf.DataDir != newDir }
			g.Refused(g.Operator(), fake.RollOut(), safeguard.MemberReturns)
			require.Equal(g.T, config.DefaultDataDir, dataDir(g))
			require.True(g.T, hasWAL(g, first, config.DefaultDataDir))
		})
	})
	t.Run("a member that has run there does not go back", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			g.KillAt(fake.RollOut(), "start etcd")
			g.OnHost(first, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
			g.World.Starts = func(m *fake.Machine) bool { return m.Name != first }
			g.World.Machines[first].Kill()
			g.Settle()
			refusal := g.Refused(g.Operator(), fake.RollOut(), safeguard.MemberReturns)
			require.Contains(g.T, refusal.Found, "not rolled back")
			require.Equal(g.T, newDir, g.Conf(first).DataDir)
		})
	})
	t.Run("a failed copy does not leave the member stopped", func(t *testing.T) {
		move(t, func(g *fake.Rig) {
			g.World.Hazards = func(_, what string) (f fake.Fault) {
				if strings.HasPrefix(what, "copy directory") {
					f.Err = errors.New("No space left on device")
				}
				return f
			}
			require.Contains(g.T, g.Refused(g.Operator(), fake.RollOut(), safeguard.MemberReturns).Found, "No space left")
			require.Equal(g.T, config.DefaultDataDir, dataDir(g))
		})
	})
}

func TestSpareHostDoesNotRefuseARestart(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Write(fake.InventoryText(4, "", ""))
		require.True(g.T, g.Must(maintenance.Restart{Since: time.Now()}).Changed)
	})
}

func TestRepairEditsOnlyTheWrongSetting(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		odd := fake.Hosts[2]
		g.AddSettings("log-level: warn\n", odd)
		right := g.Content(odd, config.ConfPath)
		g.StopEtcd(odd)
		g.EditConf(odd, "election-timeout: 1000", "election-timeout: soon")
		g.Must(membership.RepairMember{Hosts: []string{odd}, Since: time.Now()})
		require.Equal(g.T, right, g.Content(odd, config.ConfPath))

		g.StopEtcd(odd)
		g.EditConf(odd, "election-timeout: 1000", "election-timeout: [")
		warnings := g.Must(membership.RepairMember{Hosts: []string{odd}, Since: time.Now()}).Plan.WarningTexts()
		require.Contains(g.T, strings.Join(warnings, "\n"), "does not have: log-level")
	})
}

// The old members' settings have the old ports in their URLs.
func TestRestoreWithPortsThatAreNotRolledOut(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.Ask("etcd_port: 2179")
		g.Must(g.Restore(time.Now()))
		require.NotContains(g.T, g.Content(fake.Hosts[0], config.ConfPath), ":2379")
	})
}

func TestAnotherSchemeIsCorrectedWhereItChanged(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		hint := func() string {
			return g.Refusal(g.Operator(), fake.RollOut(), safeguard.InventorySettings).Hint.String()
		}
		g.UpWith()
		g.Write(fake.InventoryText(3, "", "        etcd_scheme: http\n"))
		require.Contains(g.T, hint(), "set etcd_scheme: https")

		g.Write(fake.InventoryText(3, "", "        etcd_scheme: https\n"))
		g.ReplaceInConf(fake.Hosts[1], `advertise-client-urls: "https`, `advertise-client-urls: "http`)
		require.Contains(g.T, hint(), "TLS settings of etcd on "+fake.Hosts[1])
	})
}
