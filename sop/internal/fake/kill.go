package fake

import (
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/auth"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// Count runs a procedure to completion and returns the number of kill points.
func (g *Rig) Count(p plan.Procedure, waive ...string) (n int) {
	g.T.Helper()
	op := g.Operator()
	op.Runner.Waive = waive
	op.Runner.Point = func(engine.Point) { n++ }
	_, err := op.Do(p)
	require.NoError(g.T, err, "%s\n%s", p, op.Transcript())
	return n
}

// Settle waits for the delayed effects of a run: removed members stop and leases expire.
func (g *Rig) Settle() { time.Sleep(15 * time.Second) }

// LetPatroniLoop lets time pass in steps, so that each loop of Patroni sees the leases that have expired before it.
func (g *Rig) LetPatroniLoop(d time.Duration) {
	for range d / LoopWait {
		time.Sleep(LoopWait)
		g.World.Mu.Lock()
		g.World.Tick()
		g.World.Mu.Unlock()
	}
}

type sweep struct {
	Name    string
	Hosts   int
	Waive   []string
	Prepare func(g *Rig)
	// Procedure returns a function that builds the procedure for each run. Timestamps are new
	// where a new command would have new ones.
	Procedure func(g *Rig) func() plan.Procedure
}

// KillAt runs a procedure and kills the run just before the step with this title.
func (g *Rig) KillAt(p plan.Procedure, title string) {
	g.T.Helper()
	g.KillAtNth(p, title, 1)
}

// KillAtNth is like KillAt, but kills the run before the nth step with this title.
func (g *Rig) KillAtNth(p plan.Procedure, title string, n int) {
	g.T.Helper()
	op := g.Operator()
	op.Runner.Point = func(pt engine.Point) {
		if pt.State == journal.Began && pt.Title == title {
			n--
		}
		if n == 0 {
			op.Dead.Store(true)
			Abandon(op)
			panic(KilledAt{pt})
		}
	}
	require.PanicsWithValue(g.T, KilledAt{}, func() {
		defer func() {
			if _, ok := recover().(KilledAt); ok {
				panic(KilledAt{})
			}
		}()
		_, _ = op.Do(p)
	}, "it has no step %q", title)
	g.Settle()
}

// restoring returns a function that builds a restore with a new token for each run, as the
// command does.
func restoring(g *Rig) func() plan.Procedure {
	began := time.Now()
	return func() plan.Procedure { return g.Restore(began) }
}

func always(p plan.Procedure) func(*Rig) func() plan.Procedure {
	return func(*Rig) func() plan.Procedure { return func() plan.Procedure { return p } }
}

// Ask sets variables for all hosts of the inventory.
func (g *Rig) Ask(variables string) { g.Beside("group_vars/all.yml", variables+"\n") }

// AskOf sets variables for one host.
func (g *Rig) AskOf(name, variables string) { g.Beside("host_vars/"+name+".yml", variables+"\n") }

// RollOut returns the procedure that gives the members what the inventory asks for.
func RollOut() rollout.ReloadConfig {
	return rollout.ReloadConfig{Settings: true, Restart: true, Since: time.Now()}
}

func asks(variables string) func(*Rig) { return func(g *Rig) { g.UpWith(); g.Ask(variables) } }

func rollingOut(g *Rig) func() plan.Procedure { return always(RollOut())(g) }

func remove(host string) func(*Rig) func() plan.Procedure {
	return func(*Rig) func() plan.Procedure {
		return func() plan.Procedure { return membership.RemoveMember{Host: host, Stamp: StampNow()} }
	}
}

// grown, shrunk and moved prepare a cluster whose members were changed shortly before.
func grown(g *Rig) { g.changed(membership.AddMember{Host: Hosts[3]}) }

func shrunk(g *Rig) { g.changed(membership.RemoveMember{Host: Hosts[3], Stamp: StampNow()}) }

func moved(g *Rig) { g.changed(To(2, 3, 4)) }

func (g *Rig) changed(p plan.Procedure) {
	g.UpWith()
	g.Must(p)
	g.Settle()
}

// listed prepares a cluster whose inventory has n hosts: the user has put the new ones there in advance.
func listed(n int) func(*Rig) {
	return func(g *Rig) {
		g.UpWith()
		g.Write(InventoryText(n, "", ""))
	}
}

func Sweeps() []sweep {
	up := func(g *Rig) { g.UpWith() }
	bare := func(*Rig) {}
	yes := true
	return []sweep{
		{Name: "create 1", Hosts: 1, Prepare: bare, Procedure: func(g *Rig) func() plan.Procedure { return func() plan.Procedure { return g.Create() } }},
		{Name: "create 3", Hosts: 3, Prepare: bare, Procedure: func(g *Rig) func() plan.Procedure { return func() plan.Procedure { return g.Create() } }},
		{Name: "add to 1", Hosts: 1, Prepare: up, Procedure: always(membership.AddMember{Host: Hosts[1]})},
		{Name: "add two to 1", Hosts: 1, Prepare: up, Procedure: always(membership.AddMember{Host: Hosts[1] + "," + Hosts[2]})},
		{Name: "add to 3", Hosts: 3, Prepare: up, Procedure: always(membership.AddMember{Host: Hosts[3]})},
		{Name: "add one whose name is lost", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.World.Swallows = true }, Procedure: always(membership.AddMember{Host: Hosts[3]})},
		{Name: "create 3 and install", Hosts: 3, Prepare: func(g *Rig) { g.Bare(Hosts[:3]...) }, Procedure: func(g *Rig) func() plan.Procedure { return func() plan.Procedure { return g.Create() } }},
		{Name: "add to 3 and install", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Bare(Hosts[3]) }, Procedure: always(membership.AddMember{Host: Hosts[3]})},
		{Name: "remove follower", Hosts: 4, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[0]); time.Sleep(time.Second) }, Procedure: remove(Hosts[1])},
		{Name: "remove leader", Hosts: 4, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[1]); time.Sleep(time.Second) }, Procedure: remove(Hosts[1])},
		{Name: "remove dead", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.World.Machines[Hosts[1]].PowerOff(); time.Sleep(6 * time.Second) }, Procedure: remove(Hosts[1])},
		{Name: "restart", Hosts: 3, Prepare: up, Procedure: func(g *Rig) func() plan.Procedure {
			return always(maintenance.Restart{Since: time.Now(), Soak: time.Second})(g)
		}},
		{Name: "restart 1", Hosts: 1, Prepare: up, Procedure: func(g *Rig) func() plan.Procedure {
			return always(maintenance.Restart{Since: time.Now()})(g)
		}},
		{Name: "upgrade", Hosts: 3, Prepare: func(g *Rig) { g.Runs("3.6.16"); g.UpWith() }, Procedure: always(maintenance.Upgrade{Version: "3.7.3", Soak: time.Second})},
		{Name: "upgrade from a binary", Hosts: 3, Prepare: func(g *Rig) {
			g.Runs("3.5.35")
			g.UpWith()
			g.Write(InventoryText(3, "", g.Binary("3.6.16")))
		}, Procedure: always(maintenance.Upgrade{Version: "3.6.16"})},
		{Name: "downgrade", Hosts: 3, Prepare: func(g *Rig) { g.Runs("3.7.3"); g.UpWith() }, Procedure: always(maintenance.Upgrade{Version: "3.6.16", Down: true})},
		{Name: "move the leader", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[1]); time.Sleep(time.Second) }, Procedure: always(maintenance.MoveLeadership{From: Hosts[1]})},
		{Name: "move the leader to another", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[1]); time.Sleep(time.Second) }, Procedure: always(maintenance.MoveLeadership{To: Hosts[2]})},
		{Name: "defragment", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Waste(500<<20, Hosts[:3]...) }, Procedure: always(maintenance.Defragment{Least: maintenance.LeastWin, Soak: time.Second})},
		{Name: "compact", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Revisions(100) }, Procedure: always(maintenance.Compact{Revision: 50})},
		{Name: "disarm", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			for _, h := range Hosts[:2] {
				g.Etcd().Alarms[g.IDOn(h)] = "NOSPACE"
			}
		}, Procedure: always(maintenance.DisarmAlarm{})},
		{Name: "rotate certificates", Hosts: 3, Prepare: up, Procedure: func(g *Rig) func() plan.Procedure {
			return always(rotation.RotateCerts{Since: time.Now(), Soak: time.Second})(g)
		}},
		{Name: "renew certificates that have ended", Hosts: 3, Prepare: func(g *Rig) {
			g.Write(InventoryText(3, "", "        cert_validity: 40d\n"))
			g.UpWith()
			time.Sleep(41 * 24 * time.Hour)
		}, Procedure: func(g *Rig) func() plan.Procedure {
			return always(rotation.RotateCerts{Since: time.Now()})(g)
		}},
		{Name: "trust another CA", Hosts: 3, Prepare: func(g *Rig) { g.WithCerts(3) }, Procedure: always(rotation.RotateAuthority{Phase: view.Trust, Soak: time.Second})},
		{Name: "sign with another CA", Hosts: 3, Prepare: func(g *Rig) { g.WithCerts(3); g.Trusting() }, Procedure: always(rotation.RotateAuthority{Phase: view.Sign, Clients: true})},
		{Name: "retire a CA", Hosts: 3, Prepare: func(g *Rig) { g.WithCerts(3); g.Trusting(); g.Signing() }, Procedure: always(rotation.RotateAuthority{Phase: view.Retire, Stamp: "20260102T150405Z"})},
		{Name: "abandon a CA", Hosts: 3, Prepare: func(g *Rig) { g.WithCerts(3); g.Trusting() }, Procedure: always(rotation.RotateAuthority{Phase: view.Abandon, Stamp: "20260102T150405Z"})},
		{Name: "reload and restart", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			m := g.World.Machines[Hosts[1]]
			text := strings.ReplaceAll(string(m.File(config.EnvPath).Content), ",https://10.10.10.13:2379", "")
			m.Files[config.EnvPath] = &Node{Content: []byte(text), Owner: "root", Group: "root", Mode: 0o644}
		}, Procedure: func(g *Rig) func() plan.Procedure {
			return always(rollout.ReloadConfig{Restart: true, Since: time.Now()})(g)
		}},
		{Name: "roll out the peer port", Hosts: 3, Prepare: asks("etcd_peer_port: 2180"), Procedure: rollingOut},
		{Name: "roll out the client port", Hosts: 3, Prepare: func(g *Rig) { g.WithClients(3); g.Ask("etcd_port: 2179") }, Procedure: rollingOut},
		{Name: "roll out the data directory", Hosts: 3, Prepare: asks("etcd_data: /srv/etcd"), Procedure: rollingOut},
		{Name: "roll out the WAL directory", Hosts: 3, Prepare: asks("etcd_wal_dir: /wal/etcd"), Procedure: rollingOut},
		{Name: "roll out a name", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.AskOf(Hosts[1], "etcd_member_name: second") }, Procedure: rollingOut},
		{Name: "give up an unstarted one", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			g.KillAt(membership.AddMember{Host: Hosts[3]}, "write etcd.conf")
		}, Procedure: remove(Hosts[3])},
		{Name: "give up a learner", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			g.KillAt(membership.AddMember{Host: Hosts[3]}, "promote to voter")
		}, Procedure: remove(Hosts[3])},
		{Name: "purge a host", Hosts: 4, Prepare: func(g *Rig) {
			g.UpWith()
			g.Must(membership.RemoveMember{Host: Hosts[3], Stamp: StampNow()})
		}, Procedure: always(lifecycle.PurgeHost{Host: Hosts[3]})},
		{Name: "add again", Hosts: 4, Prepare: func(g *Rig) {
			g.UpWith()
			g.Must(membership.RemoveMember{Host: Hosts[3], Stamp: StampNow()})
		}, Procedure: always(membership.AddMember{Host: Hosts[3]})},
		{Name: "environment", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			for _, h := range Hosts[:3] {
				delete(g.World.Machines[h].Files, config.EnvPath)
			}
		}, Procedure: always(auth.InstallClientEnv{})},
		{Name: "add with clients", Hosts: 3, Prepare: func(g *Rig) { g.WithClients(3) }, Procedure: always(membership.AddMember{Host: Hosts[3]})},
		{Name: "remove with clients", Hosts: 4, Prepare: func(g *Rig) { g.WithClients(4); g.Lead(Hosts[0]); time.Sleep(time.Second) }, Procedure: remove(Hosts[1])},
		{Name: "reload clients", Hosts: 3, Prepare: func(g *Rig) { g.SpentList() }, Procedure: always(rollout.ReloadConfig{VIPs: true})},
		{Name: "migrate 3 to 3", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[0]); time.Sleep(time.Second) }, Procedure: always(To(4, 5, 6))},
		{Name: "migrate and keep the leader", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[2]); time.Sleep(time.Second) }, Procedure: always(To(3, 4, 5))},
		{Name: "migrate 1 to 1", Hosts: 1, Prepare: up, Procedure: always(To(2))},
		{Name: "migrate 5 to 3", Hosts: 5, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[4]); time.Sleep(time.Second) }, Procedure: always(To(3, 6, 7))},
		{Name: "migrate with one dead", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.World.Machines[Hosts[1]].Kill(); time.Sleep(6 * time.Second) }, Procedure: always(To(4, 5, 6))},
		{Name: "migrate with clients", Hosts: 3, Prepare: func(g *Rig) { g.WithClients(3); g.Lead(Hosts[0]); time.Sleep(time.Second) }, Procedure: always(To(2, 3, 4))},
		{Name: "migrate elsewhere", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			g.Lead(Hosts[0])
			time.Sleep(time.Second)
			g.KillAt(To(4, 5, 6), "promote to voter")
		}, Procedure: always(To(5, 6, 7))},
		{Name: "migrate after an addition", Hosts: 3, Prepare: grown, Procedure: always(To(4, 5, 6))},
		{Name: "migrate after a removal", Hosts: 4, Prepare: shrunk, Procedure: always(To(3, 4, 5))},
		{Name: "migrate after a migration", Hosts: 3, Prepare: moved, Procedure: always(To(1, 4, 5))},
		{Name: "migrate 1 to 3", Hosts: 1, Prepare: up, Procedure: always(To(2, 3, 4))},
		{Name: "migrate to listed hosts", Hosts: 3, Prepare: listed(5), Procedure: always(To(3, 4, 5))},
		{Name: "add two listed hosts", Hosts: 3, Prepare: listed(5), Procedure: always(membership.AddMember{Host: Hosts[3] + "," + Hosts[4]})},
		{Name: "add after an addition", Hosts: 3, Prepare: grown, Procedure: always(membership.AddMember{Host: Hosts[4]})},
		{Name: "add to 2", Hosts: 2, Prepare: up, Procedure: always(membership.AddMember{Host: Hosts[2]})},
		{Name: "add a listed host", Hosts: 3, Prepare: listed(4), Procedure: always(membership.AddMember{Host: Hosts[3]})},
		{Name: "remove after an addition", Hosts: 3, Prepare: grown, Procedure: remove(Hosts[1])},
		{Name: "replace after an addition", Hosts: 3, Prepare: grown, Procedure: always(Replace(2, 5))},
		{Name: "replace", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Lead(Hosts[1]); time.Sleep(time.Second) }, Procedure: always(Replace(2, 4))},
		{Name: "replace dead", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.World.Machines[Hosts[1]].Kill(); time.Sleep(6 * time.Second) }, Procedure: always(Replace(2, 4))},
		{Name: "replace corrupt", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			g.Lead(Hosts[0])
			g.Corrupt(Hosts[1])
			time.Sleep(time.Second)
		}, Procedure: always(Replace(2, 4))},
		{Name: "replace corrupt under its alarm", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			g.Lead(Hosts[0])
			g.Corrupt(Hosts[1])
			g.Alarm(Hosts[1])
			time.Sleep(time.Second)
		}, Procedure: always(Replace(2, 4))},
		{Name: "remove corrupt under its alarm", Hosts: 3, Prepare: func(g *Rig) {
			g.UpWith()
			g.Lead(Hosts[1])
			g.Corrupt(Hosts[1])
			g.Alarm(Hosts[1])
			time.Sleep(time.Second)
		}, Procedure: remove(Hosts[1])},
		{Name: "remove corrupt under its alarm, with clients", Hosts: 3, Prepare: func(g *Rig) {
			g.WithClients(3)
			g.Lead(Hosts[0])
			g.Corrupt(Hosts[1])
			g.Alarm(Hosts[1])
			time.Sleep(time.Minute)
		}, Procedure: remove(Hosts[1])},
		{Name: "restore", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.LoseQuorum() }, Procedure: restoring},
		{Name: "restore elsewhere, with clients", Hosts: 3, Waive: []string{"unfenced"}, Prepare: func(g *Rig) { g.RestoreElsewhere() }, Procedure: restoring},
		{Name: "restore on blank hosts", Hosts: 3, Prepare: func(g *Rig) { g.UpWith(); g.Must(g.Snapshot()); g.Must(lifecycle.PurgeCluster{}) }, Procedure: restoring},
		{Name: "snapshot of survivors", Hosts: 5, Waive: LostHosts(Hosts[:3]...), Prepare: func(g *Rig) { g.LoseThreeHosts(); g.FallBehind(Hosts[3], 3); g.KnowsLess(Hosts[4], 2) }, Procedure: func(g *Rig) func() plan.Procedure {
			began := time.Now()
			return func() plan.Procedure { return g.Survivors(began) }
		}},
		{Name: "stop the cluster", Hosts: 3, Prepare: up, Procedure: always(lifecycle.StopCluster{})},
		{Name: "start the cluster", Hosts: 3, Prepare: func(g *Rig) {
			g.changed(lifecycle.StopCluster{})
			g.Must(maintenance.StartMember{Hosts: Hosts[:2]}) // as at boot
		}, Procedure: always(lifecycle.StartCluster{})},
		{Name: "destroy", Hosts: 3, Prepare: up, Procedure: func(g *Rig) func() plan.Procedure {
			return func() plan.Procedure { return lifecycle.DestroyCluster{Stamp: StampNow()} }
		}},
		{Name: "purge", Hosts: 3, Prepare: up, Procedure: always(lifecycle.PurgeCluster{})},
		{Name: "create over 3", Hosts: 3, Prepare: up, Procedure: func(g *Rig) func() plan.Procedure {
			return g.Rebuilding(func() lifecycle.CreateCluster {
				p := g.Create()
				p.Clean = &yes
				return p
			})
		}},
		{Name: "create again", Hosts: 1, Prepare: up, Procedure: func(g *Rig) func() plan.Procedure {
			p := g.Create() // the token identifies this creation, so reruns share it
			p.Clean = &yes
			return always(p)(g)
		}},
	}
}

// Rebuilding returns one createCluster for each run, as the command line builds it: with a new token, and with the
// interrupted runs in the journals. After a run that has finished it returns the same one, which has nothing to do.
func (g *Rig) Rebuilding(create func() lifecycle.CreateCluster) func() plan.Procedure {
	var last plan.Procedure
	return func() plan.Procedure {
		p, isResumed := lifecycle.ResumeCreate(create(), g.Operator().Site.StateDir().History(), time.Now())
		if isResumed || last == nil {
			last = p
		}
		return last
	}
}
