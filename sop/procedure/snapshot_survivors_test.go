package procedure_test

import (
	"context"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/view"
)

// comesBack restores the WAL of a host's member.
func comesBack(g *fake.Rig, name string) {
	c, _ := g.Stands(fake.Hosts[4])
	for _, e := range c.Members {
		if view.HostOfURL(e.PeerURL) == name {
			holds(g, name, fake.WALHead(e.ID, c.ID))
		}
	}
}

// holds writes a WAL file with the given content on a host.
func holds(g *fake.Rig, name string, content []byte) {
	m := g.World.Machines[name]
	m.Mkdir(path.Dir(fake.WALPath), "etcd", "etcd", 0o700)
	m.Files[fake.WALPath] = &fake.Node{Content: content, Owner: "etcd", Group: "etcd", Mode: 0o600}
}

// The WAL may be on a separate disk. New members start there, even next to data that was set
// aside. A survivor's WAL is found there, even if another tool created it directly in the
// mount point.
func TestLogOnADiskOfItsOwn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const disk = "/wal/etcd"
	for _, of := range []string{disk + "/wal", disk} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.Write(fake.InventoryText(3, "", "        etcd_wal_dir: "+disk+"\n"))
			for _, h := range fake.Hosts {
				g.World.Machines[h].Mounts[disk] = true
			}
			g.UpWith()
			g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
			time.Sleep(time.Minute)
			g.UpWith()
			g.Must(membership.AddMember{Host: fake.Hosts[3]})
			g.Must(membership.RemoveMember{Host: fake.Hosts[3], Stamp: fake.StampNow()})
			for _, h := range fake.Hosts[:4] {
				require.Len(t, g.World.Machines[h].DirFacts(disk).Aside, 1)
			}
			g.Lose(fake.Hosts[:2]...)
			for _, h := range fake.Hosts[:2] {
				m := g.World.Machines[h]
				for _, p := range m.Under(disk) {
					delete(m.Files, p)
				}
			}
			m := g.World.Machines[fake.Hosts[2]]
			m.Kill()
			time.Sleep(2 * time.Second)
			log := disk + "/wal/" + path.Base(fake.WALPath)
			n := m.Files[log]
			delete(m.Files, log)
			m.Files[path.Join(of, path.Base(fake.WALPath))] = n
			op := g.Operator()
			op.Runner.Waive = fake.LostHosts(fake.Hosts[:2]...)
			res, err := op.Do(g.Survivors(time.Now()))
			require.NoError(t, err, op.Transcript())
			require.Contains(t, res.Plan.Text(res.View), " "+of+"/*.wal")
			g.Must(g.Restore(time.Now()))
			require.Equal(t, fake.VotersText(1, 2, 3), g.Roles())
		})
	}
}

// A snapshot of survivors does not cover what they wrote after the missing members returned,
// so the restore warns that the number of lost writes is unknown.
func TestRestoreOfSurvivorsThatServedAgain(t *testing.T) {
	for _, left := range []int{1, 0} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.World.Machines[fake.Hosts[0]].PowerOff()
			g.World.Machines[fake.Hosts[1]].PowerOff()
			time.Sleep(2 * time.Second)
			op := g.Operator()
			op.Runner.Waive = []string{"survivors"}
			_, err := op.Do(g.Survivors(time.Now()))
			require.NoError(t, err, op.Transcript())
			g.World.Machines[fake.Hosts[0]].PowerOn()
			g.World.Machines[fake.Hosts[1]].PowerOn()
			atRest(g)
			g.Etcd().Head += 1000
			atRest(g)
			g.Lose(fake.Hosts[:3-left]...)
			g.World.Machines[fake.Hosts[2]].Kill()
			time.Sleep(2 * time.Second)
			plan, _, err := g.Operator().Runner.Explain(context.Background(), g.Restore(time.Now()))
			require.NoError(t, err)
			require.Contains(t, plan.WarningTexts()[0], "their number is unknown")
		})
	}
}

// The snapshot is taken from the member with the most advanced log, regardless of other
// criteria. Restoring it brings the cluster back.
func TestSnapshotOfSurvivors(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.LoseThreeHosts()
		g.FallBehind(fake.Hosts[3], 3)
		g.KnowsLess(fake.Hosts[4], 2)
		r := g.Refusal(g.Operator(), g.Snapshot(), "voters-answer")
		require.Contains(t, r.Hint.String(), "status")

		op := g.Operator()
		res, err := op.Do(g.Survivors(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.Contains(t, res.Plan.WarningTexts()[0], fake.Hosts[4]+" is the source of the snapshot: its log ends at term 2, index ")
		require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), fake.Hosts[3]+" has a log that ends at term 2, index ")
		require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), "the last 2 entries of that log are not marked as committed, but are kept")
		saved, err := snapshotfile.ReadSnapshot(g.File())
		require.NoError(t, err)
		require.True(t, saved.Survivor)
		require.EqualValues(t, 9, saved.Revision)
		require.Len(t, saved.PeerURLs, 5, "all who were members, not the copy alone")
		require.Empty(t, g.World.Machines[fake.Hosts[4]].Under(config.DefaultDataDir+"/.removed-replay"))

		op = g.Operator()
		res, err = op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.Contains(t, res.Plan.WarningTexts()[0], "no data is lost from any readable member")
		require.Len(t, res.View.LivingVoters(), 5)

		// The snapshot does not cover what the restored cluster has written since.
		for _, h := range fake.Hosts[:5] {
			g.World.Machines[h].Kill()
		}
		time.Sleep(2 * time.Second)
		plan, _, err := g.Operator().Runner.Explain(context.Background(), g.Restore(time.Now()))
		require.NoError(t, err)
		require.Contains(t, plan.WarningTexts()[0], "their number is unknown")
	})
}

// A host that cannot be inspected may have newer data than the others. The snapshot is refused
// unless that host is waived by name.
func TestSurvivorsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		prepare          func(g *fake.Rig)
		safeguard, found string
		host             string
		waive            string // the waiver that lets the run continue, if any
	}{
		"a disk is away":   {func(g *fake.Rig) {}, "survivors", "there is no member data on " + strings.Join(fake.Hosts[:3], ", ") + "; the data disk may not be mounted", fake.Hosts[1], "survivors:" + fake.Hosts[1]},
		"a host is off":    {func(g *fake.Rig) { g.World.Machines[fake.Hosts[2]].PowerOff() }, "survivors", "cannot be inspected", fake.Hosts[2], "survivors:" + fake.Hosts[2]},
		"a damaged log":    {func(g *fake.Rig) { holds(g, fake.Hosts[3], []byte("this is no log at all")) }, "survivors", "the member's WAL cannot be read", fake.Hosts[3], "survivors:" + fake.Hosts[3]},
		"another's data":   {func(g *fake.Rig) { holds(g, fake.Hosts[0], fake.WALHead(0xabc, 0xdef)) }, "survivors", "the data on this host belongs to cluster def", fake.Hosts[0], "survivors:" + fake.Hosts[0]},
		"nothing is left":  {func(g *fake.Rig) { g.Lose(fake.Hosts[3], fake.Hosts[4]) }, "survivors", "no host has member data", "", ""},
		"a quorum is left": {func(g *fake.Rig) { comesBack(g, fake.Hosts[2]) }, "data-quorum", "3 of 5 members have their data", "", "data-quorum"},
		"one of them runs": {func(g *fake.Rig) { g.World.Machines[fake.Hosts[4]].PowerOn(); time.Sleep(time.Second) }, "stopped", "is activating, but serves no requests", fake.Hosts[4], ""},
		"no room":          {func(g *fake.Rig) { g.World.Machines[fake.Hosts[4]].Free = 10 }, "disk", "are free", fake.Hosts[4], "disk"},
		"not remembered, and of two": {func(g *fake.Rig) {
			holds(g, fake.Hosts[0], fake.WALHead(0xabc, 0xdef))
			require.NoError(g.T, os.Remove(g.Dir+"/.etcdrill/cluster-id.etcd"))
		}, "one-cluster", "no cluster ID is recorded for this inventory", "", ""},
		"a member that is not in the inventory": {func(g *fake.Rig) {
			g.Write(strings.Replace(fake.InventoryText(5, "", ""), "        "+fake.Hosts[2]+": { etcd_seq: 3 } # host 3\n", "", 1))
		}, "survivors", "cannot be inspected", fake.Hosts[2], "survivors:" + fake.Hosts[2]},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 5, func(g *fake.Rig) {
				g.LoseThreeHosts()
				g.FallBehind(fake.Hosts[3], 3)
				c.prepare(g)
				g.Waive = slices.DeleteFunc(g.Waive, func(name string) bool { return name == c.waive })
				r := g.Refusal(g.Operator(), g.Survivors(time.Now()), c.safeguard)
				require.Contains(t, r.Found, c.found)
				require.Equal(t, c.host, r.Host)
				if c.waive == "" {
					require.Empty(t, r.Risk)
					return
				}
				g.Waive = append(g.Waive, c.waive)
				op := g.Operator()
				_, err := op.Do(g.Survivors(time.Now()))
				require.NoError(t, err, op.Transcript())
			})
		})
	}
}

// A running member serves the snapshot itself. If its log has entries that it has not applied,
// it must be stopped first.
func TestSurvivorThatRuns(t *testing.T) {
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().Revision = 9
		for _, h := range fake.Hosts[:4] {
			g.World.Machines[h].Kill()
		}
		g.Lose(fake.Hosts[0], fake.Hosts[1])
		g.World.Machines[fake.Hosts[2]].PowerOff()
		time.Sleep(2 * time.Second)
		g.Etcd()
		g.FallBehind(fake.Hosts[3], 3)
		r := g.Refusal(g.Operator(), g.Snapshot(), "quorum")
		require.Contains(t, r.Hint.String(), "-survivors")
		g.Waive = fake.LostHosts(fake.Hosts[:3]...)
		op := g.Operator()
		_, err := op.Do(g.Survivors(time.Now()))
		require.NoError(t, err, op.Transcript())
		saved, err := snapshotfile.ReadSnapshot(g.File())
		require.NoError(t, err)
		require.Equal(t, "https://"+fake.Hosts[4]+":2379", saved.From)
		require.NoError(t, os.Remove(g.File()))

		g.KnowsLess(fake.Hosts[4], 2)
		op = g.Operator()
		r = g.Refusal(op, g.Survivors(time.Now()), "log-applied")
		require.Contains(t, r.Hint.String(), "run stopMember "+fake.Hosts[4])
		g.World.Machines[fake.Hosts[4]].Kill()
		op = g.Operator()
		_, err = op.Do(g.Survivors(time.Now()))
		require.NoError(t, err, op.Transcript())
		saved, err = snapshotfile.ReadSnapshot(g.File())
		require.NoError(t, err)
		require.Equal(t, "the data on "+fake.Hosts[4], saved.From)
	})
}

// A resumed run does not again require the disk space that the log replay has already used.
func TestSurvivorsGoOnWithTheRoomThatIsLeft(t *testing.T) {
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.LoseThreeHosts()
		began := time.Now()
		g.KillAt(g.Survivors(began), "fetch and verify")
		g.World.Machines[fake.Hosts[3]].Free, g.World.Machines[fake.Hosts[4]].Free = 10, 10
		g.Must(g.Survivors(began))
	})
}

// A one-member cluster loses its disk while a second member is being added, before that
// learner is promoted.
func TestSurvivorIsALearner(t *testing.T) {
	fake.InFakeTime(t, 1, func(g *fake.Rig) {
		g.UpWith()
		g.KillAt(membership.AddMember{Host: fake.Hosts[1]}, "promote to voter")
		g.Lose(fake.Hosts[0])
		time.Sleep(2 * time.Second)
		g.Waive = fake.LostHosts(fake.Hosts[0])
		r := g.Refusal(g.Operator(), g.Survivors(time.Now()), "stopped")
		require.Contains(t, r.Hint.String(), "run stopMember "+fake.Hosts[1])
		g.World.Machines[fake.Hosts[1]].Kill()
		g.Must(g.Survivors(time.Now()))
		g.Must(g.Restore(time.Now()))
		require.Equal(t, fake.VotersText(1, 2), g.Roles())
	})
}
