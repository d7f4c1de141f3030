package sop

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
)

// nothingToDo runs a procedure again and requires an empty plan and no change.
func (g *ground) nothingToDo(p Procedure) {
	g.t.Helper()
	before := g.fingerprint()
	res := g.must(p)
	require.True(g.t, res.Plan.Empty(), "%s", res.Plan.Text(res.View))
	require.False(g.t, res.Changed)
	require.Equal(g.t, before, g.fingerprint())
}

func (g *ground) conf(name string) config.Member {
	g.t.Helper()
	c, err := config.ParseMember(g.w.machines[name].file(config.ConfPath).Content)
	require.NoError(g.t, err)
	return c
}

func (g *ground) env(name string) []string {
	g.t.Helper()
	c, err := config.ParseClientEnv(g.w.machines[name].file(config.EnvPath).Content)
	require.NoError(g.t, err)
	return c.Endpoints
}

func clientURLs(seqs ...int) []string {
	var urls []string
	for _, s := range seqs {
		urls = append(urls, "https://"+hosts[s-1]+":2379")
	}
	return urls
}

// referencesName checks that every member's files list exactly these hosts, and that a wiped
// host could not bootstrap a second cluster.
func (g *ground) referencesName(seqs ...int) {
	g.t.Helper()
	for _, s := range seqs {
		name := hosts[s-1]
		require.ElementsMatch(g.t, clientURLs(seqs...), g.env(name), "endpoints on %s", name)
		c := g.conf(name)
		require.Equal(g.t, config.StateExisting, c.State)
		require.Len(g.t, c.Initial, len(seqs), "initial-cluster on %s", name)
		for _, o := range seqs {
			require.Contains(g.t, c.Initial, config.Peer{Name: fmt.Sprintf("etcd-%d", o), URL: "https://" + hosts[o-1] + ":2380"})
		}
	}
}

func TestCreateCluster(t *testing.T) {
	for _, n := range []int{1, 3, 5} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			bubble(t, n, func(g *ground) {
				seqs := []int{1, 2, 3, 4, 5}[:n]
				p := g.create()
				g.must(p)
				require.Equal(g.t, votersText(seqs...), g.roles())
				g.referencesName(seqs...)
				require.Equal(g.t, p.Token, g.conf(hosts[0]).Token)
				require.Empty(g.t, g.etcd().keys, "lock and probes are gone")
				for _, h := range hosts[:n] {
					require.Empty(g.t, g.w.machines[h].claim.Token, "the lock of %s", h)
				}
				g.nothingToDo(g.create())
			})
		})
	}
}

func TestGrowOneByOne(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 1, func(g *ground) {
		g.up()
		for n := 2; n <= 5; n++ {
			op := g.operator()
			_, err := op.do(AddMember{Host: hosts[n-1]})
			require.NoError(g.t, err, op.story())
			seqs := []int{1, 2, 3, 4, 5}[:n]
			require.Equal(g.t, votersText(seqs...), g.roles())
			g.referencesName(seqs...)
			require.Equal(g.t, n == 2, strings.Contains(op.story(), "tolerates no failure"), "only from one to two: %s", op.story())
			g.nothingToDo(AddMember{Host: hosts[n-1]})
			_, dropIn := g.w.machines[hosts[n-1]].files[config.JoinDropInPath]
			require.False(g.t, dropIn, "the drop-in is for the time of the join")
		}
		require.Equal(g.t, inventoryText(5, "", ""), withComments(g.read(), 5))
	})
}

// withComments appends the test inventory's comments to the host lines that an edit added.
func withComments(text string, n int) string {
	lines := strings.Split(text, "\n")
	for i, l := range lines {
		for k := range n {
			if strings.TrimSpace(l) == fmt.Sprintf("%s: { etcd_seq: %d }", hosts[k], k+1) {
				lines[i] = fmt.Sprintf("        %s: { etcd_seq: %d } # host %d", hosts[k], k+1, k+1)
			}
		}
	}
	return strings.Join(lines, "\n")
}

func TestShrink(t *testing.T) {
	t.Parallel()
	bubble(t, 5, func(g *ground) {
		g.up()
		remove := func(n int) RemoveMember { return RemoveMember{Host: hosts[n-1], Stamp: stampNow()} }
		for n := 5; n > 3; n-- {
			g.must(remove(n))
			g.referencesName([]int{1, 2, 3, 4}[:n-1]...)
			g.nothingToDo(remove(n))
		}
		for n := 3; n > 1; n-- {
			r := g.refusal(g.operator(), remove(n), "spare")
			require.NotEmpty(g.t, r.Risk, "it can be waived by name")
			op := g.operator()
			op.Runner.Waive = []string{"spare"}
			_, err := op.do(remove(n))
			require.NoError(g.t, err, op.story())
			require.Contains(g.t, op.story(), "waived spare")
		}
		require.Equal(g.t, votersText(1), g.roles())
		op := g.operator()
		op.Runner.Waive = []string{"spare", "votes"}
		g.refusal(op, remove(1), "votes")
	})
}

// gone checks the state of a host whose member was removed.
func (g *ground) gone(name string) {
	g.t.Helper()
	time.Sleep(2 * time.Second)
	m := g.w.machines[name]
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	g.w.tick()
	u := m.unit()
	require.NotContains(g.t, []string{"enabled", "masked"}, u.Enabled)
	require.Nil(g.t, m.files[config.ConfPath], "it cannot start")
	require.NotNil(g.t, m.files[config.KeptPath(config.ConfPath)], "its configuration is kept")
	require.False(g.t, u.Runs())
	d := m.dirFacts("/data/etcd")
	require.Empty(g.t, d.Entries)
	require.Len(g.t, d.Aside, 1, "its data is kept")
	require.NotContains(g.t, g.read(), name)
}

func TestRemoveMember(t *testing.T) {
	for _, c := range []struct {
		name   string
		leader string
	}{{"follower", hosts[0]}, {"leader", hosts[2]}} {
		t.Run(c.name, func(t *testing.T) {
			bubble(t, 4, func(g *ground) {
				g.up()
				g.lead(c.leader)
				p := RemoveMember{Host: hosts[2], Stamp: stampNow()}
				g.must(p)
				require.Equal(g.t, votersText(1, 2, 4), g.roles())
				g.referencesName(1, 2, 4)
				g.gone(hosts[2])
				require.Equal(g.t, c.name == "leader", slices.ContainsFunc(g.w.sent, func(s string) bool { return strings.HasPrefix(s, "move at") }))
				g.nothingToDo(p)
			})
		})
	}
}

// The endpoint lists are updated first, then the leadership is transferred, then the member is
// removed. Its etcd is stopped after the removal is committed.
func TestRemoveMemberOrder(t *testing.T) {
	bubble(t, 4, func(g *ground) {
		g.up()
		g.lead(hosts[2])
		from := len(g.w.sent)
		g.must(RemoveMember{Host: hosts[2], Stamp: stampNow()})
		var order []string
		for _, s := range g.w.sent[from:] {
			for _, key := range []string{"write /etc/profile.d/etcdctl.sh on " + hosts[0], "move at", "remove at", "systemctl stop", "set aside", "remove /etc/etcd/etcd.conf"} {
				if strings.HasPrefix(s, key) {
					order = append(order, key)
				}
			}
		}
		require.Equal(g.t, []string{"write /etc/profile.d/etcdctl.sh on " + hosts[0], "move at", "remove at", "systemctl stop", "remove /etc/etcd/etcd.conf", "set aside"}, order)
	})
}

func TestRemoveDeadMember(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[1]].powerOff()
		p := RemoveMember{Host: hosts[1], Stamp: stampNow()}
		g.must(p)
		require.Equal(g.t, votersText(1, 3), g.roles())
		g.referencesName(1, 3)
		g.nothingToDo(p)
		// When the host is back, its peers make the member stop, and the host can be cleaned
		// up.
		g.w.machines[hosts[1]].powerOn()
		time.Sleep(5 * time.Second)
		g.must(p)
		g.gone(hosts[1])
		g.nothingToDo(p)
	})
}

// An addMember can be rolled back at each of its stages, even if the new member is dead.
func TestGiveUpAnAdd(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, at := range []string{"add to the inventory", "write etcd.conf", "start etcd", "promote to voter"} {
		for _, dead := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, dead %v", at, dead), func(t *testing.T) {
				bubble(t, 3, func(g *ground) {
					g.up()
					before := g.read()
					op := g.operator()
					op.Runner.Point = func(p Point) {
						if p.Title == at && p.State == Began {
							op.dead.Store(true)
							op.Site.abandon()
							panic(killedAt{p})
						}
					}
					require.Panics(g.t, func() { _, _ = op.do(AddMember{Host: hosts[3]}) })
					time.Sleep(time.Second)
					require.Contains(g.t, g.roles(), hosts[3])
					if dead {
						g.w.machines[hosts[3]].powerOff()
					}
					p := RemoveMember{Host: hosts[3], Stamp: stampNow()}
					g.must(p)
					require.Equal(g.t, votersText(1, 2, 3), g.roles())
					g.referencesName(1, 2, 3)
					require.Equal(g.t, before, g.read())
					g.nothingToDo(p)
				})
			})
		}
	}
}

// A new member that raised NOSPACE itself can be removed, although the cluster accepts no
// leases or puts under that alarm.
func TestGiveUpUnderTheNewcomersAlarm(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		op.Runner.Point = func(p Point) {
			if p.Title == "promote to voter" {
				op.dead.Store(true)
				op.Site.abandon()
				panic(killedAt{p})
			}
		}
		require.Panics(g.t, func() { _, _ = op.do(AddMember{Host: hosts[3]}) })
		time.Sleep(15 * time.Second)
		c := g.etcd()
		for id, e := range c.members {
			if e.learner {
				c.alarms[id] = "NOSPACE"
			}
		}
		g.refusal(g.operator(), AddMember{Host: hosts[3]}, "no-alarm")
		g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
		for _, h := range hosts[:4] {
			require.Empty(g.t, g.w.machines[h].claim.Token)
		}
	})
}

func TestRestart(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		time.Sleep(time.Second)
		var order []string
		most := 0
		g.w.peril = func(where, what string) fault {
			if strings.HasPrefix(what, "systemctl restart") {
				order = append(order, where)
			}
			down := 0
			for _, m := range g.w.machines {
				if m.files[wantsPath] != nil && (m.proc == nil || !m.proc.ready) {
					down++
				}
			}
			most = max(most, down)
			return fault{}
		}
		p := Restart{Since: time.Now(), Soak: 2 * time.Second}
		before := map[string]int{}
		for _, h := range hosts[:3] {
			before[h] = g.w.machines[h].proc.pid
		}
		g.must(p)
		require.Equal(g.t, []string{hosts[1], hosts[2], hosts[0]}, order, "the leader comes last")
		require.Equal(g.t, 1, most, "one at a time")
		require.Contains(g.t, strings.Join(g.w.sent, "\n"), "move at "+hosts[0])
		for _, h := range hosts[:3] {
			require.NotEqual(g.t, before[h], g.w.machines[h].proc.pid)
		}
		g.nothingToDo(p)
		time.Sleep(time.Second)
		res := g.must(Restart{Since: time.Now(), Soak: 0})
		require.False(g.t, res.Plan.Empty(), "another restart is another event")
	})
}

func TestReloadConfig(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.nothingToDo(ReloadConfig{})
		spoil := func(name string) {
			m := g.w.machines[name]
			env := strings.ReplaceAll(string(m.file(config.EnvPath).Content), "https://10.10.10.13:2379", "https://10.10.10.19:2379")
			m.files[config.EnvPath] = &node{content: []byte(env), owner: "root", group: "root", mode: 0o755}
			conf, err := config.EditMember(m.file(config.ConfPath).Content, config.MemberEdit{Initial: &[]config.Peer{{Name: "etcd-1", URL: "https://10.10.10.11:2380"}}})
			require.NoError(g.t, err)
			m.files[config.ConfPath] = &node{content: conf, owner: "etcd", group: "etcd", mode: 0o640}
		}
		spoil(hosts[0])
		spoil(hosts[1])
		pids := g.w.machines[hosts[0]].proc.pid
		g.must(ReloadConfig{Only: []string{hosts[0]}})
		require.NotEqual(g.t, clientURLs(1, 2, 3), g.env(hosts[1]), "only the one host")
		g.must(ReloadConfig{Only: []string{"etcdctl.sh"}})
		require.Len(g.t, g.conf(hosts[1]).Initial, 1, "only the one kind of file")
		g.must(ReloadConfig{})
		g.referencesName(1, 2, 3)
		require.Equal(g.t, os.FileMode(0o755), g.w.machines[hosts[0]].file(config.EnvPath).Mode, "the file keeps its mode")
		require.Equal(g.t, pids, g.w.machines[hosts[0]].proc.pid, "nothing was restarted")
		p := ReloadConfig{Restart: true, Since: time.Now()}
		g.must(p)
		require.NotEqual(g.t, pids, g.w.machines[hosts[0]].proc.pid)
		g.nothingToDo(p)
	})
}

// A client file that points to another etcd cluster is not changed.
func TestReloadLeavesOthersAlone(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		m := g.w.machines[hosts[0]]
		foreign := config.ClientEnv{Endpoints: []string{"https://10.9.9.9:2379"}}.Render()
		m.files[config.EnvPath] = &node{content: foreign, owner: "root", group: "root", mode: 0o644}
		g.nothingToDo(ReloadConfig{})
		require.Equal(g.t, string(foreign), string(m.file(config.EnvPath).Content))
	})
}

func TestSnapshot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		time.Sleep(time.Second)
		file := filepath.Join(g.dir, "my.db")
		p := Snapshot{File: file, Since: time.Now()}
		from := len(g.w.sent)
		res := g.must(p)
		require.Len(g.t, g.w.sent, from, "a snapshot changes nothing, and takes no lock")
		require.False(g.t, res.Changed)
		saved, err := VerifySnapshot(file)
		require.NoError(g.t, err)
		require.Equal(g.t, 3, saved.Keys)
		require.Equal(g.t, int64(4), saved.Revision)
		require.NotContains(g.t, res.View.Admin.Snapshot.From, hosts[0], "the leader is left to its work")
		info, err := os.Stat(file)
		require.NoError(g.t, err)
		require.Equal(g.t, os.FileMode(0o600), info.Mode().Perm())
		g.nothingToDo(p)
		g.refusal(g.operator(), Snapshot{File: file, Since: time.Now(), Exists: true}, "no-overwriting")
	})
}

// A run treats the snapshot that it just saved as the newest, even if another snapshot's name
// sorts later. The other snapshot may have been dated by a fast clock. It may also come from a
// run on another cluster that started later and finished just before or after this one.
func TestSnapshotAmongOthers(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		early := g.operator()
		early.Site.Now = func() time.Time { return time.Now().Add(8 * time.Hour) }
		_, err := early.do(Snapshot{File: g.file(), Since: early.Site.Now()})
		require.NoError(g.t, err, early.story())
		for i, state := range []State{Recorded, Answered} {
			op := g.operator()
			op.on = func(r Record) {
				if r.Title == "save a snapshot" && r.State == state {
					other, err := json.Marshal(Saved{Taken: r.Time.Add(time.Duration(i-1) * time.Millisecond), ClusterID: 1})
					require.NoError(g.t, err)
					require.NoError(g.t, os.WriteFile(filepath.Join(op.Site.snapshotsDir(), RunStamp(r.Time.Add(time.Second))+".db.json"), other, 0o600))
				}
			}
			began := time.Now()
			_, err := op.do(AddMember{Host: hosts[3+i]})
			require.NoError(g.t, err, op.story())
			require.Less(g.t, time.Since(began), time.Minute)
			require.True(g.t, slices.ContainsFunc(op.records, func(r Record) bool { return r.Title == "save a snapshot" && r.State == Done }), op.story())
		}
	})
}

// With -clean=true, an admin host that has never seen the cluster also rebuilds it.
func TestCreateCleanFromAnotherAdminHost(t *testing.T) {
	yes := true
	bubble(t, 3, func(g *ground) {
		g.up()
		first := g.onlyID()
		require.NoError(t, g.operator().Site.forget())
		p := g.create()
		p.Clean = &yes
		op := g.operator()
		_, err := op.do(p)
		require.NoError(t, err, op.story())
		require.Len(t, op.consent, 1)
		require.NotEqual(t, first, g.onlyID())
	})
}

// A user may add -clean=true when rerunning an interrupted createCluster. The rerun finishes
// that cluster, although its token is from the earlier run.
func TestCreateCleanFinishesACreationThatWasCutOff(t *testing.T) {
	yes := true
	for _, title := range []string{"start etcd", "set initial-cluster-state to existing"} {
		t.Run(title, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				first := g.create()
				g.killAt(first, title)
				p := g.create()
				p.Clean = &yes
				op := g.operator()
				_, err := op.do(p)
				require.NoError(t, err, op.story())
				require.Empty(t, op.consent, "nothing is set aside")
				require.Equal(t, expectedCluster(g.look(), first.Token), g.onlyID())
			})
		})
	}
}

// destroyCluster keeps the data and purgeCluster deletes it. After either, a cluster with a
// new ID can be created.
func TestDestroyAndPurgeAndCreateAgain(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		first := g.etcd().id
		op := g.operator()
		_, err := op.do(DestroyCluster{Stamp: stampNow()})
		require.NoError(g.t, err, op.story())
		require.Len(g.t, op.consent, 1)
		require.Equal(g.t, ID(first), op.consent[0].Code)
		for _, h := range hosts[:3] {
			d := g.w.machines[h].dirFacts("/data/etcd")
			require.Empty(g.t, d.Entries)
			require.Len(g.t, d.Aside, 1)
			require.False(g.t, g.w.machines[h].unit().Runs())
			require.Equal(g.t, "disabled", g.w.machines[h].unit().Enabled)
		}
		g.nothingToDo(DestroyCluster{Stamp: stampNow()})
		g.up()
		require.NotEqual(g.t, first, g.etcd().id)
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
		op = g.operator()
		_, err = op.do(PurgeCluster{})
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, "delete", op.consent[0].Verb)
		require.Contains(g.t, op.story(), "save a snapshot")
		for _, h := range hosts[:3] {
			m := g.w.machines[h]
			require.Empty(g.t, m.under("/data/etcd"), "what was set aside goes too")
			require.Empty(g.t, m.under(config.ConfDir))
			require.False(g.t, m.file(config.EnvPath).Exists)
			require.Equal(g.t, "not-found", m.unit().Load)
		}
		g.nothingToDo(PurgeCluster{})
		g.up()
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
	})
}

func TestPurgeHost(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 4, func(g *ground) {
		g.up()
		g.refusal(g.operator(), PurgeHost{Host: hosts[3]}, "no-member")
		g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
		op := g.operator()
		_, err := op.do(PurgeHost{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.NotEmpty(g.t, op.consent[0].Code)
		require.Empty(g.t, g.w.machines[hosts[3]].under("/data/etcd"))
		g.nothingToDo(PurgeHost{Host: hosts[3]})
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
		// Add the host again. It gets an etcd_seq that was never used.
		g.must(AddMember{Host: hosts[3]})
		require.Contains(g.t, g.roles(), hosts[3]+" etcd-5 voter")
	})
}

// A member's host is recognized under an alias, even if no member responds with the member
// list.
func TestPurgeHostByAnotherName(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		killed []string
		hint   string
	}{
		{nil, "removeMember " + hosts[1]},
		{hosts[1:2], "removeMember " + hosts[1]},
		{hosts[:3], "start etcd"},
	} {
		bubble(t, 3, func(g *ground) {
			g.up()
			for _, h := range c.killed {
				g.w.machines[h].kill()
			}
			r := g.refusal(g.operatorKnowing("node-2", hosts[1]), PurgeHost{Host: "node-2"}, "no-member")
			require.Contains(t, r.Hint, c.hint)
		})
	}
}

// A member's host under an alias is not mistaken for a former member's host, even if it has
// data that was set aside earlier.
func TestRemoveByAnotherName(t *testing.T) {
	testenv.Slow(t)
	for _, runs := range []bool{true, false} {
		bubble(t, 5, func(g *ground) {
			g.up()
			g.must(RemoveMember{Host: hosts[4], Stamp: stampNow()})
			g.must(AddMember{Host: hosts[4]})
			g.settle()
			if !runs {
				g.w.machines[hosts[4]].kill()
				time.Sleep(6 * time.Second)
			}
			for _, p := range []Procedure{RemoveMember{Host: "node-5", Stamp: stampNow()}, ReplaceMember{Old: "node-5", New: hosts[5], Stamp: stampNow()}} {
				r := g.refusal(g.operatorKnowing("node-5", hosts[4]), p, "no-member")
				require.Contains(t, r.Hint, "removeMember "+hosts[4])
			}
		})
	}
}

// operatorKnowing creates a run for which alias is another SSH name of the host name.
func (g *ground) operatorKnowing(alias, name string) *operator {
	op := g.operator()
	all := op.Site.Hosts
	op.Site.Hosts = func(spec inventory.Host) (host.Host, error) {
		if spec.Name == alias {
			spec.Name = name
		}
		return all(spec)
	}
	return op
}

// A disk that is mounted inside the data directory is reported before any change. It can be
// unmounted only after etcd has stopped. Rerunning the command then completes the removal.
func TestRemoveWithADiskInTheData(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 4, func(g *ground) {
		g.up()
		g.w.machines[hosts[3]].mounts["/data/etcd/member/wal"] = true
		remove := RemoveMember{Host: hosts[3], Stamp: stampNow()}
		op := g.operator()
		_, err := op.do(remove)
		require.ErrorContains(g.t, err, "Device or resource busy")
		require.Contains(g.t, op.story(), "on "+hosts[3]+" a disk is mounted at /data/etcd/member/wal, so /data/etcd cannot be emptied")
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
		delete(g.w.machines[hosts[3]].mounts, "/data/etcd/member/wal")
		g.must(remove)
		g.gone(hosts[3])
	})
}

// A removed host can be added again without cleanup. Its old data stays set aside.
func TestAddAgain(t *testing.T) {
	bubble(t, 4, func(g *ground) {
		g.up()
		g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
		g.must(AddMember{Host: hosts[3]})
		require.Contains(g.t, g.roles(), hosts[3])
		require.Equal(g.t, "enabled", g.w.machines[hosts[3]].unit().Enabled)
	})
}

// Without confirmation nothing is changed.
func TestConsentIsNeeded(t *testing.T) {
	for _, p := range []Procedure{DestroyCluster{Stamp: "20260101T000000Z"}, PurgeCluster{}} {
		bubble(t, 3, func(g *ground) {
			g.up()
			op := g.operator()
			op.Runner.Agree = nil
			before := g.fingerprint()
			_, err := op.do(p)
			require.ErrorIs(g.t, err, ErrRefused)
			require.Equal(g.t, before, g.fingerprint())
			op = g.operator()
			op.Runner.Agree = func(c Consent) error { return &Refusal{Safeguard: "consent", Found: "no"} }
			_, err = op.do(p)
			require.ErrorIs(g.t, err, ErrRefused)
			require.Equal(g.t, before, g.fingerprint())
		})
	}
}

// The journal records every change before the change is made.
func TestJournalIsTruthful(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		var untold []string
		told := func() int {
			op.mu.Lock()
			defer op.mu.Unlock()
			n := 0
			for _, r := range op.records {
				if r.State == Recorded {
					n++
				}
			}
			return n
		}
		acts := 0
		g.w.peril = func(where, what string) fault {
			switch what {
			case "add", "promote", "remove", "move":
			default:
				if !strings.Contains(what, " ") || what == "auth status" || what == (host.Note{}).String() {
					return fault{} // a read, the lock, or the note in the host's log
				}
			}
			if acts++; told() < acts {
				untold = append(untold, what)
			}
			return fault{}
		}
		p := AddMember{Host: hosts[3]}
		_, err := op.do(p)
		require.NoError(g.t, err)
		require.Empty(g.t, untold)
		records := op.records
		require.Equal(g.t, Began, records[0].State)
		require.Equal(g.t, Finished, records[len(records)-1].State)
		for i, r := range records {
			require.Equal(g.t, i+1, r.Seq)
			require.Equal(g.t, p.String(), r.Procedure)
			require.False(g.t, r.Time.IsZero())
			if r.State == Recorded {
				require.NotEmpty(g.t, r.Act)
				require.Equal(g.t, Answered, nextOf(records[i:]).State)
			}
		}
		// If the journal cannot be written, the run stops before the change.
		op = g.operator()
		full := errors.New("no space left on device")
		op.Runner.Journal = JournalFunc(func(r Record) error {
			if r.State == Recorded {
				return full
			}
			return nil
		})
		from := len(g.w.sent)
		_, err = op.Runner.Do(context.Background(), RemoveMember{Host: hosts[3], Stamp: stampNow()})
		require.ErrorIs(g.t, err, full)
		for _, s := range g.w.sent[from:] {
			require.True(g.t, strings.HasPrefix(s, "grant") || strings.HasPrefix(s, "put") || strings.HasPrefix(s, "delete") || strings.HasPrefix(s, "revoke"), s)
		}
	})
}

// If etcd temporarily rejects a change, the run retries with backoff.
func TestPostponed(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		var times []time.Time
		g.w.peril = func(_, what string) fault {
			if what != "add" {
				return fault{}
			}
			if times = append(times, time.Now()); len(times) < 3 {
				return fault{err: rpctypes.ErrUnhealthy}
			}
			return fault{}
		}
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Len(g.t, times, 3)
		for i := range times[1:] {
			require.GreaterOrEqual(g.t, times[i+1].Sub(times[i]), postponement<<i, "each time longer")
		}
		require.Contains(g.t, op.story(), "unhealthy cluster")
		// If etcd keeps rejecting the change, the run fails with etcd's error.
		times = nil
		g.w.peril = func(_, what string) fault {
			if what == "add" {
				times = append(times, time.Now())
				return fault{err: rpctypes.ErrUnhealthy}
			}
			return fault{}
		}
		_, err = g.operator().do(AddMember{Host: hosts[4]})
		require.ErrorIs(g.t, err, rpctypes.ErrUnhealthy)
		require.Len(g.t, times, 1+postponements)
		require.Greater(g.t, times[len(times)-1].Sub(times[0]), 2*HealthInterval, "whoever was only started now had the time that etcd wants")
	})
}

// A run that is interrupted just as etcd temporarily rejects a change exits as interrupted,
// not as failed.
func TestInterruptedWhilePostponed(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		ctx, interrupt := context.WithCancel(context.Background())
		defer interrupt()
		g.w.peril = func(_, what string) fault {
			if what != "add" {
				return fault{}
			}
			interrupt()
			return fault{err: rpctypes.ErrUnhealthy}
		}
		res, err := g.operator().doCtx(ctx, AddMember{Host: hosts[3]})
		require.Equal(g.t, 130, ExitStatus(err, res.Changed), "%v", err)
	})
}

// A change that etcd rejects permanently is not retried.
func TestRejected(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		n := 0
		g.w.peril = func(_, what string) fault {
			if what == "add" {
				n++
				return fault{err: rpctypes.ErrTooManyLearners}
			}
			return fault{}
		}
		_, err := g.operator().do(AddMember{Host: hosts[3]})
		require.ErrorIs(g.t, err, rpctypes.ErrTooManyLearners)
		require.ErrorContains(g.t, err, "another learner has not been promoted")
		require.Equal(g.t, 1, n)
	})
}

// If a response is lost, the outcome is unknown. The run determines it from the member list
// and never sends the request twice.
func TestAnswersLost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	add := func(*ground) Procedure { return AddMember{Host: hosts[4]} }
	remove := func(*ground) Procedure { return RemoveMember{Host: hosts[1], Stamp: stampNow()} }
	for what, p := range map[string]func(*ground) Procedure{"add": add, "promote": add, "remove": remove, "move": remove} {
		t.Run(what, func(t *testing.T) {
			bubble(t, 4, func(g *ground) {
				g.up()
				g.lead(hosts[1])
				time.Sleep(time.Second)
				whole := g.clone(filepath.Join(scratch(g.t), "whole"))
				whole.must(p(whole))
				whole.settle()
				n := 0
				g.w.peril = func(_, w string) fault {
					if w != what {
						return fault{}
					}
					n++
					return fault{lost: n == 1}
				}
				g.must(p(g))
				g.settle()
				require.Equal(g.t, whole.dump(), g.dump())
				require.Equal(g.t, 1, n, "it was sent once")
			})
			// If the request has no effect and gets no response, the run reports an unknown
			// outcome. Rerunning the command resolves it.
			bubble(t, 4, func(g *ground) {
				g.up()
				g.lead(hosts[1])
				time.Sleep(time.Second)
				whole := g.clone(filepath.Join(scratch(g.t), "whole"))
				whole.must(p(whole))
				whole.settle()
				n := 0
				g.w.peril = func(_, w string) fault {
					if w != what {
						return fault{}
					}
					n++
					return fault{drop: n == 1}
				}
				op := g.operator()
				_, err := op.do(p(g))
				require.ErrorIs(g.t, err, ErrUndecided, op.story())
				require.Equal(g.t, 1, n)
				g.must(p(g))
				g.settle()
				require.Equal(g.t, whole.dump(), g.dump())
			})
		})
	}
}

// A run also recovers from a lost response to any change on a host.
func TestHostAnswersLost(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		whole := g.clone(filepath.Join(scratch(g.t), "whole"))
		acts := 0
		whole.w.peril = func(_, what string) fault {
			if strings.Contains(what, " ") {
				acts++
			}
			return fault{}
		}
		p := AddMember{Host: hosts[3]}
		whole.must(p)
		whole.settle()
		want := whole.dump()
		for _, k := range swept(g, acts) {
			cut := g.clone(filepath.Join(scratch(g.t), fmt.Sprint(k)))
			n := 0
			var lost string
			cut.w.peril = func(_, what string) fault {
				if !strings.Contains(what, " ") {
					return fault{}
				}
				if n++; n == k {
					lost = what
					return fault{lost: true}
				}
				return fault{}
			}
			cut.must(p)
			cut.settle()
			require.Equal(g.t, want, cut.dump(), "lost: %s", lost)
			require.NoError(g.t, os.RemoveAll(cut.dir))
		}
	})
}

// An interrupted run completes the change in flight and starts no other.
func TestInterrupted(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		points := g.clone(filepath.Join(scratch(g.t), "whole")).count(AddMember{Host: hosts[3]})
		for _, n := range swept(g, points) {
			cut := g.clone(filepath.Join(scratch(g.t), fmt.Sprint(n)))
			ctx, stop := context.WithCancel(context.Background())
			op := cut.operator()
			var at Point
			inFlight := 0 // changes in flight or done at the interrupt
			op.Runner.Point = func(p Point) {
				if p.N == n {
					at = p
					op.mu.Lock()
					for _, r := range op.records {
						if r.State == Recorded {
							inFlight++
						}
					}
					op.mu.Unlock()
					stop()
				}
			}
			_, err := op.doCtx(ctx, AddMember{Host: hosts[3]})
			const lanes, acts = 4, 2      // parallel hosts in the last stage; actions on each
			if n <= points-4*lanes*acts { // a later interrupt has nothing left to stop
				require.ErrorIs(g.t, err, context.Canceled, "%+v", at)
			}
			recorded := 0
			for i, r := range op.records {
				if r.State == Recorded {
					recorded++
					require.Equal(g.t, Answered, nextOf(op.records[i:]).State, "%+v", at)
				}
			}
			require.LessOrEqual(g.t, recorded, inFlight+lanes, "no change after those in flight: %+v\n%s", at, op.story())
			require.Empty(g.t, cut.etcd().leases, "the lock is given up")
			require.NoError(g.t, os.RemoveAll(cut.dir))
			stop()
		}
	})
}

// nextOf returns the next record that belongs to the same step as records[0].
func nextOf(records []Record) Record {
	for _, r := range records[1:] {
		if r.Step == records[0].Step {
			return r
		}
	}
	return Record{}
}

// etcd would promote a learner that died after catching up. etcdrill refuses to.
func TestDeadLearnerIsNotPromoted(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		answers, m := 0, g.w.machines[hosts[3]]
		g.w.peril = func(where, what string) fault {
			if what == "status" && hostPart(where) == m.name {
				if answers++; answers == 3 {
					m.proc.end(false)
					m.failed = true
				}
			}
			return fault{}
		}
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		var r *Refusal
		require.ErrorAs(g.t, err, &r, op.story())
		require.Equal(g.t, "learner-alive", r.Safeguard)
		require.True(g.t, r.Changed)
		require.Contains(g.t, g.roles(), hosts[3]+" etcd-4 learner")
		require.NotContains(g.t, strings.Join(g.w.sent, "\n"), "promote")
		// Check that the model, like etcd, would have promoted the dead learner.
		c := g.etcd()
		for id, e := range c.members {
			if e.learner {
				require.NoError(g.t, c.promote(id), "the model is as careless as etcd")
			}
		}
	})
}

// etcd promotes a learner that has 90% of a long log. etcdrill waits until the lag is at most
// MaxLag entries.
func TestLagIsAbsolute(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		c := g.etcd()
		c.head += 1_000_000
		g.w.lag, g.w.lagTime = 90_000, time.Minute
		var behind uint64
		g.w.peril = func(_, what string) fault {
			if what == "promote" {
				for id, e := range c.members {
					if e.learner {
						behind = c.head - c.applied[id]
					}
				}
			}
			return fault{}
		}
		began := time.Now()
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err)
		require.LessOrEqual(g.t, behind, uint64(MaxLag))
		require.Greater(g.t, time.Since(began), 50*time.Second)
		require.Contains(g.t, op.story(), "entries behind the leader")
	})
}

// A learner that takes longer to join than the unit's start timeout is not killed.
func TestLongJoin(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.transfer = 110 * time.Second
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
		require.Zero(g.t, g.w.machines[hosts[3]].exit)
	})
	// The run waits as long as the transfer of a large database takes.
	bubble(t, 3, func(g *ground) {
		g.up()
		g.etcd().dbSize = 4 << 30
		g.w.transfer = 5 * time.Minute
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
	})
	// Control case: without the drop-in, the model kills the learner.
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.transfer = 110 * time.Second
		m := g.w.machines[hosts[3]]
		op := g.operator()
		op.Runner.Point = func(p Point) {
			if p.Title == "start etcd" && p.State == Began {
				delete(m.files, config.JoinDropInPath)
				m.reload()
			}
		}
		_, err := op.do(AddMember{Host: hosts[3]})
		require.Error(g.t, err)
	})
}

// The run waits until the voters have been up for etcd's health interval, reports the wait,
// and sends the request only once.
func TestWaitsForHealthInterval(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.must(g.create()) // without waiting for it to settle
		n := 0
		g.w.peril = func(_, what string) fault {
			if what == "add" {
				n++
			}
			return fault{}
		}
		op := g.operator()
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, 1, n, "etcd was asked once, when it was ready\n%s", op.story())
		require.Contains(g.t, op.story(), "only after all voters have been connected")
	})
}

// With -expect, a run proceeds only if its plan has the digest of the reviewed plan.
func TestExpect(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		p := AddMember{Host: hosts[3]}
		plan, v, err := g.operator().Runner.Explain(context.Background(), p)
		require.NoError(g.t, err)
		before := g.fingerprint()
		op := g.operator()
		op.Runner.Expect = "000000000000"
		res, err := op.do(p)
		require.ErrorIs(g.t, err, ErrPlanChanged)
		require.Equal(g.t, before, g.fingerprint())
		text := Ending{Procedure: p, Err: err, Result: res, Command: "x"}.Text()
		require.Contains(g.t, text, plan.Text(v), "it can be reviewed")
		require.Contains(g.t, text, "Go on:   x -expect="+plan.Digest(v)+" ")
		op = g.operator()
		op.Runner.Expect = plan.Digest(v)
		_, err = op.do(p)
		require.NoError(g.t, err)
	})
}

// An interrupted rebuild prints the remaining steps for the new cluster, and no command that
// would stop that cluster.
func TestEndingOfARebuild(t *testing.T) {
	testenv.Slow(t)
	yes := true
	for title, stops := range map[string]bool{"disable the unit": true, "set initial-cluster-state to existing": false} {
		t.Run(title, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				p := g.create()
				p.Clean = &yes
				ctx, interrupt := context.WithCancel(context.Background())
				defer interrupt()
				op := g.operator()
				op.on = func(r Record) {
					if r.State == Recorded && r.Title == title {
						interrupt()
					}
				}
				res, err := op.doCtx(ctx, p)
				require.ErrorIs(t, err, context.Canceled)
				res.View, err = g.operator().Site.Observe(context.Background(), Scope{AllHosts: true})
				require.NoError(t, err)
				text := Ending{Procedure: p, Err: context.Canceled, Result: res, Command: "x createCluster -clean=true", Now: time.Now()}.Text()
				require.Contains(t, strings.Join(strings.Fields(text), " "), "steps remain. Do not rely on the cluster")
				require.Contains(t, text, "Pending: ")
				require.Equal(t, stops, strings.Contains(text, "systemctl stop") || strings.Contains(text, "systemctl disable"), text)
			})
		})
	}
}

// A dry run writes nothing and takes no lock.
func TestExplainChangesNothing(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		for _, p := range []Procedure{
			AddMember{Host: hosts[3]}, RemoveMember{Host: hosts[2], Stamp: "20260101T000000Z"}, Restart{Since: time.Now()}, ReloadConfig{},
			DestroyCluster{Stamp: "20260101T000000Z"}, PurgeCluster{}, g.create(), InstallClientEnv{},
		} {
			before := g.fingerprint()
			_, _, err := g.operator().Runner.Explain(context.Background(), p)
			require.NoError(g.t, err)
			require.Equal(g.t, before, g.fingerprint(), "%s", p)
		}
	})
}

var _ host.Host = (*fakeHost)(nil)

// A host that is unreachable during one observation is still a wanted member. Its steps are
// not skipped, and the error names the host.
func TestCreateDoesNotPassOverASilentHost(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		op := g.operator()
		g.w.peril = func(where, what string) fault {
			if where == hosts[2] && strings.HasPrefix(what, "systemctl start") {
				g.w.machines[hosts[2]].reach = false // while the other two elect a leader
				return fault{drop: true}
			}
			return fault{}
		}
		_, err := op.do(g.create())
		require.ErrorContains(g.t, err, hosts[2])
		require.NotContains(g.t, op.story(), "set initial-cluster-state", "two of three are no cluster as wanted\n%s", op.story())
		require.Contains(g.t, op.story(), "done      wait until the member answers "+hosts[0], "they do answer\n%s", op.story())
		g.w.peril = nil
		g.w.machines[hosts[2]].reach = true
		g.must(g.create())
		require.Equal(g.t, votersText(1, 2, 3), g.roles())
	})
}

// The directory's name may contain glob metacharacters.
func TestDirectoryLikeAPattern(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir := filepath.Join(scratch(t), "pigsty [prod]")
		require.NoError(t, os.Mkdir(dir, 0o755))
		g := newGround(t, dir, 3)
		g.up()
		g.killAt(AddMember{Host: hosts[3]}, "remove the join drop-in")
		g.must(AddMember{Host: hosts[3]})
		require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
	})
}

// Snapshots are retained per cluster, so many changes to one cluster do not delete the
// snapshots of another. Clusters that no longer exist share one limit.
func TestKeepSnapshots(t *testing.T) {
	s := &Site{State: t.TempDir(), Group: "a"}
	require.NoError(t, os.MkdirAll(s.snapshotsDir(), 0o700))
	for group, id := range map[string]uint64{"a": 0xa, "b": 0xb} {
		require.NoError(t, os.WriteFile(filepath.Join(s.State, "cluster-id."+group), []byte(ID(id)+"\n"), 0o600))
	}
	for i, of := range []uint64{0xb, 0xc, 0xd, 0xe, 0xa, 0xa, 0xa, 0xa} {
		name := filepath.Join(s.snapshotsDir(), fmt.Sprintf("%d.db", i))
		beside, err := json.Marshal(Saved{ClusterID: of})
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(name, nil, 0o600))
		require.NoError(t, os.WriteFile(name+".json", beside, 0o600))
	}
	require.NoError(t, s.keepSnapshots(2))
	left, err := filepath.Glob(filepath.Join(s.snapshotsDir(), "*.db"))
	require.NoError(t, err)
	for i := range left {
		left[i] = filepath.Base(left[i])
	}
	require.Equal(t, []string{"0.db", "2.db", "3.db", "6.db", "7.db"}, left)
}

// A snapshot is not started if the admin host lacks space for it, because etcd may run on that
// host too. Snapshots that are due for deletion count as free space, and are deleted before
// the new one is saved.
func TestRoomForASnapshot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		kept := filepath.Join(g.dir, ".etcdrill/snapshots")
		require.NoError(t, os.MkdirAll(kept, 0o700))
		size, _ := g.look().copying()
		free := func(n int64) *operator {
			op := g.operator()
			op.Site.Free = func(string) int64 { return n }
			return op
		}
		p := AddMember{Host: hosts[3]}
		r := g.refusal(free(size+walRoom-1), p, "snapshot-room")
		require.Contains(t, r.Found, "the admin host has")
		for i := range keptSnapshots {
			require.NoError(t, os.WriteFile(filepath.Join(kept, fmt.Sprintf("1999010%dT000000.000Z.db", i)), []byte("old"), 0o600))
		}
		op := free(size + walRoom - 1)
		g.w.peril = func(_, what string) fault {
			if what == "snapshot" {
				require.Len(t, inside(kept, "*.db"), keptSnapshots-1)
			}
			return fault{}
		}
		_, err := op.do(p)
		require.NoError(t, err, op.story())
		require.Len(t, inside(kept, "*.db"), keptSnapshots)
	})
}

// A cluster whose disks are not mounted, for example after a power loss, still exists. It is
// neither ignored nor replaced without confirmation.
func TestCreateWhereTheDisksAreNotMounted(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lose(hosts[:3]...)
		time.Sleep(2 * time.Second)
		g.write(inventoryText(3, "", "        etcd_safeguard: true\n"))
		g.refusal(g.operator(), g.create(), "etcd_safeguard")
		g.refusal(g.operator(), DestroyCluster{Stamp: stampNow()}, "etcd_safeguard")
		g.write(inventoryText(3, "", ""))
		op := g.operator()
		_, err := op.do(g.create())
		require.NoError(t, err, op.story())
		require.Len(t, op.consent, 1)
		require.Contains(t, strings.Join(op.consent[0].Shown, "\n"), "NO DATA: a member has run on "+hosts[0])
	})
}

// The confirmation prompt does not claim that an unreachable host has no data.
func TestConsentWithAHostThatIsOff(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[2]].powerOff()
		op := g.operator()
		op.Runner.Waive = []string{"unreachable"}
		_, err := op.do(DestroyCluster{Stamp: stampNow()})
		require.NoError(t, err, op.story())
		require.Len(t, op.consent, 1)
		require.Contains(t, strings.Join(op.consent[0].Shown, "\n"), hosts[2]+" (unreachable: its data is not touched)")
	})
}

// A short-lived certificate passes the preflight check as long as half of its validity
// remains.
func TestShortLivedCertificates(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.write(inventoryText(3, "", "        cert_validity: 30d\n"))
		g.up()
		g.must(AddMember{Host: hosts[3]})
		time.Sleep(16 * 24 * time.Hour)
		g.refusal(g.operator(), Restart{Since: time.Now()}, "certificates")
		g.must(RotateCerts{Since: time.Now()})
		g.must(Restart{Since: time.Now()})
	})
}

// A host that is unreachable for a few seconds during a run does not fail the run.
func TestHostAwayForAMoment(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		away := 0
		op.on = func(r Record) {
			if r.Title != "write etcd.conf" || r.State != Answered {
				return
			}
			away++
			g.w.mu.Lock()
			defer g.w.mu.Unlock()
			g.w.machines[hosts[3]].awayFor(20 * time.Second)
		}
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, 1, away)
	})
}

// awayFor makes a host unreachable for d. The caller must hold m.w.mu.
func (m *machine) awayFor(d time.Duration) {
	m.reach = false
	time.AfterFunc(d, func() {
		m.w.mu.Lock()
		defer m.w.mu.Unlock()
		m.reach = true
	})
}

// A host that is unreachable while the lock is acquired is not assumed to hold a cluster. That
// would require a confirmation, which this run cannot give.
func TestHostAwayBeforeTheFirstStep(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		op := g.operator()
		op.Runner.Agree = nil
		looks := 0
		g.w.peril = func(where, what string) fault {
			if where == hosts[2] && what == (host.Claim{}).String() {
				g.w.machines[hosts[2]].awayFor(12 * time.Second)
				looks++
			}
			return fault{}
		}
		_, err := op.do(g.create())
		require.NoError(g.t, err, op.story())
		require.Equal(g.t, 1, looks)
	})
}

// An outdated inventory does not create a cluster on the former members' hosts. The admin host
// remembers the cluster, which now runs on other hosts.
func TestCreateWhereTheClusterHasMovedAway(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		old := g.read()
		g.must(to(4, 5, 6))
		g.write(old)
		r := g.refusal(g.operator(), g.create(), "moved-away")
		require.Contains(g.t, r.Hint, "destroyCluster")
		require.Equal(g.t, votersText(4, 5, 6), g.roles())
		g.must(DestroyCluster{Stamp: stampNow()})
		require.Equal(g.t, votersText(4, 5, 6), g.roles(), "it is only forgotten")
		g.must(g.create())
	})
}

// If the inventory lists only one member and that member is down, the other members are found
// in the member list that it last knew.
func TestInventoryWithoutThoseWhoServe(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		whole := g.read()
		g.w.machines[hosts[0]].kill()
		time.Sleep(2 * time.Second)
		g.write(inventoryText(1, "", ""))
		for _, p := range []Procedure{g.create(), DestroyCluster{Stamp: stampNow()}, PurgeCluster{}} {
			r := g.refusal(g.operator(), p, "absent-peers")
			require.Contains(g.t, r.Found, hosts[1]+", "+hosts[2])
			require.NotEmpty(g.t, r.Risk)
		}
		g.refusal(g.operator(), PurgeHost{Host: hosts[0]}, "no-member")
		g.write(whole)
		g.must(RemoveMember{Host: hosts[0], Stamp: stampNow()})
	})
}

// A former member whose peers are all gone never learns that it was removed. It keeps
// responding with its old member list.
func TestPurgeAFormerMemberThatAnswers(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		before := g.look()
		op := g.operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.do(RemoveMember{Host: hosts[0], Stamp: stampNow()})
		require.NoError(g.t, err, op.story())
		v := g.look()
		v.Looks = append(slices.Clone(v.Looks), before.LookAt(hosts[0]))
		require.True(g.t, v.LookAt(hosts[0]).Answers())
		_, err = PurgeHost{Host: hosts[0]}.Plan(v)
		require.NoError(g.t, err)
		v.Linear = false
		_, err = PurgeHost{Host: hosts[0]}.Plan(v)
		require.ErrorContains(g.t, err, "no-member")
	})
}

// When an interrupted restart is resumed, a member whose configuration file changed in the
// meantime is restarted again.
func TestRestartAgainWhereTheFileWasChanged(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		since := time.Now()
		time.Sleep(time.Second)
		g.killAtNth(Restart{Since: since}, "restart etcd", 2)
		pids := g.pids()
		time.Sleep(time.Minute)
		conf := g.w.machines[hosts[0]].files[config.ConfPath]
		conf.since = time.Now()
		time.Sleep(time.Second)
		g.must(Restart{Since: since})
		for i, h := range hosts[:3] {
			require.NotEqual(g.t, pids[i], g.pids()[i], h)
		}
		pids = g.pids()
		g.must(Restart{Since: since})
		require.Equal(g.t, pids, g.pids())
	})
}

// pids returns the PIDs of the first three members.
func (g *ground) pids() (all []int) {
	for _, h := range hosts[:3] {
		all = append(all, g.w.machines[h].unit().PID)
	}
	return all
}

// A member's host that is also an infra host keeps its etcdctl environment when the member is
// removed.
func TestRemoveFromAnInfraHost(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.write(strings.Replace(inventoryText(3, "", ""), "  children:\n", "  children:\n    infra: { hosts: { "+hosts[0]+": { infra_seq: 1 } } }\n", 1))
		g.up()
		op := g.operator()
		op.Runner.Waive = []string{"spare"}
		_, err := op.do(RemoveMember{Host: hosts[0], Stamp: stampNow()})
		require.NoError(g.t, err, op.story())
		env := g.env(hosts[0])
		require.NotEmpty(g.t, env)
		require.NotContains(g.t, strings.Join(env, " "), hosts[0])
	})
}

// An unreachable host that was waived does not block the other hosts.
func TestClientEnvWithOneOutOfReach(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[0]].reach = false
		delete(g.w.machines[hosts[2]].files, config.EnvPath)
		require.Contains(g.t, g.refusal(g.operator(), InstallClientEnv{}, "references-reachable").Host, hosts[0])
		op := g.operator()
		op.Runner.Waive = []string{"references-reachable:" + hosts[0]}
		_, err := op.do(InstallClientEnv{})
		require.NoError(g.t, err, op.story())
		require.NotEmpty(g.t, g.env(hosts[2]))
	})
}
