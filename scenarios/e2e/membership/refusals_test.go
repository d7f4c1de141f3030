package membership

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/scenarios/e2e/internal/labtest"
	"github.com/etcdrill/etcdrill/scenarios/rig"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/inventory"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rollout"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

const infraHost = "10.10.10.9"

// threeAndInfra is an inventory with three members and a separate host in the infra group.
const threeAndInfra = `all:
  children:
    etcd:
      hosts:
        10.10.10.10: { etcd_seq: 1 }
        10.10.10.11: { etcd_seq: 2 }
        10.10.10.12: { etcd_seq: 3 }
      vars:
        etcd_cluster: etcd
    infra:
      hosts:
        10.10.10.9: { infra_seq: 1 }
`

// Procedures are refused if the host that they name, or the cluster, is in an unsuitable
// state. All cases share one lab, and each is verified to leave it unchanged before the next
// begins.
func TestRefusedNewcomers(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.BuildSpec(t, rig.Spec{Inventory: []byte(labtest.ThreeHosts), Spares: []string{h13, h14, h15, h16, h17}})
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("newcomers"))

	labtest.StartOtherCluster(t, rig, h14, "lives")
	labtest.StartOtherCluster(t, rig, h16, "lived")
	labtest.Crash(t, rig, h16)
	labtest.Act(t, rig, h16, host.RemoveFile{Path: config.UnitPath}, host.Systemctl{Verb: host.DaemonReload})
	require.NoError(t, rig.Lab.Power(t.Context(), h15, false))
	release := occupy(t, rig, h17, "2380")

	// Adding a member.
	for _, c := range []struct {
		name, host, safeguard, found string
	}{
		{"is a member", h11, "no-member-yet", "already a voter"},
		{"runs another etcd", h14, "blank-host", "/data/etcd contains the data of member"},
		{"has no power", h15, "reachable", "cannot be reached"},
		{"has data of another cluster", h16, "blank-host", "/data/etcd contains the data of member"},
		{"has its peer port taken", h17, "blank-host", "port 2380 is in use"},
	} {
		labtest.Chain(t, "add host that "+c.name, func(t *testing.T) {
			r := g.Refused(t, membership.AddMember{Host: c.host}, c.safeguard)
			require.Equal(t, c.host, r.Host)
			require.Contains(t, r.Found, c.found)
		})
	}
	release()

	labtest.Chain(t, "add host that runs another etcd, its data elsewhere", func(t *testing.T) {
		g.Change(func() {
			labtest.Act(t, rig, h14, host.Systemctl{Verb: host.Stop, Unit: config.UnitName}, host.Delete{Path: config.DefaultDataDir}, host.MakeDir{Path: "/data/other", Owner: "etcd", Group: "etcd", Mode: 0o700})
			conf := strings.Replace(string(labtest.Facts(t, rig, h14).Files[config.ConfPath].Content), "/data/etcd", "/data/other", 1)
			labtest.Act(t, rig, h14, host.WriteFile{Path: config.ConfPath, Content: []byte(conf), Owner: "etcd", Group: "etcd", Mode: 0o644}, host.Systemctl{Verb: host.Start, Unit: config.UnitName})
		})
		r := g.Refused(t, membership.AddMember{Host: h14}, "blank-host")
		require.Contains(t, r.Found, "/data/other contains the data of member")
	})
	labtest.Chain(t, "purge a member", func(t *testing.T) {
		g.Refused(t, lifecycle.PurgeHost{Host: h12}, "no-member")
	})
	labtest.Chain(t, "add what is no host", func(t *testing.T) {
		g.Refused(t, membership.AddMember{Host: "a b"}, "valid-host")
	})

	// Removing a member.
	labtest.Chain(t, "remove a host that nobody knows", func(t *testing.T) {
		r := g.Refused(t, labtest.Remove(h13), "known-host")
		require.Contains(t, r.Found, "not in the inventory and is not a member")
	})
	labtest.Chain(t, "remove one of three without the waiver", func(t *testing.T) {
		for _, name := range []string{labtest.Leader(t, labtest.Observe(t, rig)), h12} {
			r := g.Refused(t, labtest.Remove(name), "spare")
			require.NotEmpty(t, r.Risk, "this one can be waived")
		}
	})

}

// Procedures are refused if the inventory or the state on the admin host is wrong.
func TestRefusedInventories(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rg := labtest.Build(t, labtest.ThreeHosts, h13, h14)
	g := labtest.On(rg)
	labtest.MustRun(t, rg, labtest.Create("inventories"))

	// The inventory.
	edited := func(f func(content []byte) []byte) labtest.Option {
		content, err := os.ReadFile(rg.Inventory())
		require.NoError(t, err)
		path := filepath.Join(t.TempDir(), "pigsty.yml")
		require.NoError(t, os.WriteFile(path, f(content), 0o644))
		return func(o *rig.Operator) { o.Site.Inventory = path }
	}
	labtest.Chain(t, "newcomer whose quota is below the members'", func(t *testing.T) {
		less := edited(func(content []byte) []byte {
			content, err := inventory.AddHost(content, "etcd", h13, 4)
			require.NoError(t, err)
			return []byte(strings.Replace(string(content), "etcd_seq: 4", "etcd_seq: 4, etcd_quota_backend_bytes: 2147483648", 1))
		})
		r := g.Refused(t, membership.AddMember{Host: h13}, "quota", less)
		require.Contains(t, r.Found, "2147483648")
		require.Equal(t, h13, r.Host)
	})
	labtest.Chain(t, "stale copy of the inventory", func(t *testing.T) {
		stale := edited(func(content []byte) []byte {
			content, err := inventory.RemoveHost(content, "etcd", h12)
			require.NoError(t, err)
			content, err = inventory.AddHost(content, "etcd", h14, 4)
			require.NoError(t, err)
			return content
		})
		for _, p := range []plan.Procedure{membership.AddMember{Host: h13}, labtest.Remove(h11), rollout.ReloadConfig{}, maintenance.Restart{Since: time.Now()}} {
			r := g.Refused(t, p, "inventory-agrees", stale)
			require.Contains(t, r.Found, h12)
			require.Contains(t, r.Found, h14)
		}
		g.Refused(t, labtest.Destroy(), "inventory-agrees", stale)
		g.Refused(t, lifecycle.CreateCluster{Token: "etcd-20260101T000000Z-stale", Stamp: "20260101T000000Z"}, "inventory-agrees", stale)
	})
	labtest.Chain(t, "inventory with a fault", func(t *testing.T) {
		faulty := edited(func(content []byte) []byte {
			return []byte(strings.Replace(string(content), "etcd_seq: 2", "etcd_seq: 1", 1))
		})
		g.Refused(t, membership.AddMember{Host: h13}, "inventory-sound", faulty)
		g.Refused(t, maintenance.Restart{Since: time.Now()}, "inventory-sound", faulty)
	})
	labtest.Chain(t, "inventory that cannot be written", func(t *testing.T) {
		var path string
		same := edited(func(content []byte) []byte { return content })
		o := rg.Operator("plan")
		defer o.Site.Close()
		same(o)
		path = o.Site.Inventory
		unwritable(t, filepath.Dir(path), func() {
			r := g.Refused(t, membership.AddMember{Host: h13}, "inventory-writable", same)
			require.Contains(t, r.Hint.String(), "-inventory=patch")
			g.Refused(t, labtest.Remove(h12), "inventory-writable", same, labtest.Waiving("spare"))
			// The inventory need not be writable if editing is turned off.
			o.Site.Edit = "none"
			plan, v, err := o.Runner.Explain(t.Context(), membership.AddMember{Host: h13})
			require.NoError(t, err)
			require.Empty(t, plan.Objections(v))
		})
	})

	// The state on the admin host.
	labtest.Chain(t, "another cluster ID is remembered", func(t *testing.T) {
		state := t.TempDir()
		require.NoError(t, os.WriteFile(filepath.Join(state, "cluster-id.etcd"), []byte("abcdef\n"), 0o600))
		other := func(o *rig.Operator) { o.Site.State = state }
		for _, p := range []plan.Procedure{membership.AddMember{Host: h13}, labtest.Remove(h12), maintenance.Restart{Since: time.Now()}, backup.Snapshot{File: filepath.Join(state, "s.db"), Since: time.Now()}} {
			r := g.Refused(t, p, "remembered-cluster", other)
			require.Contains(t, r.Found, "abcdef")
		}
	})
	labtest.Chain(t, "no CA in files/pki", func(t *testing.T) {
		none := func(o *rig.Operator) { o.Site.PKI = t.TempDir() }
		g.Refused(t, membership.AddMember{Host: h13}, "ca", none)
		r := g.Refused(t, lifecycle.CreateCluster{Clean: new(true), Token: "etcd-20260101T000000Z-ca", Stamp: "20260101T000000Z"}, "ca", none)
		require.Contains(t, r.Hint.String(), "files/pki")
	})
	labtest.Chain(t, "another CA in files/pki", func(t *testing.T) {
		dir := pki.DirAt(t.TempDir())
		ca, err := pki.NewCA(rand.Reader, time.Now())
		require.NoError(t, err)
		require.NoError(t, dir.Save(ca))
		other := func(o *rig.Operator) { o.Site.PKI = dir.Root }
		g.Refused(t, membership.AddMember{Host: h13}, "ca", other)
		g.Refused(t, lifecycle.CreateCluster{Clean: new(true), Token: "etcd-20260101T000000Z-ca", Stamp: "20260101T000000Z"}, "ca", other)
	})

	// Concurrent runs.
	labtest.Chain(t, "another operator", func(t *testing.T) {
		first := rg.Operator("first")
		defer first.Site.Close()
		first.Runner.Agree = func(plan.Consent) error { return nil }
		reached, goOn := make(chan struct{}), make(chan struct{})
		ended := make(chan error, 1)
		first.Runner.Journal = journal.JournalFunc(func(r journal.Record) error {
			if r.State == journal.Recorded {
				close(reached)
				<-goOn
				return plan.ErrInterrupted
			}
			return nil
		})
		g.Change(func() {
			go func() {
				_, err := first.Runner.Do(t.Context(), maintenance.Restart{Since: time.Now()})
				ended <- err
			}()
			select {
			case <-reached:
			case err := <-ended:
				t.Fatal(err)
			}
		})
		r := g.Refused(t, membership.AddMember{Host: h13}, "lock")
		require.Contains(t, r.Found, "operator@admin")
		require.Contains(t, r.Found, "restart")
		close(goOn)
		require.ErrorIs(t, <-ended, plan.ErrInterrupted)
		g.Known = nil
	})

}

// Procedures are refused while a host that they must change is powered off, because it could
// come back.
func TestRefusedWithoutHosts(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, threeAndInfra, h13)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("hosts"))

	labtest.Chain(t, "infra host without power", func(t *testing.T) {
		g.Change(func() { require.NoError(t, rig.Lab.Power(t.Context(), infraHost, false)) })
		r := g.Refused(t, membership.AddMember{Host: h13}, "references-reachable")
		require.Equal(t, infraHost, r.Host)
		g.Refused(t, labtest.Remove(h12), "references-reachable", labtest.Waiving("spare"))
		g.Change(func() { require.NoError(t, rig.Lab.Power(t.Context(), infraHost, true)) })
	})
	labtest.Chain(t, "member without power", func(t *testing.T) {
		g.Change(func() { require.NoError(t, rig.Lab.Power(t.Context(), h12, false)) })
		stamp := "20260101T000000Z"
		for _, p := range []plan.Procedure{lifecycle.DestroyCluster{Stamp: stamp}, lifecycle.PurgeCluster{}, lifecycle.CreateCluster{Clean: new(true), Token: "etcd-20260101T000000Z-off", Stamp: stamp}} {
			r := g.Refused(t, p, "unreachable")
			require.Equal(t, h12, r.Host)
			require.NotEmpty(t, r.Risk, "this one can be waived")
		}
		g.Refused(t, lifecycle.PurgeHost{Host: h12}, "no-member")
		r := g.Refused(t, rollout.ReloadConfig{Restart: true, Since: time.Now()}, "references-reachable")
		require.Equal(t, h12, r.Host)
	})
}

// With one of three voters dead, the votes safeguard refuses to add a member or remove a live
// one until the dead one is removed.
func TestRefusedVotes(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	// A WAL on a separate disk is also set aside.
	rig := labtest.BuildSpec(t, rig.Spec{Inventory: []byte(strings.Replace(labtest.ThreeHosts, "etcd_cluster: etcd", "etcd_cluster: etcd\n        etcd_wal_dir: "+labtest.WALDir, 1)),
		Spares: []string{h13}, Mounts: []string{config.DefaultDataDir, labtest.WALDir}})
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("votes"))
	g.Change(func() { labtest.Crash(t, rig, h12) })

	r := g.Refused(t, membership.AddMember{Host: h13}, "votes", labtest.Waiving("voters-answer"))
	require.Contains(t, r.Hint.String(), "removeMember "+h12)
	for _, living := range []string{h10, h11} {
		r := g.Refused(t, labtest.Remove(living), "votes", labtest.Waiving("spare", "voters-answer"))
		require.Contains(t, r.Hint.String(), "removeMember "+h12)
	}
	g.Refused(t, maintenance.Restart{Since: time.Now()}, "voters-answer")

	res := labtest.MustRun(t, rig, labtest.Remove(h12))
	require.Equal(t, []string{h10, h11}, labtest.Voters(res.View))
	labtest.RequireRetired(t, rig, h12)
	wal := labtest.Facts(t, rig, h12).Dirs[labtest.WALDir]
	require.Empty(t, wal.Entries)
	require.Len(t, wal.Aside, 1)
	require.Positive(t, wal.Aside[0].Bytes)
	g.Known = nil
	g.Unchanged(t, labtest.Remove(h12)) // a rerun sees from the journal and the data that it is done
	g.Refused(t, labtest.Remove(h11), "spare")
	labtest.MustRun(t, rig, labtest.Remove(labtest.Leader(t, res.View)), labtest.Waiving("spare"))
	g.Known = nil
	last := labtest.Voters(labtest.Observe(t, rig))
	require.Len(t, last, 1)
	r = g.Refused(t, labtest.Remove(last[0]), "votes", labtest.Waiving("spare"))
	require.Contains(t, r.Found, "last")
	require.Contains(t, r.Hint.String(), "destroyCluster")
}

// occupy starts another process that listens on a port of a host.
func occupy(t *testing.T, rig *rig.Rig, name, port string) (release func()) {
	t.Helper()
	exe, err := os.Executable()
	require.NoError(t, err)
	r, w, err := os.Pipe()
	require.NoError(t, err)
	p, err := rig.Lab.Exec(t.Context(), name, []string{exe, playOccupy, name + ":" + port}, os.Environ(), "", nil, w, os.Stderr)
	require.NoError(t, err)
	require.NoError(t, w.Close())
	ready := make([]byte, 1)
	_, err = r.Read(ready) // it writes a byte once it is listening
	require.NoError(t, err)
	require.NoError(t, r.Close())
	return func() {
		require.NoError(t, p.Signal(unix.SIGKILL))
		_, err := p.Wait()
		require.NoError(t, err)
	}
}

// unwritable runs f while a directory is not writable. For an ordinary user, it changes the
// directory's mode. Root ignores modes, so for root it mounts the directory read-only in a new
// mount namespace. That namespace applies only to the thread that runs f, which is enough
// because a run reads and probes the inventory on the calling goroutine.
func unwritable(t *testing.T, dir string, f func()) {
	t.Helper()
	if os.Getuid() != 0 {
		info, err := os.Stat(dir)
		require.NoError(t, err)
		require.NoError(t, os.Chmod(dir, 0o555))
		defer func() { require.NoError(t, os.Chmod(dir, info.Mode().Perm())) }()
		f()
		return
	}
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked, so the thread exits with this goroutine
		finished := false
		defer func() {
			if !finished {
				ended <- errors.New("it was not finished")
			}
		}()
		err := mountReadOnly(dir)
		if err == nil {
			f()
		}
		finished = true
		ended <- err
	}()
	require.NoError(t, <-ended)
}

// Only one membership change runs at a time. While one is pending, the only options are to
// resume or abandon it.
func TestPending(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts, h13, h14)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("pending"))

	others := func(t *testing.T) {
		t.Helper()
		for _, p := range []plan.Procedure{membership.AddMember{Host: h14}, labtest.Remove(h12), maintenance.Restart{Since: time.Now()}} {
			r := g.Refused(t, p, "nothing-pending", labtest.Waiving("inventory-agrees"))
			require.Equal(t, h13, r.Host)
			require.Contains(t, r.Hint.String(), "removeMember "+h13)
			require.Contains(t, r.Hint.String(), "addMember "+h13)
		}
	}
	labtest.Chain(t, "learner that has not started", func(t *testing.T) {
		g.Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) {
			labtest.Eventually(t, "etcd takes the learner", func() bool {
				_, err := c.MemberAddAsLearner(ctx, []string{"https://" + h13 + ":2380"})
				return err == nil
			})
		})
		others(t)
	})
	labtest.Chain(t, "given up", func(t *testing.T) {
		res := labtest.MustRun(t, rig, labtest.Remove(h13))
		require.Equal(t, []string{h10, h11, h12}, labtest.Voters(res.View))
		require.Len(t, res.View.Members, 3)
		g.Known = nil
	})
	labtest.Chain(t, "learner that runs", func(t *testing.T) {
		_, err := labtest.Run(t, rig, membership.AddMember{Host: h13}, labtest.StoppedAt("promote to voter"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		g.Known = nil
		v := labtest.Observe(t, rig)
		require.Len(t, v.Learners(), 1)
		others(t)
	})
	labtest.Chain(t, "the same host goes on", func(t *testing.T) {
		res := labtest.MustRun(t, rig, membership.AddMember{Host: h13})
		require.Equal(t, []string{h10, h11, h12, h13}, labtest.Voters(res.View))
		g.Known = nil
	})
	labtest.Chain(t, "voter that has not started", func(t *testing.T) {
		g.Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) {
			labtest.Eventually(t, "etcd takes the voter", func() bool {
				_, err := c.MemberAdd(ctx, []string{"https://" + h14 + ":2380"})
				return err == nil
			})
		})
		r := g.Refused(t, labtest.Remove(h12), "nothing-pending", labtest.Waiving("inventory-agrees", "voters-answer", "spare"))
		require.Equal(t, h14, r.Host)
		labtest.MustRun(t, rig, labtest.Remove(h14))
		g.Known = nil
		require.Equal(t, []string{h10, h11, h12, h13}, labtest.Voters(labtest.Observe(t, rig)))
	})
}

// An alarm blocks every procedure except the removal of the learner that raised it.
func TestAlarms(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const quota = 16 << 20
	rig := labtest.Build(t, strings.Replace(labtest.ThreeHosts, "etcd_cluster: etcd", fmt.Sprintf("etcd_cluster: etcd\n        etcd_quota_backend_bytes: %d", quota), 1), h13)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("alarm"))
	disarm := func(t *testing.T) {
		g.Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) {
			list, err := c.AlarmList(ctx)
			require.NoError(t, err)
			for _, a := range list.Alarms {
				_, err := c.AlarmDisarm(ctx, (*clientv3.AlarmMember)(a))
				require.NoError(t, err)
			}
		})
		labtest.Eventually(t, "the alarm ends on every member", func() bool { return len(labtest.Observe(t, rig).Alarms()) == 0 })
	}
	alarmed := func(t *testing.T) {
		labtest.Eventually(t, "every member knows of the alarm", func() bool {
			for _, l := range labtest.Observe(t, rig).Looks {
				if l.Answers() && !l.Learner && len(l.Alarms) == 0 {
					return false
				}
			}
			return true
		})
	}
	put := func(ctx context.Context, c *clientv3.Client, n int) error {
		for i := range n {
			if _, err := c.Put(ctx, fmt.Sprintf("/fill/%d", i), strings.Repeat("x", 1<<20)); err != nil {
				return err
			}
		}
		return nil
	}

	labtest.Chain(t, "raised by a learner that is given up", func(t *testing.T) {
		g.Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) { require.NoError(t, put(ctx, c, 4)) })
		_, err := labtest.Run(t, rig, membership.AddMember{Host: h13}, labtest.StoppedAt("promote to voter"))
		require.ErrorIs(t, err, plan.ErrInterrupted)
		// Lower the learner's quota by hand. No procedure would do this.
		conf := string(labtest.Facts(t, rig, h13).Files[config.ConfPath].Content)
		small := strings.Replace(conf, fmt.Sprint(quota), fmt.Sprint(1<<20), 1)
		require.NotEqual(t, conf, small)
		labtest.Act(t, rig, h13, host.WriteFile{Path: config.ConfPath, Content: []byte(small), Owner: "etcd", Group: "etcd", Mode: 0o644},
			host.Systemctl{Verb: host.Restart, Unit: config.UnitName})
		g.Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) {
			labtest.Eventually(t, "the learner raises the alarm", func() bool {
				_, err := c.Put(ctx, "/any", "x")
				return err != nil
			})
		})
		alarmed(t)
		g.Refused(t, membership.AddMember{Host: h13}, "no-alarm") // even resuming the add is refused
		res := labtest.MustRun(t, rig, labtest.Remove(h13))
		require.Equal(t, []string{h10, h11, h12}, labtest.Voters(res.View))
		require.Empty(t, res.View.Learners())
		g.Known = nil
	})
	labtest.Chain(t, "left behind by it", func(t *testing.T) {
		g.Refused(t, membership.AddMember{Host: h13}, "no-alarm")
		disarm(t)
	})
	labtest.Chain(t, "raised by a full quota", func(t *testing.T) {
		g.Ask(t, []string{h10, h11, h12}, func(ctx context.Context, c *clientv3.Client) {
			err := put(ctx, c, 32)
			require.ErrorContains(t, err, "database space exceeded")
		})
		alarmed(t)
		now := time.Now()
		for _, p := range []plan.Procedure{membership.AddMember{Host: h13}, labtest.Remove(h12), maintenance.Restart{Since: now}, rollout.ReloadConfig{Restart: true, Since: now}} {
			r := g.Refused(t, p, "no-alarm", labtest.Waiving("spare"))
			require.Contains(t, r.Found, "NOSPACE")
			require.Contains(t, r.Hint.String(), "disarm")
		}
	})
	labtest.Chain(t, "full again as soon as it is disarmed", func(t *testing.T) {
		disarm(t)
		r := g.Refused(t, membership.AddMember{Host: h13}, "quota-headroom")
		require.Contains(t, r.Found, fmt.Sprint(quota))
	})
}

// One host was rebuilt as its own cluster, so two clusters answer on the endpoints of one.
func TestTwoClusters(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	rig := labtest.Build(t, labtest.ThreeHosts, h13)
	g := labtest.On(rig)
	labtest.MustRun(t, rig, labtest.Create("first"))
	labtest.Crash(t, rig, h12)
	conf := string(labtest.Facts(t, rig, h12).Files[config.ConfPath].Content)
	var alone []string
	for _, line := range strings.Split(conf, "\n") {
		key, _, _ := strings.Cut(line, ":")
		switch key {
		case "initial-cluster":
			line = "initial-cluster: etcd-3=https://" + h12 + ":2380"
		case "initial-cluster-state":
			line = "initial-cluster-state: new"
		case "initial-cluster-token":
			line = "initial-cluster-token: alone"
		}
		alone = append(alone, line)
	}
	labtest.Act(t, rig, h12, host.Delete{Path: config.DefaultDataDir}, host.MakeDir{Path: config.DefaultDataDir, Owner: "etcd", Group: "etcd", Mode: 0o700},
		host.WriteFile{Path: config.ConfPath, Content: []byte(strings.Join(alone, "\n")), Owner: "etcd", Group: "etcd", Mode: 0o644},
		host.Systemctl{Verb: host.Start, Unit: config.UnitName})
	labtest.Eventually(t, "two clusters answer", func() bool {
		ids := map[uint64]bool{}
		for _, l := range labtest.Observe(t, rig).Looks {
			if l.Answers() {
				ids[l.ClusterID] = true
			}
		}
		return len(ids) == 2
	})
	now := time.Now()
	for _, p := range []plan.Procedure{membership.AddMember{Host: h13}, labtest.Remove(h11), labtest.Remove(h12), maintenance.Restart{Since: now}, rollout.ReloadConfig{Only: []string{"etcd.conf"}, Restart: true, Since: now}} {
		r := g.Refused(t, p, "one-cluster", labtest.Waiving("voters-answer", "spare"))
		require.Equal(t, h12, r.Host)
		require.Contains(t, r.Found, "cluster ID mismatch")
	}
}
