package procedure_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/internal/textfmt"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/plan/safeguard"
	"github.com/etcdrill/etcdrill/sop/procedure/lifecycle"
	"github.com/etcdrill/etcdrill/sop/procedure/maintenance"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
)

// lastLinesOf runs a procedure, and returns its last lines as one.
func lastLinesOf(g *fake.Rig, p plan.Procedure) string {
	return strings.Join(strings.Fields(g.Ending(p)), " ")
}

func asidesIn(g *fake.Rig, name, dir string) []host.Aside {
	return g.World.Machines[name].DirFacts(dir).Aside
}

func restoreFromNow(g *fake.Rig) {
	g.Must(g.Snapshot())
	g.StopEtcd(fake.Hosts[:3]...)
	g.Must(g.Restore(time.Now()))
}

func TestStatusNamesAnOutdatedWAL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := fake.Hosts[0]
	for name, c := range map[string]struct{ wish, afterwards string }{
		"moved on":   {"/wal2/etcd", "/wal2/etcd"},
		"moved back": {"''", "''"},
		"reverted":   {"/wal2/etcd", newWALDir},
	} {
		t.Run(name, func(t *testing.T) {
			withWish(t, "etcd_wal_dir: "+newWALDir, func(g *fake.Rig) {
				g.Must(fake.RollOut())
				g.Lead(fake.Hosts[2])
				g.Ask("etcd_wal_dir: " + c.wish)
				require.NotContains(g.T, statusMessages(g), "remove wal-dir")
				g.KillAt(fake.RollOut(), "edit etcd.conf: use the new directory")
				g.OnHost(first, host.Systemctl{Verb: host.Start, Unit: config.UnitName}) // as at a reboot
				g.Settle()
				g.Ask("etcd_wal_dir: " + c.afterwards)
				require.Contains(g.T, statusMessages(g),
					"remove wal-dir on "+first+": the member would start with an outdated WAL")

				ending := lastLinesOf(g, fake.RollOut())
				require.Contains(g.T, ending, "the goal is reached")
				require.NotContains(g.T, ending+statusMessages(g), "remove wal-dir")
			})
		})
	}
}

func TestEarlierDataIsNoOldCopy(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "", func(g *fake.Rig) {
		restoreFromNow(g)
		earlier := asidesIn(g, first, config.DefaultDataDir)[0].Path
		g.Lead(fake.Hosts[2])
		g.Ask("etcd_data: " + newDataDir)
		g.KillAtNth(fake.RollOut(), "set aside /data/etcd", 2)
		ending := lastLinesOf(g, fake.RollOut())
		require.Regexp(g.T, `Data set aside on [\d., ]+: `+earlier, ending)
		require.NotRegexp(g.T, `does not need, on [\d., ]+: `+earlier, ending)

		status, moved := statusMessages(g), asidesIn(g, first, config.DefaultDataDir)[1].Path
		require.Contains(g.T, status, "set aside on "+first+": "+earlier)
		require.NotContains(g.T, status, "does not need: "+earlier)
		require.Contains(g.T, status, "does not need: "+moved)

		shown := g.Must(lifecycle.PurgeCluster{}).Plan.Consent.Lines()
		require.Contains(g.T, strings.Join(shown, "\n"), earlier+"; it may be the last copy")
	})
}

func TestPurgeSparesOtherFilesInAnOldCopy(t *testing.T) {
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		g.PutFile(first, "/data/etcd/notes.txt", "of the user")
		g.World.Machines[first].Mkdir("/data/etcd/.removed-copy", "root", "root", 0o700)
		g.PutFile(first, "/data/etcd/.removed-copy/copy-abc", "of an interrupted copy")
		waiving := func(p plan.Procedure) {
			op := g.Operator()
			op.Runner.Waive = []string{safeguard.SharedDirectory}
			g.MustAs(op, p)
		}
		waiving(fake.RollOut())
		require.Contains(g.T, g.Refusal(g.Operator(), lifecycle.PurgeCluster{}, safeguard.SharedDirectory).Found, "notes.txt")

		notes := asidesIn(g, first, config.DefaultDataDir)[0].Path + "/notes.txt"
		g.OnHost(first, host.RemoveFile{Path: notes})
		g.Must(lifecycle.PurgeCluster{})
		require.False(g.T, g.World.Machines[first].File("/data/etcd/.removed-copy/copy-abc").Exists)
	})
}

func TestDataThatIsSetAsideHasNoLinkToTheWAL(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "etcd_wal_dir: "+newWALDir, func(g *fake.Rig) {
		g.Must(fake.RollOut())
		restoreFromNow(g)
		g.Ask("etcd_wal_dir: " + newWALDir + "\netcd_data: " + newDataDir)
		g.Must(fake.RollOut())
		asides := asidesIn(g, first, config.DefaultDataDir)
		require.Len(g.T, asides, 3, "of two moves and a restore")
		for _, a := range asides {
			require.Empty(g.T, walLink(g, first, a.Path), a.Path)
		}
		require.Equal(g.T, newWALDir+"/wal", walLink(g, first, newDataDir))
	})
}

func TestUnitThatWasLeftBehindIsRepaired(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := fake.Hosts[0]
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		unit := g.Content(first, config.UnitPath)
		g.Must(fake.RollOut())
		g.PutFile(first, config.UnitPath, unit) // as the last release left it
		g.OnHost(first, host.Systemctl{Verb: host.DaemonReload})
		g.OnHost(first, host.RemoveFile{Path: recordFile})
		g.Must(maintenance.Restart{Since: time.Now()})

		g.PutFile(first, "/data/etcd/in-use", "")
		require.Empty(g.T, dueIDs(g), "a working directory with other files is meant")
		g.OnHost(first, host.RemoveFile{Path: "/data/etcd/in-use"})
		require.Equal(g.T, []string{"rollout-unfinished"}, dueIDs(g))
		require.Contains(g.T, statusMessages(g), "WorkingDirectory=/data/etcd")

		g.Must(fake.RollOut())
		require.Contains(g.T, g.Content(first, config.UnitPath), "WorkingDirectory="+newDataDir)
		require.Empty(g.T, dueIDs(g))
	})
}

func TestNewMembersGetTheWALLink(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 4, func(g *fake.Rig) {
		g.Write(fake.InventoryText(3, "", ""))
		g.Ask("etcd_wal_dir: " + newWALDir)
		g.Must(g.Create())
		g.KillAt(membership.AddMember{Host: fake.Hosts[3]}, "link /data/etcd/member/wal to /wal/etcd/wal")
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
		for _, name := range fake.Hosts[:4] {
			require.Equal(g.T, newWALDir+"/wal", walLink(g, name, config.DefaultDataDir), name)
		}
		require.NotContains(g.T, statusMessages(g), "remove wal-dir")
	})
}

func TestMoveToADiskThatIsMountedLate(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	first := fake.Hosts[0]
	for _, c := range []struct {
		wish, options, dropIn string
		isNamed               bool
	}{
		{"etcd_wal_dir", "defaults,nofail", "", true},
		{"etcd_wal_dir", "_netdev", "", true},
		{"etcd_wal_dir", "defaults", "", false},
		{"etcd_wal_dir", "nofail", "RequiresMountsFor=/srv", false},
		{"etcd_data", "nofail", "", false}, // WorkingDirectory= waits for its disk
	} {
		withWish(t, c.wish+": /srv/etcd", func(g *fake.Rig) {
			g.World.Machines[first].Disks = []host.Mount{{Path: "/srv", Type: "ext4", Source: "/dev/sdb"}}
			g.PutFile(first, "/etc/fstab", "/dev/sdb /srv ext4 "+c.options+" 0 2\n")
			if c.dropIn != "" {
				g.PutFile(first, config.UnitPath+".d/mounts.conf", "[Unit]\n"+c.dropIn+"\n")
				g.OnHost(first, host.Systemctl{Verb: host.DaemonReload})
				g.Must(maintenance.Restart{Since: time.Now()})
			}
			followUps := strings.Join(textfmt.Strings(g.Must(fake.RollOut()).Plan.FollowUps()), "\n")
			require.Equal(g.T, c.isNamed, strings.Contains(followUps, "add RequiresMountsFor=/srv/etcd"), "%+v", c)
		})
	}
}

func TestMoveLooksBehindSymbolicLinks(t *testing.T) {
	t.Parallel()
	for target, found := range map[string]string{"/tmp": "for temporary files", "/data/etcd": "inside the other"} {
		withWish(t, "etcd_data: /mnt/disk/new\netcd_wal_dir: "+newWALDir, func(g *fake.Rig) {
			g.World.Machines[fake.Hosts[0]].Link("/mnt/disk", target)
			require.Contains(g.T, g.Refusal(g.Operator(), fake.RollOut(), safeguard.EtcdDirectory).Found, found)
		})
	}
}

func TestRunNamesAUnitThatIsDisabled(t *testing.T) {
	t.Parallel()
	withWish(t, "etcd_data: "+newDataDir, func(g *fake.Rig) {
		g.OnHost(fake.Hosts[1], host.Systemctl{Verb: host.Disable, Unit: config.UnitName})
		require.Contains(g.T, lastLinesOf(g, fake.RollOut()), "unit is disabled on "+fake.Hosts[1])
	})
}
