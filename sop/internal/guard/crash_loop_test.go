package guard_test

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// A member in a crash loop is reported as such before the timeout. A member that only starts
// slowly is waited for.
func TestCrashLoop(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		require.NoError(g.T, guard.MemberComesUp(fake.Hosts[1])(v))
		g.World.Machines[fake.Hosts[1]].PowerOff()
		for i := range v.Looks {
			if v.Looks[i].Host == fake.Hosts[1] {
				v.Looks[i] = view.Look{Host: fake.Hosts[1], Endpoint: v.Looks[i].Endpoint, Problem: "connection refused"}
			}
		}
		as := func(active, sub string, exit int) error {
			for i := range v.Hosts {
				if v.Hosts[i].Name == fake.Hosts[1] {
					v.Hosts[i].Facts.Units = map[string]host.Unit{config.UnitName: {Load: "loaded", Active: active, Sub: sub, Exit: exit}}
				}
			}
			return guard.MemberComesUp(fake.Hosts[1])(v)
		}
		starting, falling, failed := as("activating", "start", 0), as("activating", "auto-restart", 2), as("failed", "failed", 1)
		var f *guard.CrashLoop
		require.False(g.T, errors.As(starting, &f))
		require.ErrorContains(g.T, falling, "is in a crash loop (activating, auto-restart, exit status 2)")
		require.ErrorContains(g.T, falling, "is in a crash loop")
		require.ErrorContains(g.T, failed, "has exited (failed, failed, exit status 1)")

		var n guard.ExitCounter
		now := time.Now()
		for range 10 {
			require.False(g.T, n.ShouldGiveUp(starting, now))
		}
		for range 10 {
			require.False(g.T, n.ShouldGiveUp(falling, now), "it fell once")
		}
		require.False(g.T, n.ShouldGiveUp(starting, now))
		require.False(g.T, n.ShouldGiveUp(falling, now), "twice")
		require.False(g.T, n.ShouldGiveUp(starting, now))
		require.True(g.T, n.ShouldGiveUp(falling, now))
		require.True(g.T, (&guard.ExitCounter{}).ShouldGiveUp(failed, now), "systemd has given up")

		var unseen guard.ExitCounter
		require.False(g.T, unseen.ShouldGiveUp(falling, now))
		require.False(g.T, unseen.ShouldGiveUp(falling, now.Add(20*time.Second)), "RestartSec may be that long")
		require.True(g.T, unseen.ShouldGiveUp(falling, now.Add(30*time.Second)), "no process was ever seen")
	})
}

// A crash loop is also detected while a cluster is created or its members are restarted. The
// run does not wait for two minutes, and a rerun continues once the cause is fixed.
func TestCrashLoopDuringCreate(t *testing.T) {
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.World.Machines[fake.Hosts[2]].Broken = 1
		p, began := g.Create(), time.Now()
		_, err := g.Operator().Do(p)
		var f *guard.CrashLoop
		require.ErrorAs(g.T, err, &f)
		require.Equal(g.T, fake.Hosts[2], f.Host)
		require.ErrorContains(g.T, err, "journalctl -u etcd.service")
		require.Less(g.T, time.Since(began), 30*time.Second)
		g.World.Machines[fake.Hosts[2]].Broken = 0
		g.Must(g.Create())
		require.Equal(g.T, fake.VotersText(1, 2, 3), g.Roles())
	})
}

func TestCrashLoopDuringRestart(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Broken = 2
		since, began := time.Now(), time.Now()
		g.Lead(fake.Hosts[0])
		time.Sleep(6 * time.Second)
		_, err := g.Operator().Do(maintenance.Restart{Since: since})
		var f *guard.CrashLoop
		require.ErrorAs(g.T, err, &f)
		require.Equal(g.T, fake.Hosts[1], f.Host)
		require.ErrorContains(g.T, err, "exit status 2")
		require.Less(g.T, time.Since(began), 40*time.Second)
		g.World.Machines[fake.Hosts[1]].Broken = 0
		time.Sleep(11 * time.Second)
		g.Must(maintenance.Restart{Since: since})
	})
}

// A learner that exits before it writes its WAL, as on a full disk, leaves the directories
// that etcd creates first. They do not count as foreign data.
func TestAddAfterFullDisk(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        etcd_wal_dir: /wal/etcd\n"))
		g.UpWith()
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.Title == "reload systemd's unit files" && r.State == journal.Done { // the next step would start etcd
				op.Runner.Journal = journal.JournalFunc(func(journal.Record) error { return plan.ErrInterrupted })
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, plan.ErrInterrupted)
		g.World.Machines[fake.Hosts[3]].Mkdir("/data/etcd/member/snap", "etcd", "etcd", 0o700)
		g.World.Machines[fake.Hosts[3]].Mkdir("/data/etcd/member", "etcd", "etcd", 0o700)
		g.World.Machines[fake.Hosts[3]].Mkdir("/wal/etcd/wal.tmp", "etcd", "etcd", 0o700)
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		require.Contains(g.T, g.Roles(), fake.Hosts[3]+" etcd-4 voter")
	})
}

// The host is observed before systemd restarts etcd, and the members after that. The view then
// has a started member whose WAL did not exist yet.
func TestStartDuringAnObservation(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		v, err := g.Operator().Site.Observe(g.T.Context(), view.Scope{AllHosts: true})
		require.NoError(g.T, err)
		i := slices.IndexFunc(v.Hosts, func(h view.HostView) bool { return h.Name == fake.Hosts[3] })
		facts := &v.Hosts[i].Facts
		d := facts.Dirs["/data/etcd"]
		d.WAL, d.WALHead, d.Entries = false, nil, []string{"member"}
		facts.Dirs["/data/etcd"] = d
		require.NoError(g.T, guard.HostIsBlank(fake.Hosts[3]).Holds(v))
		facts.Units[config.UnitName] = host.Unit{Load: "loaded", Active: "inactive"}
		require.Error(g.T, guard.HostIsBlank(fake.Hosts[3]).Holds(v), "nobody is about to write one")
	})
}

// A learner that starts while the rerun is observing the cluster is not mistaken for one
// behind a firewall.
func TestLearnerComesUpMeanwhile(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.Title == "wait until the learner is in sync" && (r.State == journal.Done || r.State == journal.Skipped) {
				op.Runner.Journal = journal.JournalFunc(func(journal.Record) error { return plan.ErrInterrupted })
			}
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.ErrorIs(g.T, err, plan.ErrInterrupted)
		require.Contains(g.T, g.Roles(), "learner")
		deaf := func(is bool) {
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Unresponsive[fake.Hosts[3]+":2380"] = is
			}
		}
		deaf(true)
		g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "peers-reach")
		g.World.Mu.Lock() // simulate a process that has just started
		p := g.World.Machines[fake.Hosts[3]].Proc
		p.Ready, p.Joined = false, time.Now().Add(8*time.Second)
		g.World.Mu.Unlock()
		op = g.Operator()
		op.Runner.Waive = []string{"peers-reach"} // only the first test of the ports
		op.On = func(r journal.Record) {
			if r.State == journal.Waiting && r.Title == "learner-alive" {
				deaf(false)
			}
		}
		_, err = op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, g.Roles(), fake.Hosts[3]+" etcd-4 voter")
	})
}
