package sop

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
)

// lose simulates a lost disk on each named host: it kills etcd and deletes the data directory.
func (g *ground) lose(names ...string) {
	for _, name := range names {
		m := g.w.machines[name]
		m.kill()
		for _, p := range m.under(config.DefaultDataDir) {
			delete(m.files, p)
		}
	}
}

// walPath is the path of a member's WAL file in the fake world.
const walPath = config.DefaultDataDir + "/member/wal/0000000000000000-0000000000000000.wal"

// stands returns the cluster and the member ID that the data on a host belongs to.
func (g *ground) stands(name string) (*cluster, uint64) {
	g.t.Helper()
	who, err := Identify(g.w.machines[name].file(walPath).Content)
	require.NoError(g.t, err)
	return g.w.clusters[who.Cluster], who.Member
}

// fallBehind makes a stopped member's log end n entries before the last one.
func (g *ground) fallBehind(name string, n uint64) {
	c, id := g.stands(name)
	c.applied[id] -= n
}

// knowsLess leaves the last n entries in a member's log but marks them as not committed.
func (g *ground) knowsLess(name string, n uint64) {
	c, id := g.stands(name)
	c.applied[id] -= n
	c.beyond[id] += n
}

// comesBack restores the WAL of a host's member.
func (g *ground) comesBack(name string) {
	c, _ := g.stands(hosts[4])
	for _, e := range c.members {
		if hostPart(e.peerURL) == name {
			g.holds(name, walHead(e.id, c.id))
		}
	}
}

// holds writes a WAL file with the given content on a host.
func (g *ground) holds(name string, content []byte) {
	m := g.w.machines[name]
	m.mkdir(path.Dir(walPath), "etcd", "etcd", 0o700)
	m.files[walPath] = &node{content: content, owner: "etcd", group: "etcd", mode: 0o600}
}

func (g *ground) survivors(since time.Time) Snapshot {
	_, err := os.Lstat(g.file())
	return Snapshot{File: g.file(), Since: since, Survivors: true, Exists: err == nil}
}

// mourned returns the waivers that declare the data on the named hosts permanently lost.
func mourned(names ...string) (waive []string) {
	for _, name := range names {
		waive = append(waive, "survivors:"+name)
	}
	return waive
}

// mournThree destroys three of five members, waives the survivors safeguard for their hosts,
// and stops the other two members.
func (g *ground) mournThree() {
	g.up()
	g.etcd().revision = 9
	g.lose(hosts[:3]...)
	g.waive = mourned(hosts[:3]...)
	g.w.machines[hosts[3]].kill()
	g.w.machines[hosts[4]].kill()
	time.Sleep(2 * time.Second)
}

// The WAL may be on a separate disk. New members start there, even next to data that was set
// aside. A survivor's WAL is found there, even if another tool created it directly in the
// mount point.
func TestLogOnADiskOfItsOwn(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const disk = "/wal/etcd"
	for _, of := range []string{disk + "/wal", disk} {
		bubble(t, 3, func(g *ground) {
			g.write(inventoryText(3, "", "        etcd_wal_dir: "+disk+"\n"))
			for _, h := range hosts {
				g.w.machines[h].mounts[disk] = true
			}
			g.up()
			g.must(DestroyCluster{Stamp: stampNow()})
			time.Sleep(time.Minute)
			g.up()
			g.must(AddMember{Host: hosts[3]})
			g.must(RemoveMember{Host: hosts[3], Stamp: stampNow()})
			for _, h := range hosts[:4] {
				require.Len(t, g.w.machines[h].dirFacts(disk).Aside, 1)
			}
			g.lose(hosts[:2]...)
			for _, h := range hosts[:2] {
				m := g.w.machines[h]
				for _, p := range m.under(disk) {
					delete(m.files, p)
				}
			}
			m := g.w.machines[hosts[2]]
			m.kill()
			time.Sleep(2 * time.Second)
			log := disk + "/wal/" + path.Base(walPath)
			n := m.files[log]
			delete(m.files, log)
			m.files[path.Join(of, path.Base(walPath))] = n
			op := g.operator()
			op.Runner.Waive = mourned(hosts[:2]...)
			res, err := op.do(g.survivors(time.Now()))
			require.NoError(t, err, op.story())
			require.Contains(t, res.Plan.Text(res.View), " "+of+"/*.wal")
			g.must(g.restore(time.Now()))
			require.Equal(t, votersText(1, 2, 3), g.roles())
		})
	}
}

// A snapshot of survivors does not cover what they wrote after the missing members returned,
// so the restore warns that the number of lost writes is unknown.
func TestRestoreOfSurvivorsThatServedAgain(t *testing.T) {
	for _, left := range []int{1, 0} {
		bubble(t, 3, func(g *ground) {
			g.up()
			g.w.machines[hosts[0]].powerOff()
			g.w.machines[hosts[1]].powerOff()
			time.Sleep(2 * time.Second)
			op := g.operator()
			op.Runner.Waive = []string{"survivors"}
			_, err := op.do(g.survivors(time.Now()))
			require.NoError(t, err, op.story())
			g.w.machines[hosts[0]].powerOn()
			g.w.machines[hosts[1]].powerOn()
			g.atRest()
			g.etcd().head += 1000
			g.atRest()
			g.lose(hosts[:3-left]...)
			g.w.machines[hosts[2]].kill()
			time.Sleep(2 * time.Second)
			plan, _, err := g.operator().Runner.Explain(context.Background(), g.restore(time.Now()))
			require.NoError(t, err)
			require.Contains(t, plan.Warnings[0], "their number is unknown")
		})
	}
}

// The snapshot is taken from the member with the most advanced log, regardless of other
// criteria. Restoring it brings the cluster back.
func TestSnapshotOfSurvivors(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 5, func(g *ground) {
		g.mournThree()
		g.fallBehind(hosts[3], 3)
		g.knowsLess(hosts[4], 2)
		r := g.refusal(g.operator(), g.snapshot(), "voters-answer")
		require.Contains(t, r.Hint, "status")

		op := g.operator()
		res, err := op.do(g.survivors(time.Now()))
		require.NoError(t, err, op.story())
		require.Contains(t, res.Plan.Warnings[0], hosts[4]+" is the source of the snapshot: its log ends at term 2, index ")
		require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), hosts[3]+" has a log that ends at term 2, index ")
		require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), "the last 2 entries of that log are not marked as committed, but are kept")
		saved, err := ReadSnapshot(g.file())
		require.NoError(t, err)
		require.True(t, saved.Survivor)
		require.EqualValues(t, 9, saved.Revision)
		require.Len(t, saved.PeerURLs, 5, "all who were members, not the copy alone")
		require.Empty(t, g.w.machines[hosts[4]].under(config.DefaultDataDir+"/.removed-replay"))

		op = g.operator()
		res, err = op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		require.Contains(t, res.Plan.Warnings[0], "no data is lost from any readable member")
		require.Len(t, res.View.LivingVoters(), 5)

		// The snapshot does not cover what the restored cluster has written since.
		for _, h := range hosts[:5] {
			g.w.machines[h].kill()
		}
		time.Sleep(2 * time.Second)
		plan, _, err := g.operator().Runner.Explain(context.Background(), g.restore(time.Now()))
		require.NoError(t, err)
		require.Contains(t, plan.Warnings[0], "their number is unknown")
	})
}

// A host that cannot be inspected may have newer data than the others. The snapshot is refused
// unless that host is waived by name.
func TestSurvivorsRefused(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		prepare          func(g *ground)
		safeguard, found string
		host             string
		waive            string // the waiver that lets the run continue, if any
	}{
		"a disk is away":   {func(g *ground) {}, "survivors", "there is no member data on " + strings.Join(hosts[:3], ", ") + "; the data disk may not be mounted", hosts[1], "survivors:" + hosts[1]},
		"a host is off":    {func(g *ground) { g.w.machines[hosts[2]].powerOff() }, "survivors", "cannot be inspected", hosts[2], "survivors:" + hosts[2]},
		"a damaged log":    {func(g *ground) { g.holds(hosts[3], []byte("this is no log at all")) }, "survivors", "the member's WAL cannot be read", hosts[3], "survivors:" + hosts[3]},
		"another's data":   {func(g *ground) { g.holds(hosts[0], walHead(0xabc, 0xdef)) }, "survivors", "the data on this host belongs to cluster def", hosts[0], "survivors:" + hosts[0]},
		"nothing is left":  {func(g *ground) { g.lose(hosts[3], hosts[4]) }, "survivors", "no host has member data", "", ""},
		"a quorum is left": {func(g *ground) { g.comesBack(hosts[2]) }, "data-quorum", "3 of 5 members have their data", "", "data-quorum"},
		"one of them runs": {func(g *ground) { g.w.machines[hosts[4]].powerOn(); time.Sleep(time.Second) }, "stopped", "is activating, but serves no requests", hosts[4], ""},
		"no room":          {func(g *ground) { g.w.machines[hosts[4]].free = 10 }, "disk", "are free", hosts[4], "disk"},
		"not remembered, and of two": {func(g *ground) {
			g.holds(hosts[0], walHead(0xabc, 0xdef))
			require.NoError(g.t, os.Remove(g.dir+"/.etcdrill/cluster-id.etcd"))
		}, "one-cluster", "no cluster ID is recorded for this inventory", "", ""},
		"a member that is not in the inventory": {func(g *ground) {
			g.write(strings.Replace(inventoryText(5, "", ""), "        "+hosts[2]+": { etcd_seq: 3 } # host 3\n", "", 1))
		}, "survivors", "cannot be inspected", hosts[2], "survivors:" + hosts[2]},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 5, func(g *ground) {
				g.mournThree()
				g.fallBehind(hosts[3], 3)
				c.prepare(g)
				g.waive = slices.DeleteFunc(g.waive, func(name string) bool { return name == c.waive })
				r := g.refusal(g.operator(), g.survivors(time.Now()), c.safeguard)
				require.Contains(t, r.Found, c.found)
				require.Equal(t, c.host, r.Host)
				if c.waive == "" {
					require.Empty(t, r.Risk)
					return
				}
				g.waive = append(g.waive, c.waive)
				op := g.operator()
				_, err := op.do(g.survivors(time.Now()))
				require.NoError(t, err, op.story())
			})
		})
	}
}

// A running member serves the snapshot itself. If its log has entries that it has not applied,
// it must be stopped first.
func TestSurvivorThatRuns(t *testing.T) {
	bubble(t, 5, func(g *ground) {
		g.up()
		g.etcd().revision = 9
		for _, h := range hosts[:4] {
			g.w.machines[h].kill()
		}
		g.lose(hosts[0], hosts[1])
		g.w.machines[hosts[2]].powerOff()
		time.Sleep(2 * time.Second)
		g.etcd()
		g.fallBehind(hosts[3], 3)
		r := g.refusal(g.operator(), g.snapshot(), "quorum")
		require.Contains(t, r.Hint, "-survivors")
		g.waive = mourned(hosts[:3]...)
		op := g.operator()
		_, err := op.do(g.survivors(time.Now()))
		require.NoError(t, err, op.story())
		saved, err := ReadSnapshot(g.file())
		require.NoError(t, err)
		require.Equal(t, "https://"+hosts[4]+":2379", saved.From)
		require.NoError(t, os.Remove(g.file()))

		g.knowsLess(hosts[4], 2)
		op = g.operator()
		r = g.refusal(op, g.survivors(time.Now()), "log-applied")
		require.Contains(t, r.Hint, "systemctl stop etcd")
		g.w.machines[hosts[4]].kill()
		op = g.operator()
		_, err = op.do(g.survivors(time.Now()))
		require.NoError(t, err, op.story())
		saved, err = ReadSnapshot(g.file())
		require.NoError(t, err)
		require.Equal(t, "the data on "+hosts[4], saved.From)
	})
}

// A resumed run does not again require the disk space that the log replay has already used.
func TestSurvivorsGoOnWithTheRoomThatIsLeft(t *testing.T) {
	bubble(t, 5, func(g *ground) {
		g.mournThree()
		began := time.Now()
		g.killAt(g.survivors(began), "fetch and verify")
		g.w.machines[hosts[3]].free, g.w.machines[hosts[4]].free = 10, 10
		g.must(g.survivors(began))
	})
}

// A one-member cluster loses its disk while a second member is being added, before that
// learner is promoted.
func TestSurvivorIsALearner(t *testing.T) {
	bubble(t, 1, func(g *ground) {
		g.up()
		g.killAt(AddMember{Host: hosts[1]}, "promote to voter")
		g.lose(hosts[0])
		time.Sleep(2 * time.Second)
		g.waive = mourned(hosts[0])
		r := g.refusal(g.operator(), g.survivors(time.Now()), "stopped")
		require.Contains(t, r.Hint, "systemctl stop etcd")
		g.w.machines[hosts[1]].kill()
		g.must(g.survivors(time.Now()))
		g.must(g.restore(time.Now()))
		require.Equal(t, votersText(1, 2), g.roles())
	})
}
