package procedure_test

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/output"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/statedir"
	"github.com/etcdrill/etcdrill/sop/view"
)

// memberOn returns the member on a host.
func memberOn(g *fake.Rig, name string) *fake.MemberEntry {
	for _, e := range g.Etcd().Members {
		if view.HostOfURL(e.PeerURL) == name {
			return e
		}
	}
	g.T.Fatalf("no member is on %s", name)
	return nil
}

// An upgrade to the next minor or patch version works for every source of the new binary.
func TestUpgrade(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		name, from, to string
		prepare        func(g *fake.Rig)
		brought        string // the action that installs it, "" for none
	}{
		{"a package", "3.5.35", "3.6.16", nil, "install package etcd 3.6.16*"},
		{"a package as its manager spells it", "3.6.16", "3.7.3", func(g *fake.Rig) { g.Write(fake.InventoryText(3, "", "        etcd_package_version: 3.7.3-1\n")) }, "install package etcd 3.7.3-1"},
		{"a package version of another time", "3.6.16", "3.7.3", func(g *fake.Rig) { g.Write(fake.InventoryText(3, "", "        etcd_package_version: 3.6.16-1\n")) }, "install package etcd 3.7.3*"},
		{"a binary", "3.6.16", "3.7.3", func(g *fake.Rig) { g.Write(fake.InventoryText(3, "", g.Binary("3.7.3"))) }, "install program /usr/bin/etcd-3.7.3"},
		{"one that lies there", "3.6.16", "3.7.3", func(g *fake.Rig) {
			g.World.Offers = []string{}
			for _, m := range g.World.Machines {
				m.Programs["/usr/bin/etcd-3.7.3"] = "3.7.3"
			}
		}, ""},
		{"one that is in place", "3.6.16", "3.7.3", func(g *fake.Rig) {
			g.World.Offers = []string{}
			for _, m := range g.World.Machines {
				m.Version = "3.7.3"
			}
		}, ""},
		{"another patch", "3.6.9", "3.6.16", nil, "install package etcd 3.6.16*"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.Runs(c.from)
				g.UpWith()
				g.Lead(fake.Hosts[0])
				time.Sleep(time.Second)
				if c.prepare != nil {
					c.prepare(g)
				}
				g.World.Sent = nil
				op := g.Operator()
				_, err := op.Do(maintenance.Upgrade{Version: c.to})
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, fake.RunningText(c.to, 3), g.Running())
				var brought, restarted []string
				for _, s := range g.World.Sent {
					if what, on, _ := strings.Cut(s, " on "); strings.HasPrefix(what, "install package") || strings.HasPrefix(what, "install program") {
						brought = append(brought, what)
					} else if strings.HasPrefix(what, "systemctl restart") {
						restarted = append(restarted, on)
					}
				}
				if c.brought == "" {
					require.Empty(g.T, brought)
				} else {
					require.Equal(g.T, []string{c.brought, c.brought, c.brought}, brought)
				}
				require.Equal(g.T, []string{fake.Hosts[1], fake.Hosts[2], fake.Hosts[0]}, restarted, "the leader last")
				if c.name != "one that is in place" {
					require.Equal(g.T, c.from, g.World.Machines[fake.Hosts[1]].Programs["/usr/bin/etcd-"+c.from], "what was there is kept")
				}
				again, err := g.Operator().Do(maintenance.Upgrade{Version: c.to})
				require.NoError(g.T, err)
				require.True(g.T, again.Plan.Empty())
			})
		})
	}
}

// Each known upgrade hazard is detected by a specific safeguard before anything is changed.
func TestUpgradeRefuses(t *testing.T) {
	testenv.Slow(t)
	edit := func(h, old, fresh string) func(g *fake.Rig) {
		return func(g *fake.Rig) {
			n := g.World.Machines[h].Files[config.ConfPath]
			g.World.Machines[h].Files[config.ConfPath] = &fake.Node{Content: []byte(strings.Replace(string(n.Content), old, fresh, 1)), Owner: n.Owner, Group: n.Group, Mode: n.Mode}
		}
	}
	for _, c := range []struct {
		name, from, to string
		down           bool
		prepare        func(g *fake.Rig)
		safeguard      string
		found          string
	}{
		{"no version", "3.6.16", "3.7", false, nil, "valid-version", `"3.7" is not an etcd release`},
		{"no release", "3.6.16", "3.7.0-rc.1", false, nil, "valid-version", "is not an etcd release"},
		{"one of the future", "3.7.3", "3.8.0", false, nil, "known-version", "3.8.0"},
		{"one of the past", "3.3.27", "3.5.35", false, nil, "known-version", "etcd 3.3.27"},
		{"back to 3.4", "3.5.35", "3.4.23", true, nil, "known-version", "back to 3.4"},
		{"back to 3.4, as an upgrade", "3.6.16", "3.4.23", false, nil, "known-version", "back to 3.4"},
		{"two minors from 3.4", "3.4.23", "3.6.16", false, nil, "one-minor", "2 minor versions"},
		{"a setting that 3.5 has not", "3.4.23", "3.5.35", false, edit(fake.Hosts[2], "name: ", "debug: true\nname: "), "settings-known", "debug (now log-level)"},
		{"an older one", "3.7.3", "3.6.16", false, nil, "not-older", "older than 3.7.3"},
		{"a newer one, down", "3.6.16", "3.7.3", true, nil, "not-newer", "oldest member runs 3.6.16"},
		{"two minors", "3.5.35", "3.7.3", false, nil, "one-minor", "2 minor versions"},
		{"two minors down", "3.7.3", "3.5.35", true, nil, "one-minor", "2 minor versions"},
		{"a young 3.5", "3.5.31", "3.6.16", false, nil, "patch-level", "3.5.32 or newer"},
		{"a young 3.6", "3.6.10", "3.7.3", false, nil, "patch-level", "3.6.11 or newer"},
		{"mixed, one too far behind", "3.6.16", "3.7.3", false, func(g *fake.Rig) {
			g.Lie(fake.Hosts[2], func(r *pb.StatusResponse) { r.Version = "3.5.35" })
		}, "one-minor", "2 minor versions"},
		{"not to be had", "3.6.16", "3.7.2", false, nil, "to-be-had", "are: 3.5.16-4"},
		{"no package at all", "3.6.16", "3.7.3", false, func(g *fake.Rig) { g.World.Offers = []string{} }, "to-be-had", "are: none"},
		{"a binary of another version", "3.6.16", "3.7.3", false, func(g *fake.Rig) { g.Write(fake.InventoryText(3, "", g.Binary("3.7.2"))) }, "to-be-had", "is etcd 3.7.2"},
		{"a binary that was not meant", "3.6.16", "3.7.3", false, func(g *fake.Rig) {
			vars := g.Binary("3.7.3")
			g.Write(fake.InventoryText(3, "", vars[:len(vars)-9]+"00000000\n"))
		}, "to-be-had", "etcd_binary_sha256"},
		{"the inventory asks for another", "3.6.16", "3.7.3", false, func(g *fake.Rig) { g.Write(fake.InventoryText(3, "", "        etcd_version: 3.6.16\n")) }, "wanted-version", "etcd_version 3.6.16"},
		{"lists for root alone", "3.5.35", "3.6.9", false, func(g *fake.Rig) { g.Etcd().Auth = true }, "sound-release", "21516"},
		{"a Patroni that does not start then", "3.5.35", "3.6.16", false, func(g *fake.Rig) {
			g.Postgres("pg-test", fake.VIP, fake.PgHosts...)
			g.Write(fake.WithPostgres(3, nil, map[string][]string{"pg-test": fake.PgHosts}))
			clientUsers(g, "pg", "pg-secret")
			g.World.Machines[fake.PgHosts[1]].Patroni.Version = "4.0.7"
			time.Sleep(15 * time.Second)
		}, "patroni-version", "Patroni 4.0.7"},
		{"a quota below the size", "3.6.16", "3.7.3", false, func(g *fake.Rig) { // the file was changed since the last start
			edit(fake.Hosts[1], "quota-backend-bytes: 8589934592", "quota-backend-bytes: 10240")(g)
		}, "quota-after-restart", "a quota of 10.0 KiB"},
		{"a setting that is gone", "3.6.16", "3.7.3", false, edit(fake.Hosts[2], "name: ", "experimental-initial-corrupt-check: true\nname: "), "settings-known", "feature-gates: InitialCorruptCheck=true"},
		{"a setting that 3.6 has not", "3.5.35", "3.6.16", false, edit(fake.Hosts[2], "name: ", "enable-v2: false\nname: "), "settings-known", "enable-v2"},
		{"an option that is gone", "3.6.16", "3.7.3", false, func(g *fake.Rig) {
			n := g.World.Machines[fake.Hosts[1]].Files[config.UnitPath]
			n.Content = []byte(strings.Replace(string(n.Content), "/usr/bin/etcd ", "/usr/bin/etcd --experimental-corrupt-check-time=1m ", 1))
			g.World.Machines[fake.Hosts[1]].Reload()
		}, "options-known", "experimental-corrupt-check-time (now corrupt-check-time)"},
		{"an option that is gone, in a drop-in", "3.5.35", "3.6.16", false, func(g *fake.Rig) { // as written by systemctl edit
			m := g.World.Machines[fake.Hosts[2]]
			m.Mkdir(config.JoinDropInDir, "root", "root", 0o755)
			m.Files[config.JoinDropInDir+"/override.conf"] = &fake.Node{Content: []byte("[Service]\nExecStart=\nExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf --enable-v2=true\n"), Owner: "root", Group: "root", Mode: 0o644}
			m.Reload()
		}, "options-known", "enable-v2"},
		{"a learner in place", "3.6.16", "3.7.3", false, func(g *fake.Rig) {
			c := g.Etcd()
			_, err := c.AddLearner(c.Leader, "https://"+fake.Hosts[3]+":2380", time.Now())
			require.NoError(g.T, err)
		}, "nothing-pending", fake.Hosts[3]},
		{"lists that differ", "3.6.16", "3.7.3", false, func(g *fake.Rig) {
			c, id := g.Etcd(), memberOn(g, fake.Hosts[1]).ID
			var list []view.Member
			for _, m := range c.List() {
				list = append(list, view.Member{ID: m.ID, Name: m.Name, PeerURLs: m.PeerURLs, ClientURLs: m.ClientURLs, Learner: m.ID == memberOn(g, fake.Hosts[2]).ID})
			}
			c.Lists[id] = list
		}, "same-list", fake.Hosts[1]},
		{"a promotion that was not stored", "3.5.35", "3.6.16", false, func(g *fake.Rig) {
			g.Etcd().Stale[memberOn(g, fake.Hosts[1]).ID] = []uint64{memberOn(g, fake.Hosts[2]).ID}
		}, "stored-members", "etcd#19557"},
		{"a zombie", "3.5.35", "3.6.16", false, func(g *fake.Rig) {
			g.Etcd().Ghosts[memberOn(g, fake.Hosts[0]).ID] = []uint64{0xdead}
		}, "stored-members", "dead (ghost), which is not in the member list"},
		{"a backend that cannot be read", "3.5.35", "3.6.16", false, func(g *fake.Rig) { g.World.Violate = true }, "stored-members", "cannot be read"},
		{"a new etcd that does not take the configuration", "3.6.16", "3.7.3", false, func(g *fake.Rig) {
			for _, m := range g.World.Machines {
				m.Programs["/usr/bin/etcd-3.7.3"] = "3.7.3"
			}
			g.World.RejectsSettings = func(string, host.Trial) string { return "etcd: bad wolf" }
		}, "takes-configuration", "bad wolf"},
		{"a dead voter", "3.6.16", "3.7.3", false, func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Kill(); time.Sleep(time.Second) }, "voters-answer", fake.Hosts[1]},
		{"an alarm", "3.6.16", "3.7.3", false, func(g *fake.Rig) { c := g.Etcd(); c.Alarms[c.Leader] = "NOSPACE" }, "no-alarm", "NOSPACE"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.Runs(c.from)
				g.UpWith()
				if c.prepare != nil {
					c.prepare(g)
				}
				op := g.Operator()
				if g.Etcd().Auth {
					op.User, op.Site.User = "root", "root"
				}
				r := g.Refusal(op, maintenance.Upgrade{Version: c.to, Down: c.down}, c.safeguard)
				require.Contains(g.T, r.Error(), c.found)
				require.True(g.T, !r.ShowCommand().IsEmpty(), "a refusal says what shows it")
			})
		})
	}
}

// If promotions were not stored in the backends, members fail to start after a direct upgrade
// to 3.6. A newer 3.5 repairs the backends once every member has restarted while all the
// others run that version.
func TestUpgradeAfterPromotions(t *testing.T) {
	testenv.Slow(t)
	trap := func(g *fake.Rig) {
		g.Runs("3.5.16")
		g.UpWith()
		c := g.Etcd()
		for id := range c.Members {
			c.Stale[id] = []uint64{memberOn(g, fake.Hosts[1]).ID, memberOn(g, fake.Hosts[2]).ID}
		}
	}
	t.Run("naively", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			trap(g)
			m := g.World.Machines[fake.Hosts[1]]
			m.Version = "3.6.16"
			require.NoError(g.T, m.Systemctl(host.Systemctl{Verb: host.Restart, Unit: config.UnitName}))
			time.Sleep(10 * time.Second)
			require.NotContains(g.T, g.Running(), fake.Hosts[1])
		})
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		trap(g)
		r := g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.16"}, "patch-level")
		require.Equal(g.T, "first: upgrade 3.5.37", r.Hint.String())
		g.Must(maintenance.Upgrade{Version: "3.5.35"})
		// The members that were restarted last missed the updates from those restarted
		// earlier.
		r = g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.16"}, "stored-members")
		require.Contains(g.T, r.Hint.String(), "restart")
		g.Must(maintenance.Restart{Since: time.Now()})
		g.Must(maintenance.Upgrade{Version: "3.6.16"})
		g.Must(maintenance.Upgrade{Version: "3.7.3"})
		require.Equal(g.T, fake.RunningText("3.7.3", 3), g.Running())
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

// Reading the member lists from the backends downloads whole databases. They go to the state
// directory, after a check of its free space, and a run that is killed meanwhile leaves no
// files behind.
func TestUpgradeReadsBackendsBesideItsState(t *testing.T) {
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.5.35")
		g.UpWith()
		asked, left := 0, []string(nil)
		g.World.Hazards = func(_, what string) fake.Fault {
			if what == "snapshot" {
				asked++
				for _, dir := range []string{temp, g.Dir, filepath.Join(g.Dir, ".etcdrill")} {
					left = append(left, statedir.GlobIn(dir, "*stored*")...)
				}
			}
			return fake.Fault{}
		}
		op := g.Operator()
		op.Site.Free = func(string) int64 { return guard.WALPreallocation }
		r := g.Refusal(op, maintenance.Upgrade{Version: "3.6.16"}, "stored-members")
		require.Contains(g.T, r.Found, "the admin host has 122.1 MiB free in "+g.Dir)
		require.Zero(g.T, asked)
		_, _, err := g.Operator().Runner.Explain(context.Background(), maintenance.Upgrade{Version: "3.6.16"})
		require.NoError(g.T, err)
		require.Equal(g.T, 3, asked)
		require.Empty(g.T, left)
	})
}

// If the etcd from a new package rejects the configuration, the old process is not stopped and
// a rollback is still possible.
func TestUpgradeTriesBeforeItStops(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		g.World.RejectsSettings = func(version string, _ host.Trial) string {
			if version == "3.7.3" {
				return "flag provided but not defined: -what\nUsage:\n\n  etcd [flags]\n    Start an etcd server.\n"
			}
			return ""
		}
		op := g.Operator()
		res, err := op.Do(maintenance.Upgrade{Version: "3.7.3"})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "takes-configuration", r.Safeguard)
		require.Contains(g.T, r.Found, `"flag provided but not defined: -what"`)
		require.True(g.T, r.Changed)
		require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())
		require.Equal(g.T, "upgrade 3.6.16 -downgrade", output.RemainingPlan(output.Ending{Procedure: maintenance.Upgrade{Version: "3.7.3"}, Err: err, Result: res}).GiveUp.String())
		require.NotContains(g.T, strings.Join(g.World.Sent, "\n"), "restart")

		g.Must(maintenance.Upgrade{Version: "3.6.16", Down: true})
		require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())
		for _, h := range fake.Hosts[:3] {
			require.Equal(g.T, "3.6.16", g.World.Machines[h].Version, "it would be another one after the next start")
		}
	})
}

// If a member does not start with the new etcd, the run quickly puts its old binary back and
// stops. A downgrade rolls back the members before it.
func TestUpgradeOfOneThatDoesNotComeUp(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for n, h := range []string{fake.Hosts[1], fake.Hosts[2]} { // in upgrade order
		t.Run(fmt.Sprintf("number %d", n+1), func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.Runs("3.6.16")
				g.UpWith()
				g.Lead(fake.Hosts[0])
				time.Sleep(time.Second)
				g.World.Starts = func(m *fake.Machine) bool { return m.Name != h || m.Version != "3.7.3" }
				began := time.Now()
				op := g.Operator()
				res, err := op.Do(maintenance.Upgrade{Version: "3.7.3"})
				var refusal *plan.Refusal
				require.ErrorAs(g.T, err, &refusal, op.Transcript())
				require.Contains(g.T, refusal.Found, "etcd.service on "+h+" is in a crash loop")
				require.Contains(g.T, refusal.Show.String(), "journalctl -u etcd")
				require.Less(g.T, time.Since(began), 2*time.Minute)
				require.Equal(g.T, "upgrade 3.6.16 -downgrade", output.RemainingPlan(output.Ending{Procedure: maintenance.Upgrade{Version: "3.7.3"}, Err: err, Result: res}).GiveUp.String())
				require.ErrorContains(g.T, err, "rolled back on "+h+" (the binary of etcd 3.6.16), and the member serves")
				require.Contains(g.T, g.Running(), h+" 3.6.16")
				require.Contains(g.T, g.Running(), fake.Hosts[0]+" 3.6.16")

				g.Must(maintenance.Upgrade{Version: "3.6.16", Down: true})
				require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())
			})
		})
	}
}

// An option that the new etcd does not support was removed from the unit file without a
// daemon-reload, so systemd would still pass it to etcd. The upgrade succeeds anyway.
func TestUpgradeOfAnEditedUnit(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.5.35")
		g.UpWith()
		m := g.World.Machines[fake.Hosts[1]]
		unit := m.Files[config.UnitPath]
		was := unit.Content
		unit.Content = []byte(strings.Replace(string(was), "etcd.conf", "etcd.conf --enable-v2=true", 1))
		m.Reload()
		unit.Content = was
		g.World.Starts = func(m *fake.Machine) bool { return m.Version != "3.6.16" || !strings.Contains(m.Known, "--enable-v2") }
		g.Must(maintenance.Upgrade{Version: "3.6.16"})
		require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())
	})
}

func TestUpgradeRefusesAClientOfTheV2API(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.5.35")
		g.WithClients(3)
		g.AddSettings("enable-v2: true", fake.Hosts[:3]...)
		g.World.Machines[fake.PgHosts[0]].Replace(config.PatroniPath, "etcd3:", "etcd:")
		require.Contains(g.T, g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.16"}, "clients-accepted").Hint.String(), "keep enable-v2")
	})
}

// If the unit starts etcd through a shell, the shell's options are not treated as etcd's.
func TestUpgradeOfAUnitWithAShell(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		for _, h := range fake.Hosts[:3] {
			unit := g.World.Machines[h].Files[config.UnitPath]
			unit.Content = []byte(strings.Replace(string(unit.Content), "ExecStart=/usr/bin/etcd --config-file /etc/etcd/etcd.conf",
				`ExecStart=/bin/bash -c "GOMAXPROCS=$(nproc) exec /usr/bin/etcd --config-file /etc/etcd/etcd.conf"`, 1))
			require.Contains(g.T, string(unit.Content), "bash")
			g.World.Machines[h].Reload()
		}
		g.World.RejectsSettings = func(_ string, t host.Trial) string {
			if len(t.Args) > 0 {
				return "flag provided but not defined: " + t.Args[0]
			}
			return ""
		}
		g.Must(maintenance.Upgrade{Version: "3.7.3"})
		require.Equal(g.T, fake.RunningText("3.7.3", 3), g.Running())
	})
}

// A package may install a unit that starts etcd without its configuration file. The member is
// not restarted with such a unit.
func TestUpgradeOfAUnitThatThePackageBrings(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Reloaded = map[string]host.Unit{config.UnitName: {Args: []string{"/usr/bin/etcd"}}}
		}
		op := g.Operator()
		_, err := op.Do(maintenance.Upgrade{Version: "3.7.3"})
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Equal(g.T, "unit-configuration", r.Safeguard)
		require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())

		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Reloaded = map[string]host.Unit{config.UnitName: {Args: []string{"/usr/bin/etcd", "--config-file", config.ConfPath}}}
		}
		g.Must(maintenance.Upgrade{Version: "3.7.3"})
		require.Equal(g.T, fake.RunningText("3.7.3", 3), g.Running())
	})
}

// The first member was upgraded to 3.7 manually, and no member has the raft snapshot that this
// upgrade requires. The others may still have 3.5 entries in their logs, which make 3.7 panic.
func TestUpgradeBegunByHand(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		m := g.World.Machines[fake.Hosts[1]]
		m.Version = "3.7.3"
		require.NoError(g.T, m.Systemctl(host.Systemctl{Verb: host.Restart, Unit: config.UnitName}))
		g.Settle()
		op := g.Operator()
		_, err := op.Do(maintenance.Upgrade{Version: "3.7.3"})
		require.NoError(g.T, err, op.Transcript())
		require.Equal(g.T, fake.RunningText("3.7.3", 3), g.Running())
		went, restarted := strings.Index(op.Transcript(), "enable the downgrade to 3.5"), strings.Index(op.Transcript(), "restart etcd")
		require.Positive(g.T, went, op.Transcript())
		require.Less(g.T, went, restarted)
	})
}

// An interrupted downgrade can be resumed, or cancelled by upgrading again.
func TestDowngrade(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.7.3")
		g.UpWith()
		g.KillAt(maintenance.Upgrade{Version: "3.6.16", Down: true}, "restart etcd")
		require.Equal(g.T, "3.6", g.Etcd().Down)
		require.Equal(g.T, "3.7.3", g.Etcd().Procs[memberOn(g, fake.Hosts[0]).ID].Version)
		up := g.Clone(fake.TempDir(g.T) + "/up")
		g.Must(maintenance.Upgrade{Version: "3.6.16", Down: true})
		require.Equal(g.T, fake.RunningText("3.6.16", 3), g.Running())
		require.Empty(g.T, g.Etcd().Down, "etcd itself ends it")

		res := up.Must(maintenance.Upgrade{Version: "3.7.3"})
		require.Contains(g.T, strings.Join(res.Plan.WarningTexts(), "\n"), "a downgrade is in progress and will be cancelled")
		require.Equal(g.T, fake.RunningText("3.7.3", 3), up.Running())
		require.Empty(g.T, up.Etcd().Down)
	})
}

// If the cluster loses quorum because of the new etcd, the run rolls the member back. If the run
// was killed, a downgrade cannot do that, and prints the commands for a manual rollback.
func TestUpgradeThatCostsTheQuorum(t *testing.T) {
	testenv.Slow(t)
	for n := 1; n <= 2; n++ {
		fake.InFakeTime(t, n, func(g *fake.Rig) {
			g.Runs("3.6.16")
			g.UpWith()
			g.World.Starts = func(m *fake.Machine) bool { return m.Version != "3.7.3" }
			g.Refused(g.Operator(), maintenance.Upgrade{Version: "3.7.3"}, "member-returns")
			require.Equal(g.T, fake.RunningText("3.6.16", n), g.Running())

			g.Lead(fake.Hosts[0])
			g.Settle()
			g.KillAt(maintenance.Upgrade{Version: "3.7.3"}, "copy program /usr/bin/etcd-3.6.16 to /usr/bin/etcd on "+fake.Hosts[n-1])
			r := g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.6.16", Down: true}, "quorum")
			require.Regexp(g.T, `install -m 0755 /usr/bin/etcd-3\.6\.16 /usr/bin/etcd && systemctl restart etcd`, r.Hint.String())
			g.Refused(g.Operator(), maintenance.Upgrade{Version: "3.7.3"}, "member-returns")
			require.Equal(g.T, fake.RunningText("3.6.16", n), g.Running())
		})
	}
}

// A permanently dead member can be removed during an upgrade, which cannot finish while it is
// a member.
func TestRemoveDuringAnUpgrade(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Runs("3.6.16")
		g.UpWith()
		g.Lead(fake.Hosts[0])
		g.KillAtNth(maintenance.Upgrade{Version: "3.7.3"}, "restart etcd", 2)
		g.World.Machines[fake.Hosts[2]].PowerOff()
		time.Sleep(2 * time.Second)
		op := g.Operator()
		op.Runner.Waive = []string{"references-reachable"}
		_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[2], Stamp: fake.StampNow()})
		require.NoError(g.T, err, op.Transcript())
		g.Must(maintenance.Upgrade{Version: "3.7.3"})
		require.Equal(g.T, fake.RunningText("3.7.3", 2), g.Running())
	})
}

func TestUpgradeNamesAWrongVersionBeforeASilentCluster(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Refusal(g.Operator(), maintenance.Upgrade{Version: "banana"}, "valid-version")
		g.Refusal(g.Operator(), maintenance.Upgrade{Version: "3.7.3"}, "quorum")
	})
}
