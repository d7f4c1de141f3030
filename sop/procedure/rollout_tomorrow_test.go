package procedure_test

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/engine"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/etcd/certs"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/pki"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/procedure/rotation"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/status/predict"
)

const (
	recordFile = config.ConfPath + ".etcdrill-rollout"
	newDataDir = "/srv/etcd"
	newWALDir  = "/wal/etcd"
)

// withWish runs a test on three members, of which the first host's is changed first.
func withWish(t *testing.T, variables string, test func(g *fake.Rig)) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[2])
		g.Ask(variables)
		test(g)
	})
}

func walLink(g *fake.Rig, name, dataDir string) string {
	return g.World.Machines[name].DirFacts(dataDir).WALLink
}

func statusMessages(g *fake.Rig) (text string) {
	for _, d := range diagnose.ApplyRules(g.Examine()) {
		text += d.Message + "\n"
	}
	return text
}

func TestMoveTakesTheUnitAlong(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first, dropIn := fake.Hosts[0], config.UnitPath+".d/mounts.conf"
	prepare := func(g *fake.Rig) {
		g.PutFile(first, dropIn, "[Unit]\nRequiresMountsFor=/data/etcd /data/etcd2\n")
		g.OnHost(first, host.Systemctl{Verb: host.DaemonReload})
		g.Must(maintenance.Restart{Since: time.Now()})
	}
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		prepare(g)
		warnings := g.Must(fake.RollOut()).Plan.WarningTexts()
		require.Contains(g.T, strings.Join(warnings, "\n"), "/srv/etcd is on the file system / (ext4, /dev/sda1)")
		require.NotContains(g.T, g.Content(first, config.UnitPath), config.DefaultDataDir)
		require.Contains(g.T, g.Content(first, dropIn), "=/srv/etcd /data/etcd2")
	})
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		prepare(g)
		g.World.Starts = func(m *fake.Machine) bool { return m.Proc.Conf.DataDir != newDataDir }
		g.Refused(g.Operator(), fake.RollOut(), safeguard.MemberReturns)
		for _, name := range fake.Hosts[:3] {
			require.NotContains(g.T, g.Content(name, config.UnitPath), newDataDir, "after the rollback")
		}
		require.NotContains(g.T, g.Content(first, dropIn), newDataDir)
	})
}

func TestMoveToADiskThatDoesNotLast(t *testing.T) {
	t.Parallel()
	const inFstab = "/dev/sdb /srv ext4 defaults 0 2\n"
	disk := []host.Mount{{Path: "/srv", Type: "ext4", Source: "/dev/sdb"}}
	for found, c := range map[string]struct {
		disks []host.Mount
		fstab string
	}{
		"is not mounted": {nil, inFstab},
		"in memory":      {[]host.Mount{{Path: "/srv", Type: "tmpfs", Source: "tmpfs"}}, "tmpfs /srv tmpfs defaults 0 0\n"},
		"mounts at boot": {disk, ""},
		"":               {disk, inFstab},
	} {
		withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
			g.World.Machines[fake.Hosts[2]].Disks = c.disks
			g.PutFile(fake.Hosts[2], "/etc/fstab", c.fstab)
			if found == "" {
				g.Must(fake.RollOut())
				return
			}
			require.Contains(g.T, g.Refusal(g.Operator(), fake.RollOut(), safeguard.SurvivesReboot).Found, found)
		})
	}
}

func TestMoveLeavesACopyThatIsNamedAndPurged(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		require.Contains(g.T, g.Ending(fake.RollOut()), "/data/etcd/.removed-")
		require.Contains(g.T, statusMessages(g), "old copy on "+first)
		g.PutFile(first, "/data/etcd/.removed-other/member/snap/db", "of another etcd")
		g.KillAt(lifecycle.PurgeCluster{}, "remove "+recordFile)
		g.Must(lifecycle.PurgeCluster{})
		for _, name := range fake.Hosts[:3] {
			require.False(g.T, g.World.Machines[name].File(recordFile).Exists)
			for _, file := range g.World.Machines[name].Under(config.DefaultDataDir) {
				require.True(g.T, strings.Contains(file, ".removed-other") || !strings.Contains(file, "member"), file)
			}
		}
		require.True(g.T, g.World.Machines[first].File("/data/etcd/.removed-other/member/snap/db").Exists)
	})
}

func TestMovedWALIsLinkedAndMovesBack(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "etcd_wal_dir: "+newWALDir, func(g *fake.Rig) {
		g.World.Starts = func(m *fake.Machine) bool {
			return m.Proc.Conf.WALDir == "" || m.Proc.Conf.WALDir == walLink(g, m.Name, m.Proc.Conf.DataDir)
		}
		g.Must(fake.RollOut())
		g.EditConf(first, "wal-dir:", "#wal-dir:") // Pigsty's template
		g.Must(maintenance.Restart{Since: time.Now()})
		require.Empty(g.T, dueIDs(g))

		g.Ask("etcd_wal_dir: " + newWALDir + "\netcd_data: " + newDataDir)
		g.Must(fake.RollOut())
		require.Equal(g.T, newWALDir+"/wal", walLink(g, first, newDataDir))

		g.Ask("etcd_wal_dir: ''\netcd_data: " + newDataDir)
		g.Must(fake.RollOut())
		for _, name := range fake.Hosts[:3] {
			require.Empty(g.T, walLink(g, name, newDataDir)+g.Conf(name).WALDir)
			require.True(g.T, hasWAL(g, name, newDataDir))
			require.False(g.T, hasWAL(g, name, newWALDir))
		}
		require.Empty(g.T, dueIDs(g))
	})
	withWish(t, "etcd_wal_dir: "+newWALDir, func(g *fake.Rig) {
		g.World.Starts = func(m *fake.Machine) bool { return m.Proc.Conf.WALDir == "" }
		require.Contains(g.T, g.Refused(g.Operator(), fake.RollOut(), safeguard.MemberReturns).Found, "the member serves")
		require.Empty(g.T, walLink(g, first, config.DefaultDataDir), "after the rollback")
	})
}

func TestRolloutTriesTheClientPortFirst(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		pg := g.WithClients(3)
		blocked, client := fake.Hosts[1]+":2179", g.World.Machines[pg.Leader]
		client.Unresponsive[blocked] = true
		g.PutFile(fake.Hosts[0], "/etc/cron.d/backup", "etcdctl --endpoints=https://"+fake.Hosts[0]+":2379 snapshot save\n")
		g.Ask("etcd_port: 2179")
		refusal := g.Refused(g.Operator(), fake.RollOut(), safeguard.ClientReaches)
		require.Contains(g.T, refusal.Found, blocked)
		require.Contains(g.T, refusal.Show.String(), fake.Hosts[1]+" 2179")
		for _, m := range g.Etcd().Members {
			require.True(g.T, strings.HasSuffix(m.ClientURL, ":2379"), m.ClientURL)
		}

		delete(client.Unresponsive, blocked)
		began := time.Now()
		followUps := textfmt.Strings(g.Must(fake.RollOut()).Plan.FollowUps())
		require.Less(g.T, time.Since(began), 3*time.Minute, "the run waits for Patroni")
		require.Equal(g.T, []string{"on " + fake.Hosts[0] + ", change the old client port by hand in /etc/cron.d/backup"}, followUps)
	})
}

func TestRolloutAsksFirst(t *testing.T) {
	t.Parallel()
	withWish(t, "etcd_data: /srv/etcd\netcd_port: 2179\netcd_election_timeout: 1500", func(g *fake.Rig) {
		op, before, no := g.Operator(), g.Dump(), errors.New("no")
		op.Runner.Ask = func(changes []string) error {
			require.Len(g.T, changes, 2)
			return no
		}
		_, err := op.Do(fake.RollOut())
		require.ErrorIs(g.T, err, no)
		require.Equal(g.T, before, g.Dump())

		for _, d := range diagnose.ApplyRules(g.Examine()) {
			if strings.HasPrefix(d.Message, "members differ") {
				p, _ := predict.ProcedureOf(d.Commands()[0], g.Examine())
				g.Must(p)
			}
		}
		conf := g.World.Machines[fake.Hosts[0]].Proc.Conf
		require.Equal(g.T, 1500, conf.ElectionMs)
		require.Equal(g.T, config.DefaultDataDir, conf.DataDir, "the remedy for a setting moves nothing")
	})
}

// killedAtEachChange kills a rollout after every nth action, each time in a new world, and runs a test.
func killedAtEachChange(t *testing.T, variables string, every int, test func(g *fake.Rig, at engine.Point)) {
	for n, isComplete := 1, false; !isComplete && !t.Failed(); n += every {
		withWish(t, variables, func(g *fake.Rig) {
			g.Must(g.Snapshot())
			op, left := g.Operator(), n
			op.Runner.Point = func(at engine.Point) {
				if at.State == journal.Answered {
					left--
				}
				if left == 0 {
					op.Dead.Store(true)
					fake.Abandon(op)
					panic(fake.KilledAt{Point: at})
				}
			}
			var killed fake.KilledAt
			func() {
				defer func() { killed, _ = recover().(fake.KilledAt) }()
				_, err := op.Do(fake.RollOut())
				require.NoError(g.T, err)
				isComplete = true
			}()
			if !isComplete {
				time.Sleep(time.Minute)
				g.T.Logf("killed after action %d: %s", n, killed.Point.Title)
				test(g, killed.Point)
			}
		})
	}
}

func TestRolloutHasAWayOut(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const every = 7
	noWALLeft := func(g *fake.Rig, name string) {
		for _, dir := range []string{config.DefaultDataDir, newDataDir, newWALDir} {
			require.False(g.T, hasWAL(g, name, dir), "%s on %s", dir, name)
		}
	}
	for name, variables := range map[string]string{
		"WAL":        "etcd_wal_dir: " + newWALDir,
		"everything": "etcd_data: /srv/etcd\netcd_port: 2179\netcd_peer_port: 2180",
	} {
		t.Run(name+", reverted", func(t *testing.T) {
			t.Parallel()
			killedAtEachChange(t, variables, every, func(g *fake.Rig, at engine.Point) {
				g.Ask("")
				g.Must(fake.RollOut())
				first := g.Conf(fake.Hosts[0])
				if !strings.Contains(at.Title, "remove "+recordFile) && !strings.Contains(at.Title, "only the old copies") {
					require.Equal(g.T, []string{config.DefaultDataDir, ""}, []string{first.DataDir, first.WALDir})
					require.NotContains(g.T, g.Content(fake.Hosts[0], config.ConfPath), ":21")
				}
				for _, h := range fake.Hosts[1:3] {
					require.Equal(g.T, []string{first.DataDir, first.WALDir}, []string{g.Conf(h).DataDir, g.Conf(h).WALDir})
					require.Equal(g.T, listenedPorts(g, fake.Hosts[0]), listenedPorts(g, h))
				}
				require.Empty(g.T, dueIDs(g))
			})
		})
		t.Run(name+", restored", func(t *testing.T) {
			t.Parallel()
			killedAtEachChange(t, variables, every, func(g *fake.Rig, _ engine.Point) {
				g.StopEtcd(fake.Hosts[:3]...)
				g.Must(g.Restore(time.Now()))
				g.Must(fake.RollOut())
				require.Empty(g.T, dueIDs(g))
				g.Must(lifecycle.PurgeCluster{})
				for _, h := range fake.Hosts[:3] {
					for _, file := range append(g.World.Machines[h].Under("/data/etcd"), g.World.Machines[h].Under("/wal")...) {
						require.NotEqual(g.T, ".wal", filepath.Ext(file), "%s on %s", file, h)
					}
				}
			})
		})
		t.Run(name+", member removed", func(t *testing.T) {
			t.Parallel()
			killedAtEachChange(t, variables, every, func(g *fake.Rig, _ engine.Point) {
				gone := fake.Hosts[0]
				for _, h := range fake.Hosts[:3] {
					if g.World.Machines[h].Proc == nil {
						gone = h
					}
				}
				op := g.Operator()
				op.Runner.Waive = []string{safeguard.Spare}
				g.MustAs(op, membership.RemoveMember{Host: gone, Stamp: fake.StampNow()})
				noWALLeft(g, gone)
			})
		})
	}
}

func TestRolloutOfTheReleaseIsFinished(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		g.KillAt(fake.RollOut(), "set aside /data/etcd")
		released, _, _ := strings.Cut(g.Content(first, recordFile), `,"before"`)
		g.PutFile(first, recordFile, released+"}\n")
		g.Must(fake.RollOut())
		require.Contains(g.T, statusMessages(g), "old copy on "+first)
	})
}

func TestMemberOutsideItsUnit(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "", func(g *fake.Rig) {
		g.World.Machines[first].ByHand = true
		require.Equal(g.T, []string{"member-outside-unit"}, dueIDs(g))
		g.Refusal(g.Operator(), maintenance.StopMember{Hosts: []string{first}}, safeguard.InUnit)
		g.Refusal(g.Operator(), maintenance.Restart{Since: time.Now()}, safeguard.InUnit)
	})
}

func TestSuppliedCertificate(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	for validity, isInstalled := range map[time.Duration]bool{700 * 24 * time.Hour: true, time.Hour: false} {
		withWish(t, "", func(g *fake.Rig) {
			ca, err := g.PKI().Load()
			require.NoError(g.T, err)
			like := certs.Completed(certs.Leaf(g.CertOn(first)), []string{"dcs.example.test"}, nil)
			supplied, err := ca.Sign(rand.NewChaCha8([32]byte{7}), time.Now(), like, validity)
			require.NoError(g.T, err)
			require.NoError(g.T, os.WriteFile(g.PKI().CertPath("etcd-1"), supplied, 0o644))

			if isInstalled {
				g.Must(rotation.RotateCerts{Since: time.Now()})
			} else {
				g.Refusal(g.Operator(), rotation.RotateCerts{Since: time.Now()}, safeguard.CertificateGiven)
			}
			require.Equal(g.T, isInstalled, pki.IssuedTo(g.CertOn(first), "dcs.example.test"))
			require.Equal(g.T, isInstalled, string(supplied) == string(g.CertOn(first)))
		})
	}
}
