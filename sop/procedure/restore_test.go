package procedure_test

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/internal/guard"
	"github.com/etcdrill/etcdrill/sop/internal/health"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/backup"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/state/snapshotfile"
	"github.com/etcdrill/etcdrill/sop/status/report"
	"github.com/etcdrill/etcdrill/sop/view"
)

// atRest lets started members come up. It calls tick repeatedly, because the fake world
// advances only when it is accessed.
func atRest(g *fake.Rig) {
	for range 20 {
		time.Sleep(time.Second)
		g.World.Mu.Lock()
		g.World.Tick()
		g.World.Mu.Unlock()
	}
}

// beginAnother deletes the member's data on a host and starts an unrelated single-member
// cluster there.
func beginAnother(g *fake.Rig, name string) {
	g.T.Helper()
	g.Lose(name)
	m := g.World.Machines[name]
	conf, err := config.ParseMember(m.File(config.ConfPath).Content)
	require.NoError(g.T, err)
	conf.Token, conf.State, conf.Initial = "another", config.StateNew, []config.Peer{{Name: conf.Name, URL: conf.PeerURL}}
	m.Files[config.ConfPath].Content = conf.RenderConf(config.YAML)
	g.World.Mu.Lock()
	m.Start(time.Now())
	g.World.Mu.Unlock()
	atRest(g)
}

func TestRestore(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		was := g.OnlyID()
		g.LoseQuorum()
		op := g.Operator()
		res, err := op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.NotEqual(t, was, res.View.ClusterID())
		require.Len(t, res.View.LivingVoters(), 3)
		require.Contains(t, res.Plan.WarningTexts()[0], "5 revisions, 5 to 9, are lost")
		require.Equal(t, view.ID(was), op.Consent[0].Code)
		for _, h := range fake.Hosts[:3] {
			require.Len(t, g.World.Machines[h].DirFacts(config.DefaultDataDir).Aside, 1)
		}
		empty, err := g.Operator().Do(g.Restore(time.Now()))
		require.NoError(t, err)
		require.True(t, empty.Plan.Empty())
	})
}

// A host that was unreachable when the others were restored is restored by the next run.
func TestRestoreOfAHostThatWasAway(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		began := time.Now()
		g.World.Machines[fake.Hosts[1]].PowerOff()
		op := g.Operator()
		op.Runner.Waive = []string{"unreachable"}
		op.Runner.Point = func(pt engine.Point) {
			if pt.Title == "record the cluster ID" {
				op.Dead.Store(true) // journal writes fail from here on
			}
		}
		_, err := op.Do(g.Restore(began))
		require.ErrorIs(t, err, fake.ErrKilled)
		fake.Abandon(op)
		g.World.Machines[fake.Hosts[1]].PowerOn()
		g.Settle()
		res := g.Must(g.Restore(began))
		require.Len(t, res.View.LivingVoters(), 3)
	})
}

// Retention does not delete the oldest snapshot while it is being restored, even if a backup
// of the current data is saved to the same directory first.
func TestRestoreOfTheOldestSnapshot(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		kept := filepath.Join(g.Dir, ".etcdrill/snapshots")
		for i := range 10 {
			name := filepath.Join(kept, fmt.Sprintf("1999010%dT000000.000Z.db", i))
			require.NoError(t, os.WriteFile(name, nil, 0o600))
		}
		p := g.Restore(time.Now())
		p.File = filepath.Join(kept, "19990100T000000.000Z.db")
		require.NoError(t, os.Rename(g.File(), p.File))
		require.NoError(t, os.Rename(g.File()+".json", p.File+".json"))
		time.Sleep(time.Hour)
		op := g.Operator()
		op.Runner.Waive = []string{"living-quorum"}
		_, err := op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.FileExists(t, p.File)
		saved, err := filepath.Glob(filepath.Join(kept, "2000*.db"))
		require.NoError(t, err)
		require.Len(t, saved, 1, "what was there is saved")
	})
}

// createCluster must not treat an interrupted restore as an interrupted creation. Blank
// members next to restored ones would have the same IDs.
func TestCreateAfterRestoreWasCutOff(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.KillAt(g.Restore(time.Now()), "start etcd")
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(t, err)
		require.False(t, health.CreateUnfinished(v))
	})
}

// An earlier, abandoned restore has no effect on the cluster that was created after it.
func TestRestoreGivenUp(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.KillAt(g.Restore(time.Now()), "restore the data")
		g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		g.Must(g.Create())
		id := g.OnlyID()
		g.World.Machines[fake.Hosts[0]].Kill()
		g.World.Machines[fake.Hosts[2]].Kill()
		time.Sleep(2 * time.Second)
		r := g.Refusal(g.Operator(), g.Restore(time.Now()), "snapshot-cluster")
		require.NotEmpty(t, r.Risk)
		op := g.Operator()
		op.Runner.Waive = []string{"snapshot-cluster"}
		_, err := op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.Equal(t, view.ID(id), op.Consent[0].Code)
	})
}

// If a restore was never completed but its cluster has served clients, a rerun does not
// recreate the data of a single member that lost it.
func TestRestoreGoesOnAfterItsClusterHasServed(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		began := time.Now()
		g.KillAt(g.Restore(began), "record that the restore is complete")
		first := g.OnlyID()
		g.Lose(fake.Hosts[1])
		time.Sleep(6 * time.Second)
		r := g.Refusal(g.Operator(), g.Restore(began), "living-quorum")
		require.Contains(t, r.Hint.String(), "removeMember")

		g.Lose(fake.Hosts[2])
		time.Sleep(6 * time.Second)
		op := g.Operator()
		res, err := op.Do(g.Restore(began))
		require.NoError(t, err, op.Transcript())
		require.Len(t, res.View.LivingVoters(), 3)
		require.NotEqual(t, first, res.View.ClusterID(), "with a fresh token")
		require.Equal(t, view.ID(first), op.Consent[0].Code)
	})
}

// A restore resumes on a host that lost power after the new WAL was in place but before the
// data was. The new WAL has the same name as the old one, which was set aside.
func TestRestoreAfterALogWithoutItsData(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", "        etcd_wal_dir: /wal/etcd\n"))
		g.UpWith()
		g.LoseQuorum()
		began := time.Now()
		g.KillAt(g.Restore(began), "write etcd.conf")
		m := g.World.Machines[fake.Hosts[1]]
		for _, p := range append(m.Under(config.DefaultDataDir+"/member"), config.DefaultDataDir+"/member") {
			delete(m.Files, p)
		}
		g.World.Hazards = func(where, what string) fake.Fault {
			if what == "set aside /wal/etcd" {
				return fake.Fault{Err: errors.New("mv: cannot overwrite: File exists")}
			}
			return fake.Fault{}
		}
		g.Must(g.Restore(began))
	})
}

// A second restore starts above the revision that clients saw after the first, which had
// already bumped the revision.
func TestRestoreRisesEachTime(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.Must(g.Restore(time.Now()))
		for _, serves := range []bool{true, false} {
			time.Sleep(time.Minute)
			g.Etcd().Revision += 100
			seen := g.Etcd().Revision
			if !serves {
				for _, h := range fake.Hosts[:3] {
					g.World.Machines[h].Kill()
				}
				time.Sleep(2 * time.Second)
			}
			p := g.Restore(time.Now())
			p.Again = true
			op := g.Operator()
			op.Runner.Waive = []string{"living-quorum"}
			res, err := op.Do(p)
			require.NoError(t, err, op.Transcript())
			require.Greater(t, g.Etcd().Revision, seen)
			if serves {
				require.Contains(t, res.Plan.WarningTexts()[0], fmt.Sprintf("the writes of %d revisions,", seen-p.Snapshot.Revision-view.Bump), "and not those that were skipped")
			}
		}
	})
}

// A snapshot that is newer than the previously restored one is still older than what clients
// have seen since. The revision must start above that.
func TestRestoreRisesAboveAnEarlierOne(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		die := func() {
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Kill()
			}
			time.Sleep(2 * time.Second)
		}
		g.UpWith()
		g.Must(g.Snapshot())
		older := g.Restore(time.Now())
		older.File += ".older"
		require.NoError(t, os.Rename(g.File(), older.File))
		require.NoError(t, os.Rename(g.File()+".json", older.File+".json"))
		g.Etcd().Revision = 100
		newer, err := fake.BackendOf(g.Etcd(), g.IDOn(fake.Hosts[0]))
		require.NoError(t, err)
		require.NoError(t, os.WriteFile(g.File(), newer, 0o600))
		die()
		g.Must(older)
		g.Etcd().Revision += 1000
		seen := g.Etcd().Revision
		die()
		p := g.Restore(time.Now())
		require.Greater(t, p.Snapshot.Revision, older.Snapshot.Revision)
		g.Must(p)
		require.Greater(t, g.Etcd().Revision, seen)
	})
}

// A waiver for another cluster on one host does not apply to the cluster that is serving.
func TestRestoreWaivesForOneCluster(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		beginAnother(g, fake.Hosts[0])
		op := g.Operator()
		op.Runner.Waive = []string{"living-quorum:" + fake.Hosts[0]}
		r := g.Refusal(op, g.Restore(time.Now()), "living-quorum")
		require.Contains(t, r.Found, "2 of 3 voters")
	})
}

func TestRestoreRefusals(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for name, c := range map[string]struct {
		safeguard string
		prepare   func(g *fake.Rig)
		change    func(p *backup.Restore)
	}{
		"no snapshot":                       {"snapshot-sound", func(g *fake.Rig) { require.NoError(g.T, os.Remove(g.File())) }, nil},
		"a living quorum":                   {"living-quorum", func(g *fake.Rig) { g.World.Machines[fake.Hosts[0]].PowerOn(); atRest(g) }, nil},
		"another that serves":               {"living-quorum", func(g *fake.Rig) { beginAnother(g, fake.Hosts[0]) }, nil},
		"an unreachable host":               {"unreachable", func(g *fake.Rig) { g.World.Machines[fake.Hosts[2]].PowerOff() }, nil},
		"no etcdutl":                        {"etcdutl", func(g *fake.Rig) { delete(g.World.Machines[fake.Hosts[1]].Programs, fake.UtilityPath) }, nil},
		"etcdutl of another":                {"etcdutl", func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Programs[fake.UtilityPath] = "3.5.35" }, nil},
		"another minor":                     {"versions", nil, func(p *backup.Restore) { p.Snapshot.Version = "3.6.16" }},
		"more than the quota":               {"quota", nil, func(p *backup.Restore) { p.Snapshot.Bytes = 20 << 30 }},
		"no room":                           {"disk", func(g *fake.Rig) { g.World.Machines[fake.Hosts[1]].Free = 100 << 20 }, nil},
		"of another cluster":                {"snapshot-cluster", nil, func(p *backup.Restore) { p.Snapshot.ClusterID = 0xbad }},
		"nothing known of it":               {"snapshot-cluster", nil, func(p *backup.Restore) { p.Snapshot.ClusterID, p.Snapshot.PeerURLs = 0, nil }},
		"consent is missing":                {"consent", nil, nil},
		"authentication without a password": {"root-password", nil, func(p *backup.Restore) { p.Auth = new(true) }},
		"an old etcdutl": {"etcdutl", func(g *fake.Rig) {
			for _, h := range fake.Hosts[:3] {
				g.World.Machines[h].Programs[fake.UtilityPath] = "3.5.9"
				g.World.Machines[h].Is("3.5.9")
			}
		}, func(p *backup.Restore) { p.Snapshot.Version = "3.5.9" }},
		"a member elsewhere": {"unfenced", func(g *fake.Rig) { g.Write(fake.InventoryText(2, "", "")) }, nil},
		"two hosts are absent": {"votes", func(g *fake.Rig) {
			g.World.Machines[fake.Hosts[0]].PowerOff()
			g.World.Machines[fake.Hosts[1]].PowerOff()
		}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.LoseQuorum()
				if c.prepare != nil {
					c.prepare(g)
				}
				p := g.Restore(time.Now())
				if c.change != nil {
					c.change(&p)
				}
				op := g.Operator()
				switch c.safeguard {
				case "votes":
					op.Runner.Waive = []string{"unreachable"}
				case "consent":
					op.Runner.Agree = nil
				}
				g.Refusal(op, p, c.safeguard)
			})
		})
	}
}

// If the admin host reaches no member or only one, the cluster is not assumed to have lost
// quorum. It is not restored over, rebuilt or destroyed.
func TestRestoreOverAClusterThatIsOutOfReach(t *testing.T) {
	testenv.Slow(t)
	for name, reached := range map[string][]string{"no member answers": nil, "one answers": fake.Hosts[:1]} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.Must(g.Snapshot())
				r := g.Refusal(g.Reaching(reached...), g.Restore(time.Now()), "living-quorum")
				require.NotEmpty(t, r.Risk)
				for _, p := range []plan.Procedure{g.Create(), lifecycle.DestroyCluster{Stamp: fake.StampNow()}, lifecycle.PurgeCluster{}} {
					op := g.Reaching(reached...)
					g.Refusal(op, p, "silent-members")
					require.Empty(t, op.Consent, "nobody agrees to what is not known")
				}
			})
		})
	}
}

// After a restore, the clients' endpoint lists name the restored members. PostgreSQL keeps its
// leader and timeline.
func TestRestoreWithClients(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		before := g.ClientFiles()
		g.LoseQuorum()
		time.Sleep(time.Minute)
		op := g.Operator()
		_, err := op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		time.Sleep(time.Minute)
		g.ClientsName(before, 1, 2, 3)
		require.Equal(t, before, g.ClientFiles(), "they know these members already")
		require.Equal(t, fake.PgHosts[0], pg.Leader)
		require.Equal(t, 1, pg.Timeline)
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		before := g.ClientFiles()
		g.RestoreElsewhere()
		r := g.Refusal(g.Operator(), g.Restore(time.Now()), "unfenced")
		require.Equal(t, fake.Hosts[0], r.Host)
		op := g.Operator()
		op.Runner.Waive = []string{"unfenced"}
		_, err := op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		time.Sleep(time.Minute)
		g.ClientsName(before, 2, 3, 4)
		pg := g.World.Machines[fake.PgHosts[0]].Patroni.Pg
		require.Equal(t, fake.PgHosts[0], pg.Leader)
		require.Equal(t, 1, pg.Timeline)
		for _, h := range fake.PgHosts {
			require.Subset(t, g.World.Machines[h].VIP.List, fake.ClientURLs(2, 3), "vip-manager on %s runs on with two that live", h)
		}
	})
}

// destroyCluster abandons a restore, even one that was interrupted before it recorded the
// cluster ID.
func TestGiveUpARestore(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.KillAt(g.Restore(time.Now()), "record the cluster ID")
		restored := g.LookAtHosts()
		require.Len(t, restored.LivingVoters(), 3, "the restored cluster serves")
		require.False(t, restored.Admin.Restoring.Done)

		g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
		require.True(t, g.Look().Admin.Restoring.Done, "no later run may continue the restore")
		for _, h := range fake.Hosts[:3] {
			m := g.World.Machines[h]
			require.False(t, m.Unit().Runs(), h)
			require.Empty(t, m.DirFacts("/data/etcd").Entries, h)
			require.NotEmpty(t, m.DirFacts("/data/etcd").Aside, "%s keeps its data", h)
		}

		g.UpWith()
		require.NotEqual(t, restored.ClusterID(), g.Look().ClusterID(), "a new cluster has taken its place")
	})
}

// A CA that expires soon does not block a restore. An expired CA is detected before the old
// members are taken down.
func TestRestoreWithACAThatEnds(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		endingCA(g)
		op := g.Operator()
		res, err := op.Do(g.Restore(time.Now()))
		require.NoError(t, err, op.Transcript())
		require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), "the CA expires at 2000-01-11T")
		g.World.Machines[fake.Hosts[0]].Kill()
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(11 * 24 * time.Hour)
		p := g.Restore(time.Now())
		p.Again = true
		g.Refusal(g.Operator(), p, "ca")
	})
}

// The etcd version that will be installed on a host must match the snapshot too, not only the
// current version.
func TestRestoreWithTheEtcdThatComes(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Is("3.6.16")
			g.World.Machines[h].Programs[fake.UtilityPath] = "3.6.16"
		}
		g.Write(fake.InventoryText(3, "", "        etcd_version: 3.7.3\n"))
		p := g.Restore(time.Now())
		p.Snapshot.Version = "3.6.16"
		r := g.Refusal(g.Operator(), p, "versions")
		require.Contains(t, r.Found, "etcd_version requires 3.7.3")
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Is("")
		}
		p := g.Restore(time.Now())
		p.Snapshot.Version = "3.5.35"
		_, err := g.Operator().Do(p)
		var r *plan.Refusal
		require.ErrorAs(t, err, &r)
		require.Equal(t, "versions", r.Safeguard, "what a package brings is known once it is there")
		require.Empty(t, g.World.Machines[fake.Hosts[0]].DirFacts(config.DefaultDataDir).Entries, "no data is made for it")
	})
}

// A resumed restore does not need free space for the snapshot that it already copied to a
// host.
func TestRestoreGoesOnWithTheRoomThatIsLeft(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		p := g.Restore(time.Now())
		g.KillAt(p, "restore the data")
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Free = p.Snapshot.Bytes + guard.WALPreallocation
		}
		g.Must(p)
	})
}

// Destroying the cluster of an incomplete restore ends that restore. The next restore has a
// new token and starts above the revision that clients saw.
func TestRestoreAfterItsClusterWasTakenDown(t *testing.T) {
	testenv.Slow(t)
	for _, met := range []bool{true, false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.LoseQuorum()
			g.KillAt(g.Restore(time.Now()), "record that the restore is complete")
			first := g.OnlyID()
			g.Etcd().Revision += 100
			seen := g.Etcd().Revision
			if !met {
				require.NoError(t, os.Remove(filepath.Join(g.Dir, ".etcdrill/cluster-id.etcd")))
			}
			g.Must(lifecycle.DestroyCluster{Stamp: fake.StampNow()})
			time.Sleep(2 * time.Hour)
			g.Must(g.Restore(time.Now()))
			require.NotEqual(t, first, g.OnlyID())
			require.Greater(t, g.Etcd().Revision, seen)
		})
	}
}

// The last revision of each leader key counts, in any Patroni namespace.
func TestLeadersOfASnapshot(t *testing.T) {
	kv := func(key, value string) *mvccpb.KeyValue {
		return &mvccpb.KeyValue{Key: []byte(key), Value: []byte(value)}
	}
	file := filepath.Join(t.TempDir(), "s.db")
	b, err := fake.BackendBytes(file+".made", 9, nil, 0,
		kv("/service/a/leader", "a-1"), kv("/pg/b/leader", "b-1"), kv("/pg/c/0/leader", "c-1"), kv("/pg/b/members/b-1", "/leader"),
		kv("/service/a/leader", "a-2"), kv("/pg/b/leader", ""), kv("/pg/d/leader", strings.Repeat("x", 1000)))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(file, b, 0o600))
	saved, err := snapshotfile.ReadSnapshot(file)
	require.NoError(t, err)
	require.Equal(t, map[string]string{"/service/a/leader": "a-2", "/pg/c/0/leader": "c-1"}, saved.Leaders)
	for key, scope := range map[string]string{"/service/a/leader": "a", "/pg/c/0/leader": "c", "/pg/b/members/b-1": "b", "/pg/b/optime/leader": "b", "/pg/b/other": ""} {
		require.Equal(t, scope, view.ScopeOfPatroniKey(key), key)
	}
}

// vip-manager needs some time to reconnect to the members. The run waits and does not change
// its file, because the list that it has used all along is not why the VIP is missing.
func TestRestoreWaitsForTheVIP(t *testing.T) {
	testenv.Slow(t)
	for name, edited := range map[string]bool{"a file of others": false, "a file that was edited long ago": true} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				m := g.World.Machines[fake.PgHosts[0]]
				if edited {
					g.Must(membership.AddMember{Host: fake.Hosts[3]})
					g.World.Mu.Lock()
					m.StartVIP(time.Now())
					g.World.Mu.Unlock()
				}
				before := g.ClientFiles()
				g.LoseQuorum()
				time.Sleep(time.Hour)
				m.Addrs[fake.VIP], m.VIP.Rejects = false, m.VIP.List[0]
				op := g.Operator()
				op.Runner.Point = func(pt engine.Point) {
					if pt.Title == "record the cluster ID" && pt.State == journal.Answered {
						time.AfterFunc(20*time.Second, func() {
							g.World.Mu.Lock()
							defer g.World.Mu.Unlock()
							m.VIP.Rejects = ""
						})
					}
				}
				_, err := op.Do(g.Restore(time.Now()))
				require.NoError(t, err, op.Transcript())
				require.Equal(t, before, g.ClientFiles())
				require.Equal(t, []string{fake.PgHosts[0]}, g.Bearers())
			})
		})
	}
}

// Restored members may have served clients as soon as they started, whatever their
// configuration files say. A rerun does not recreate the data of a single member.
func TestRestoreGoesOnBeforeItsFilesSaySo(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		began := time.Now()
		g.KillAt(g.Restore(began), "set initial-cluster-state to existing")
		first := g.OnlyID()
		g.Lose(fake.Hosts[1])
		g.World.Machines[fake.Hosts[0]].Kill()
		g.World.Machines[fake.Hosts[2]].Kill()
		time.Sleep(6 * time.Second)
		res := g.Must(g.Restore(began))
		require.Len(t, res.View.LivingVoters(), 3)
		require.NotEqual(t, first, res.View.ClusterID(), "with a fresh token")
	})
}

// If a restore is serving but was never completed, the same command only completes it and says
// so. With -again, it starts a new restore.
func TestRestoreThatWasNeverEnded(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.KillAt(g.Restore(time.Now()), "record that the restore is complete")
		first := g.OnlyID()
		time.Sleep(time.Hour)
		anew := g.Clone(filepath.Join(fake.TempDir(g.T), "anew"))
		res := g.Must(g.Restore(time.Now()))
		require.Contains(t, strings.Join(res.Plan.WarningTexts(), "\n"), "only finishes the restore")
		require.Equal(t, first, g.OnlyID())

		p := anew.Restore(time.Now())
		p.Again = true
		op := anew.Operator()
		op.Runner.Waive = []string{"living-quorum"}
		_, err := op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.NotEqual(t, first, anew.OnlyID())
	})
}

// If all members are stopped but have their data, the plan warns that no restore is needed.
func TestRestoreWhereAllHaveTheirData(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Kill()
		}
		time.Sleep(2 * time.Second)
		plan, _, err := g.Operator().Runner.Explain(context.Background(), g.Restore(time.Now()))
		require.NoError(t, err)
		require.Contains(t, strings.Join(plan.WarningTexts(), "\n"), "starting them brings the cluster back")

		g.Write(fake.InventoryText(1, "", "")) // as after forgetHost
		plan, _, _ = g.Operator().Runner.Explain(context.Background(), g.Restore(time.Now()))
		require.NotEmpty(t, plan.WarningTexts())
		require.NotContains(t, strings.Join(plan.WarningTexts(), "\n"), "form a quorum")
	})
}

// A run that is interrupted before it starts the members leaves no unit enabled. Otherwise a
// reboot would start members whose start a safeguard may have refused.
func TestNothingStartsByItselfBeforeItWasStarted(t *testing.T) {
	for name, restores := range map[string]bool{"restore": true, "create": false} {
		t.Run(name, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				p := plan.Procedure(g.Create())
				if restores {
					g.UpWith()
					g.LoseQuorum()
					p = g.Restore(time.Now())
				}
				g.KillAt(p, "start etcd")
				for _, h := range fake.Hosts[:3] {
					require.NotEqual(t, "enabled", g.World.Machines[h].Unit().Enabled)
				}
			})
		})
	}
}

// Data that an abandoned restore set aside is not lost, and is not reported as lost.
func TestSurvivorsThatWereSetAside(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.LoseQuorum()
		g.KillAt(g.Restore(time.Now()), "restore the data")
		require.NoError(t, os.Remove(g.File()))
		r := g.Refusal(g.Operator(), g.Survivors(time.Now()), "survivors")
		require.Contains(t, r.Hint.String(), "run the same command again: ssh "+fake.Hosts[0]+" sudo mv ")
		v, err := g.Operator().Site.Observe(context.Background(), view.Scope{AllHosts: true})
		require.NoError(t, err)
		require.Contains(t, strings.Join(report.ReportOf(v).Findings, "\n"), "set aside on")
	})
}

// If a restore with -again is interrupted near its end, the same command completes it, however
// much later it is run.
func TestRestoreAgainIsEnded(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Must(g.Snapshot())
		again := func() (*fake.Operator, backup.Restore) {
			p, op := g.Restore(time.Now()), g.Operator()
			p.Again, op.Runner.Waive = true, []string{"living-quorum"}
			return op, p
		}
		op, p := again()
		op.Runner.Point = func(pt engine.Point) {
			if pt.Title == "record the cluster ID" {
				op.Dead.Store(true)
			}
		}
		_, err := op.Do(p)
		require.ErrorIs(t, err, fake.ErrKilled)
		fake.Abandon(op)
		g.Settle()
		first := g.OnlyID()
		time.Sleep(2 * time.Hour)
		op, p = again()
		_, err = op.Do(p)
		require.NoError(t, err, op.Transcript())
		require.Equal(t, first, g.OnlyID())
	})
}
