package sop

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
)

// file returns the snapshot path in this environment's directory, which differs for each
// clone.
func (g *ground) file() string { return filepath.Join(g.dir, "s.db") }

func (g *ground) snapshot() Snapshot { return Snapshot{File: g.file(), Since: time.Now()} }

// loseQuorum saves a snapshot, advances the revision, and kills two of the three members.
func (g *ground) loseQuorum() {
	g.t.Helper()
	g.must(g.snapshot())
	g.etcd().revision = 9
	g.w.machines[hosts[0]].kill()
	g.w.machines[hosts[1]].kill()
	time.Sleep(2 * time.Second)
}

// atRest lets started members come up. It calls tick repeatedly, because the fake world
// advances only when it is accessed.
func (g *ground) atRest() {
	for range 20 {
		time.Sleep(time.Second)
		g.w.mu.Lock()
		g.w.tick()
		g.w.mu.Unlock()
	}
}

// beginAnother deletes the member's data on a host and starts an unrelated single-member
// cluster there.
func (g *ground) beginAnother(name string) {
	g.t.Helper()
	g.lose(name)
	m := g.w.machines[name]
	conf, err := config.ParseMember(m.file(config.ConfPath).Content)
	require.NoError(g.t, err)
	conf.Token, conf.State, conf.Initial = "another", config.StateNew, []config.Peer{{Name: conf.Name, URL: conf.PeerURL}}
	m.files[config.ConfPath].content = conf.RenderConf(config.YAML)
	g.w.mu.Lock()
	m.start(time.Now())
	g.w.mu.Unlock()
	g.atRest()
}

func (g *ground) restore(since time.Time) Restore {
	g.t.Helper()
	g.ops++
	var seed [32]byte
	seed[0], seed[1] = byte(g.ops), 98
	token, err := config.NewRestoreToken(time.Now(), rand.NewChaCha8(seed))
	require.NoError(g.t, err)
	p := Restore{File: g.file(), Since: since, Token: token, Stamp: stampNow()}
	if p.Snapshot, err = ReadSnapshot(p.File); err != nil {
		p.Problem = err.Error()
	}
	return p
}

func TestRestore(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		was := g.onlyID()
		g.loseQuorum()
		op := g.operator()
		res, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		require.NotEqual(t, was, res.View.ClusterID())
		require.Len(t, res.View.LivingVoters(), 3)
		require.Contains(t, res.Plan.Warnings[0], "5 revisions, 5 to 9, are lost")
		require.Equal(t, ID(was), op.consent[0].Code)
		for _, h := range hosts[:3] {
			require.Len(t, g.w.machines[h].dirFacts(config.DefaultDataDir).Aside, 1)
		}
		empty, err := g.operator().do(g.restore(time.Now()))
		require.NoError(t, err)
		require.True(t, empty.Plan.Empty())
	})
}

// A host that was unreachable when the others were restored is restored by the next run.
func TestRestoreOfAHostThatWasAway(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		began := time.Now()
		g.w.machines[hosts[1]].powerOff()
		op := g.operator()
		op.Runner.Waive = []string{"unreachable"}
		op.Runner.Point = func(pt Point) {
			if pt.Title == "record the cluster ID" {
				op.dead.Store(true) // journal writes fail from here on
			}
		}
		_, err := op.do(g.restore(began))
		require.ErrorIs(t, err, errKilled)
		op.Site.abandon()
		g.w.machines[hosts[1]].powerOn()
		g.settle()
		res := g.must(g.restore(began))
		require.Len(t, res.View.LivingVoters(), 3)
	})
}

// Retention does not delete the oldest snapshot while it is being restored, even if a backup
// of the current data is saved to the same directory first.
func TestRestoreOfTheOldestSnapshot(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.must(g.snapshot())
		kept := filepath.Join(g.dir, ".etcdrill/snapshots")
		for i := range 10 {
			name := filepath.Join(kept, fmt.Sprintf("1999010%dT000000.000Z.db", i))
			require.NoError(t, os.WriteFile(name, nil, 0o600))
		}
		p := g.restore(time.Now())
		p.File = filepath.Join(kept, "19990100T000000.000Z.db")
		require.NoError(t, os.Rename(g.file(), p.File))
		require.NoError(t, os.Rename(g.file()+".json", p.File+".json"))
		time.Sleep(time.Hour)
		op := g.operator()
		op.Runner.Waive = []string{"living-quorum"}
		_, err := op.do(p)
		require.NoError(t, err, op.story())
		require.FileExists(t, p.File)
		saved, err := filepath.Glob(filepath.Join(kept, "2000*.db"))
		require.NoError(t, err)
		require.Len(t, saved, 1, "what was there is saved")
	})
}

// createCluster must not treat an interrupted restore as an interrupted creation. Blank
// members next to restored ones would have the same IDs.
func TestCreateAfterRestoreWasCutOff(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.killAt(g.restore(time.Now()), "start etcd")
		v, err := g.operator().Site.Observe(context.Background(), Scope{AllHosts: true})
		require.NoError(t, err)
		require.False(t, v.cutOff())
	})
}

// An earlier, abandoned restore has no effect on the cluster that was created after it.
func TestRestoreGivenUp(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.killAt(g.restore(time.Now()), "restore the data")
		g.must(DestroyCluster{Stamp: stampNow()})
		g.must(g.create())
		id := g.onlyID()
		g.w.machines[hosts[0]].kill()
		g.w.machines[hosts[2]].kill()
		time.Sleep(2 * time.Second)
		r := g.refusal(g.operator(), g.restore(time.Now()), "snapshot-cluster")
		require.NotEmpty(t, r.Risk)
		op := g.operator()
		op.Runner.Waive = []string{"snapshot-cluster"}
		_, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		require.Equal(t, ID(id), op.consent[0].Code)
	})
}

// If a restore was never completed but its cluster has served clients, a rerun does not
// recreate the data of a single member that lost it.
func TestRestoreGoesOnAfterItsClusterHasServed(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		began := time.Now()
		g.killAt(g.restore(began), "record that the restore is complete")
		first := g.onlyID()
		g.lose(hosts[1])
		time.Sleep(6 * time.Second)
		r := g.refusal(g.operator(), g.restore(began), "living-quorum")
		require.Contains(t, r.Hint, "removeMember")

		g.lose(hosts[2])
		time.Sleep(6 * time.Second)
		op := g.operator()
		res, err := op.do(g.restore(began))
		require.NoError(t, err, op.story())
		require.Len(t, res.View.LivingVoters(), 3)
		require.NotEqual(t, first, res.View.ClusterID(), "with a fresh token")
		require.Equal(t, ID(first), op.consent[0].Code)
	})
}

// A restore resumes on a host that lost power after the new WAL was in place but before the
// data was. The new WAL has the same name as the old one, which was set aside.
func TestRestoreAfterALogWithoutItsData(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.write(inventoryText(3, "", "        etcd_wal_dir: /wal/etcd\n"))
		g.up()
		g.loseQuorum()
		began := time.Now()
		g.killAt(g.restore(began), "write etcd.conf")
		m := g.w.machines[hosts[1]]
		for _, p := range append(m.under(config.DefaultDataDir+"/member"), config.DefaultDataDir+"/member") {
			delete(m.files, p)
		}
		g.w.peril = func(where, what string) fault {
			if what == "set aside /wal/etcd" {
				return fault{err: errors.New("mv: cannot overwrite: File exists")}
			}
			return fault{}
		}
		g.must(g.restore(began))
	})
}

// A second restore starts above the revision that clients saw after the first, which had
// already bumped the revision.
func TestRestoreRisesEachTime(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.must(g.restore(time.Now()))
		for _, serves := range []bool{true, false} {
			time.Sleep(time.Minute)
			g.etcd().revision += 100
			seen := g.etcd().revision
			if !serves {
				for _, h := range hosts[:3] {
					g.w.machines[h].kill()
				}
				time.Sleep(2 * time.Second)
			}
			p := g.restore(time.Now())
			p.Again = true
			op := g.operator()
			op.Runner.Waive = []string{"living-quorum"}
			res, err := op.do(p)
			require.NoError(t, err, op.story())
			require.Greater(t, g.etcd().revision, seen)
			if serves {
				require.Contains(t, res.Plan.Warnings[0], fmt.Sprintf("the writes of %d revisions,", seen-p.Snapshot.Revision-Bump), "and not those that were skipped")
			}
		}
	})
}

// A snapshot that is newer than the previously restored one is still older than what clients
// have seen since. The revision must start above that.
func TestRestoreRisesAboveAnEarlierOne(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		die := func() {
			for _, h := range hosts[:3] {
				g.w.machines[h].kill()
			}
			time.Sleep(2 * time.Second)
		}
		g.up()
		g.must(g.snapshot())
		older := g.restore(time.Now())
		older.File += ".older"
		require.NoError(t, os.Rename(g.file(), older.File))
		require.NoError(t, os.Rename(g.file()+".json", older.File+".json"))
		g.etcd().revision = 100
		newer, err := backendOf(g.etcd(), g.idOn(hosts[0]))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(g.file(), newer, 0o600))
		die()
		g.must(older)
		g.etcd().revision += 1000
		seen := g.etcd().revision
		die()
		p := g.restore(time.Now())
		require.Greater(t, p.Snapshot.Revision, older.Snapshot.Revision)
		g.must(p)
		require.Greater(t, g.etcd().revision, seen)
	})
}

// A waiver for another cluster on one host does not apply to the cluster that is serving.
func TestRestoreWaivesForOneCluster(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.must(g.snapshot())
		g.beginAnother(hosts[0])
		op := g.operator()
		op.Runner.Waive = []string{"living-quorum:" + hosts[0]}
		r := g.refusal(op, g.restore(time.Now()), "living-quorum")
		require.Contains(t, r.Found, "2 of 3 voters")
	})
}

func TestRestoreRefusals(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		safeguard string
		prepare   func(g *ground)
		change    func(p *Restore)
	}{
		"no snapshot":           {"snapshot-sound", func(g *ground) { require.NoError(g.t, os.Remove(g.file())) }, nil},
		"a living quorum":       {"living-quorum", func(g *ground) { g.w.machines[hosts[0]].powerOn(); g.atRest() }, nil},
		"another that serves":   {"living-quorum", func(g *ground) { g.beginAnother(hosts[0]) }, nil},
		"an unreachable host":   {"unreachable", func(g *ground) { g.w.machines[hosts[2]].powerOff() }, nil},
		"no etcdutl":            {"etcdutl", func(g *ground) { delete(g.w.machines[hosts[1]].programs, utilityPath) }, nil},
		"etcdutl of another":    {"etcdutl", func(g *ground) { g.w.machines[hosts[1]].programs[utilityPath] = "3.5.35" }, nil},
		"another minor":         {"versions", nil, func(p *Restore) { p.Snapshot.Version = "3.6.16" }},
		"more than the quota":   {"quota", nil, func(p *Restore) { p.Snapshot.Bytes = 20 << 30 }},
		"no room":               {"disk", func(g *ground) { g.w.machines[hosts[1]].free = 100 << 20 }, nil},
		"of another cluster":    {"snapshot-cluster", nil, func(p *Restore) { p.Snapshot.ClusterID = 0xbad }},
		"nothing known of it":   {"snapshot-cluster", nil, func(p *Restore) { p.Snapshot.ClusterID, p.Snapshot.PeerURLs = 0, nil }},
		"nobody consents":       {"consent", nil, nil},
		"users that we are not": {"auth", nil, func(p *Restore) { p.Denied = "no user is given" }},
		"an old etcdutl": {"etcdutl", func(g *ground) {
			for _, h := range hosts[:3] {
				g.w.machines[h].programs[utilityPath] = "3.5.9"
				g.w.machines[h].is("3.5.9")
			}
		}, func(p *Restore) { p.Snapshot.Version = "3.5.9" }},
		"a member elsewhere":   {"unfenced", func(g *ground) { g.write(inventoryText(2, "", "")) }, nil},
		"two hosts are absent": {"votes", func(g *ground) { g.w.machines[hosts[0]].powerOff(); g.w.machines[hosts[1]].powerOff() }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.loseQuorum()
				if c.prepare != nil {
					c.prepare(g)
				}
				p := g.restore(time.Now())
				if c.change != nil {
					c.change(&p)
				}
				op := g.operator()
				switch c.safeguard {
				case "votes":
					op.Runner.Waive = []string{"unreachable"}
				case "consent":
					op.Runner.Agree = nil
				}
				g.refusal(op, p, c.safeguard)
			})
		})
	}
}

// reaching returns a run behind a firewall, which can connect to etcd only on the given hosts.
func (g *ground) reaching(names ...string) *operator {
	op := g.operator()
	dial := op.Site.Dial
	op.Site.Dial = func(ctx context.Context, endpoint string) (Etcd, error) {
		if !slices.Contains(names, hostPart(endpoint)) {
			return nil, errors.New("connection timed out")
		}
		return dial(ctx, endpoint)
	}
	return op
}

// If the admin host reaches no member or only one, the cluster is not assumed to have lost
// quorum. It is not restored over, rebuilt or destroyed.
func TestRestoreOverAClusterThatIsOutOfReach(t *testing.T) {
	for name, reached := range map[string][]string{"no member answers": nil, "one answers": hosts[:1]} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.must(g.snapshot())
				r := g.refusal(g.reaching(reached...), g.restore(time.Now()), "living-quorum")
				require.NotEmpty(t, r.Risk)
				for _, p := range []Procedure{g.create(), DestroyCluster{Stamp: stampNow()}, PurgeCluster{}} {
					op := g.reaching(reached...)
					g.refusal(op, p, "silent-members")
					require.Empty(t, op.consent, "nobody agrees to what is not known")
				}
			})
		})
	}
}

// restoreElsewhere sets up a cluster with PostgreSQL clients that has lost quorum. One host is
// permanently lost, and another host replaces it in the inventory.
func (g *ground) restoreElsewhere() {
	g.t.Helper()
	g.withClients(3)
	g.loseQuorum()
	text := withPostgres(4, []string{infraHost}, map[string][]string{"pg-test": pgHosts})
	g.write(strings.Replace(text, "        "+hosts[0]+": { etcd_seq: 1 } # host 1\n", "", 1))
	g.w.machines[hosts[0]].powerOff()
}

// After a restore, the clients' endpoint lists name the restored members. PostgreSQL keeps its
// leader and timeline.
func TestRestoreWithClients(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		pg := g.withClients(3)
		before := g.clientFiles()
		g.loseQuorum()
		time.Sleep(time.Minute)
		op := g.operator()
		_, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		time.Sleep(time.Minute)
		g.clientsName(before, 1, 2, 3)
		require.Equal(t, before, g.clientFiles(), "they know these members already")
		require.Equal(t, pgHosts[0], pg.leader)
		require.Equal(t, 1, pg.timeline)
	})
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		before := g.clientFiles()
		g.restoreElsewhere()
		r := g.refusal(g.operator(), g.restore(time.Now()), "unfenced")
		require.Equal(t, hosts[0], r.Host)
		op := g.operator()
		op.Runner.Waive = []string{"unfenced"}
		_, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		time.Sleep(time.Minute)
		g.clientsName(before, 2, 3, 4)
		pg := g.w.machines[pgHosts[0]].patroni.pg
		require.Equal(t, pgHosts[0], pg.leader)
		require.Equal(t, 1, pg.timeline)
		for _, h := range pgHosts {
			require.Subset(t, g.w.machines[h].vip.list, clientURLs(2, 3), "vip-manager on %s runs on with two that live", h)
		}
	})
}

// destroyCluster abandons a restore, even one that was interrupted before it recorded the
// cluster ID.
func TestGiveUpARestore(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.killAt(g.restore(time.Now()), "record the cluster ID")
		g.must(DestroyCluster{Stamp: stampNow()})
	})
}

// A CA that expires soon does not block a restore. An expired CA is detected before the old
// members are taken down.
func TestRestoreWithACAThatEnds(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		endingCA(g)
		op := g.operator()
		res, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
		require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), "the CA expires at 2000-01-11T")
		g.w.machines[hosts[0]].kill()
		g.w.machines[hosts[1]].kill()
		time.Sleep(11 * 24 * time.Hour)
		p := g.restore(time.Now())
		p.Again = true
		g.refusal(g.operator(), p, "ca")
	})
}

// The etcd version that will be installed on a host must match the snapshot too, not only the
// current version.
func TestRestoreWithTheEtcdThatComes(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		for _, h := range hosts[:3] {
			g.w.machines[h].is("3.6.16")
			g.w.machines[h].programs[utilityPath] = "3.6.16"
		}
		g.write(inventoryText(3, "", "        etcd_version: 3.7.3\n"))
		p := g.restore(time.Now())
		p.Snapshot.Version = "3.6.16"
		r := g.refusal(g.operator(), p, "versions")
		require.Contains(t, r.Found, "etcd_version requires 3.7.3")
	})
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		for _, h := range hosts[:3] {
			g.w.machines[h].is("")
		}
		p := g.restore(time.Now())
		p.Snapshot.Version = "3.5.35"
		_, err := g.operator().do(p)
		var r *Refusal
		require.ErrorAs(t, err, &r)
		require.Equal(t, "versions", r.Safeguard, "what a package brings is known once it is there")
		require.Empty(t, g.w.machines[hosts[0]].dirFacts(config.DefaultDataDir).Entries, "no data is made for it")
	})
}

// A resumed restore does not need free space for the snapshot that it already copied to a
// host.
func TestRestoreGoesOnWithTheRoomThatIsLeft(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		p := g.restore(time.Now())
		g.killAt(p, "restore the data")
		for _, h := range hosts[:3] {
			g.w.machines[h].free = p.Snapshot.Bytes + walRoom
		}
		g.must(p)
	})
}

// Destroying the cluster of an incomplete restore ends that restore. The next restore has a
// new token and starts above the revision that clients saw.
func TestRestoreAfterItsClusterWasTakenDown(t *testing.T) {
	testenv.Slow(t)
	for _, met := range []bool{true, false} {
		bubble(t, 3, func(g *ground) {
			g.up()
			g.loseQuorum()
			g.killAt(g.restore(time.Now()), "record that the restore is complete")
			first := g.onlyID()
			g.etcd().revision += 100
			seen := g.etcd().revision
			if !met {
				require.NoError(t, os.Remove(filepath.Join(g.dir, ".etcdrill/cluster-id.etcd")))
			}
			g.must(DestroyCluster{Stamp: stampNow()})
			time.Sleep(2 * time.Hour)
			g.must(g.restore(time.Now()))
			require.NotEqual(t, first, g.onlyID())
			require.Greater(t, g.etcd().revision, seen)
		})
	}
}

// leaderKey sets Patroni's leader key of pg-test to the named instance.
func (g *ground) leaderKey(name string) {
	require.NoError(g.t, g.etcd().put(&pb.PutRequest{Key: []byte("/pg/pg-test/leader"), Value: []byte(name)}))
}

// Patroni promotes the instance that the snapshot names as leader. If another instance has
// been the leader since, the run refuses before any change, until the named Patroni is
// stopped.
func TestRestoreAfterAFailover(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		since func(pg *fakePG, old, other *machine)
		found string // "" if no PostgreSQL data would be lost
	}{
		"another leads":                  {func(pg *fakePG, _, other *machine) { pg.leader, pg.timeline = other.name, 2 }, "pg-test-2 is the primary"},
		"nobody leads, another has more": {func(pg *fakePG, old, _ *machine) { pg.leader, old.patroni.lacks = "", 10 }, "pg-test-2 has newer data"},
		"nobody leads, another is on a newer timeline": {func(pg *fakePG, old, other *machine) {
			pg.leader, old.patroni.behind, other.patroni.lacks = "", 1, 10
		}, "pg-test-2 has newer data"},
		"nobody leads, another is silent": {func(pg *fakePG, _, other *machine) { pg.leader, other.patroni.silent = "", true }, "the latest primary is unknown"},
		"its host is away":                {func(_ *fakePG, old, _ *machine) { old.powerOff() }, "that instance may be on 10.10.10.15"},
		"nobody leads, all have the same": {func(pg *fakePG, _, _ *machine) { pg.leader = "" }, ""},
		"nobody leads, another is off":    {func(pg *fakePG, _, other *machine) { pg.leader, other.patroni.on = "", false }, ""},
		"the same leads":                  {func(*fakePG, *machine, *machine) {}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				pg := g.withClients(3)
				g.leaderKey("pg-test-1")
				g.loseQuorum()
				require.NoError(t, os.Remove(g.file()+".json"), "as etcdctl leaves it")
				old := g.w.machines[pgHosts[0]]
				c.since(pg, old, g.w.machines[pgHosts[1]])
				if c.found != "" {
					r := g.refusal(g.operator(), g.restore(time.Now()), "postgres-leader")
					require.Equal(t, pgHosts[0], r.Host)
					require.Contains(t, r.Found, "the snapshot names pg-test-1 as leader of pg-test")
					require.Contains(t, r.Found, c.found)
					old.powerOn()
					old.patroni.on = false
				}
				g.must(g.restore(time.Now()))
			})
		})
	}
}

// A failover during the data restore is detected before the members start. After the old
// leader's Patroni is stopped, the same command continues.
func TestRestoreDuringAFailover(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		pg := g.withClients(3)
		g.leaderKey("pg-test-1")
		g.loseQuorum()
		began, op := time.Now(), g.operator()
		op.Runner.Point = func(pt Point) {
			if pt.Title == "restore the data" {
				pg.leader = pgHosts[1]
			}
		}
		_, err := op.do(g.restore(began))
		var r *Refusal
		require.ErrorAs(t, err, &r, op.story())
		require.Equal(t, "postgres-leader", r.Safeguard)
		require.True(t, r.Changed)
		for _, h := range hosts[:3] {
			require.Nil(t, g.w.machines[h].proc, "no member was started")
		}
		g.w.machines[pgHosts[0]].patroni.on = false
		res := g.must(g.restore(began))
		require.Len(t, res.View.LivingVoters(), 3)
	})
}

// The postgres-leader safeguard can be waived for the old leader's host.
func TestRestoreWithTheOldLeader(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		pg := g.withClients(3)
		g.leaderKey("pg-test-1")
		g.loseQuorum()
		pg.leader = pgHosts[1]
		op := g.operator()
		op.Runner.Waive = []string{"postgres-leader:" + pgHosts[0]}
		_, err := op.do(g.restore(time.Now()))
		require.NoError(t, err, op.story())
	})
}

// The plan warns about leader keys of PostgreSQL clusters that are not in the inventory.
func TestRestoreWithLeadersThatNobodyCanAsk(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.leaderKey("pg-test-1")
		g.loseQuorum()
		require.Contains(t, strings.Join(g.must(g.restore(time.Now())).Plan.Warnings, "\n"), "the snapshot names pg-test-1 in /pg/pg-test/leader")
	})
}

// The last revision of each leader key counts, in any Patroni namespace.
func TestLeadersOfASnapshot(t *testing.T) {
	kv := func(key, value string) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
	}
	file := filepath.Join(t.TempDir(), "s.db")
	b, err := backendBytes(file+".made", 9, nil, 0,
		kv("/service/a/leader", "a-1"), kv("/pg/b/leader", "b-1"), kv("/pg/c/0/leader", "c-1"), kv("/pg/b/members/b-1", "/leader"),
		kv("/service/a/leader", "a-2"), kv("/pg/b/leader", ""), kv("/pg/d/leader", strings.Repeat("x", 1000)))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, b, 0o600))
	saved, err := ReadSnapshot(file)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"/service/a/leader": "a-2", "/pg/c/0/leader": "c-1"}, saved.Leaders)
	require.Equal(t, []string{"c-1"}, leadersOf(saved.Leaders, "c"))
	require.Empty(t, leadersOf(saved.Leaders, "service"))
}

// vip-manager needs some time to reconnect to the members. The run waits and does not change
// its file, because the list that it has used all along is not why the VIP is missing.
func TestRestoreWaitsForTheVIP(t *testing.T) {
	testenv.Slow(t)
	for name, edited := range map[string]bool{"a file of others": false, "a file that was edited long ago": true} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.withClients(3)
				m := g.w.machines[pgHosts[0]]
				if edited {
					g.must(AddMember{Host: hosts[3]})
					g.w.mu.Lock()
					m.startVIP(time.Now())
					g.w.mu.Unlock()
				}
				before := g.clientFiles()
				g.loseQuorum()
				time.Sleep(time.Hour)
				m.addrs[vip], m.vip.rejects = false, m.vip.list[0]
				op := g.operator()
				op.Runner.Point = func(pt Point) {
					if pt.Title == "record the cluster ID" && pt.State == Answered {
						time.AfterFunc(20*time.Second, func() {
							g.w.mu.Lock()
							defer g.w.mu.Unlock()
							m.vip.rejects = ""
						})
					}
				}
				_, err := op.do(g.restore(time.Now()))
				require.NoError(t, err, op.story())
				require.Equal(t, before, g.clientFiles())
				require.Equal(t, []string{pgHosts[0]}, g.bearers())
			})
		})
	}
}

// Restored members may have served clients as soon as they started, whatever their
// configuration files say. A rerun does not recreate the data of a single member.
func TestRestoreGoesOnBeforeItsFilesSaySo(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		began := time.Now()
		g.killAt(g.restore(began), "set initial-cluster-state to existing")
		first := g.onlyID()
		g.lose(hosts[1])
		g.w.machines[hosts[0]].kill()
		g.w.machines[hosts[2]].kill()
		time.Sleep(6 * time.Second)
		res := g.must(g.restore(began))
		require.Len(t, res.View.LivingVoters(), 3)
		require.NotEqual(t, first, res.View.ClusterID(), "with a fresh token")
	})
}

// If a restore is serving but was never completed, the same command only completes it and says
// so. With -again, it starts a new restore.
func TestRestoreThatWasNeverEnded(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.killAt(g.restore(time.Now()), "record that the restore is complete")
		first := g.onlyID()
		time.Sleep(time.Hour)
		anew := g.clone(filepath.Join(scratch(g.t), "anew"))
		res := g.must(g.restore(time.Now()))
		require.Contains(t, strings.Join(res.Plan.Warnings, "\n"), "only finishes the restore")
		require.Equal(t, first, g.onlyID())

		p := anew.restore(time.Now())
		p.Again = true
		op := anew.operator()
		op.Runner.Waive = []string{"living-quorum"}
		_, err := op.do(p)
		require.NoError(t, err, op.story())
		require.NotEqual(t, first, anew.onlyID())
	})
}

// If all members are stopped but have their data, the plan warns that no restore is needed.
func TestRestoreWhereAllHaveTheirData(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.must(g.snapshot())
		for _, h := range hosts[:3] {
			g.w.machines[h].kill()
		}
		time.Sleep(2 * time.Second)
		plan, _, err := g.operator().Runner.Explain(context.Background(), g.restore(time.Now()))
		require.NoError(t, err)
		require.Contains(t, strings.Join(plan.Warnings, "\n"), "starting them brings the cluster back")
	})
}

// A run that is interrupted before it starts the members leaves no unit enabled. Otherwise a
// reboot would start members whose start a safeguard may have refused.
func TestNothingStartsByItselfBeforeItWasStarted(t *testing.T) {
	for name, restores := range map[string]bool{"restore": true, "create": false} {
		t.Run(name, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				p := Procedure(g.create())
				if restores {
					g.up()
					g.loseQuorum()
					p = g.restore(time.Now())
				}
				g.killAt(p, "start etcd")
				for _, h := range hosts[:3] {
					require.NotEqual(t, "enabled", g.w.machines[h].unit().Enabled)
				}
			})
		})
	}
}

// Data that an abandoned restore set aside is not lost, and is not reported as lost.
func TestSurvivorsThatWereSetAside(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.loseQuorum()
		g.killAt(g.restore(time.Now()), "restore the data")
		require.NoError(t, os.Remove(g.file()))
		r := g.refusal(g.operator(), g.survivors(time.Now()), "survivors")
		require.Contains(t, r.Hint, "run the same command again: ssh "+hosts[0]+" sudo mv ")
		v, err := g.operator().Site.Observe(context.Background(), Scope{AllHosts: true})
		require.NoError(t, err)
		require.Contains(t, strings.Join(ReportOf(v).Findings, "\n"), "set aside on")
	})
}

// If a restore with -again is interrupted near its end, the same command completes it, however
// much later it is run.
func TestRestoreAgainIsEnded(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.must(g.snapshot())
		again := func() (*operator, Restore) {
			p, op := g.restore(time.Now()), g.operator()
			p.Again, op.Runner.Waive = true, []string{"living-quorum"}
			return op, p
		}
		op, p := again()
		op.Runner.Point = func(pt Point) {
			if pt.Title == "record the cluster ID" {
				op.dead.Store(true)
			}
		}
		_, err := op.do(p)
		require.ErrorIs(t, err, errKilled)
		op.Site.abandon()
		g.settle()
		first := g.onlyID()
		time.Sleep(2 * time.Hour)
		op, p = again()
		_, err = op.do(p)
		require.NoError(t, err, op.story())
		require.Equal(t, first, g.onlyID())
	})
}
