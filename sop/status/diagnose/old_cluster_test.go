package diagnose_test

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/advice"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/host"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/status/diagnose"
	"github.com/etcdrill/etcdrill/sop/view"
)

// loseLocation restores the cluster on the third host, without the other two.
func (c *remedyCase) loseLocation() {
	c.Must(c.Snapshot())
	for _, name := range fake.Hosts[:2] {
		c.World.Machines[name].PowerOff()
	}
	c.Settle()
	c.Must(membership.ForgetHost{Hosts: fake.Hosts[:2]})
	op := c.Operator()
	op.Runner.Waive = []string{"unfenced"}
	c.MustAs(op, c.Restore(time.Now()))
}

func (c *remedyCase) returnLocation() {
	for _, name := range fake.Hosts[:2] {
		c.World.Machines[name].PowerOn()
	}
	c.Settle()
}

func (c *remedyCase) oldCluster() (diagnose.Diagnosed, bool) {
	all := diagnose.ApplyRules(c.status())
	if i := slices.IndexFunc(all, func(d diagnose.Diagnosed) bool { return d.Rule.ID == "old-cluster" }); i >= 0 {
		return all[i], true
	}
	return diagnose.Diagnosed{}, false
}

func (c *remedyCase) lostHosts() []view.LostHost { return c.Operator().Site.StateDir().ReadLostHosts() }

func afterLostLocation(t *testing.T, test func(c *remedyCase)) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g, newRun: g.Operator}
		c.loseLocation()
		test(c)
	})
}

func TestLostHostsAreWatchedUntilTheirMembersAreGone(t *testing.T) {
	afterLostLocation(t, func(c *remedyCase) {
		v := c.status()
		require.Empty(c.T, fake.Due(v))
		require.Len(c.T, v.OldMembers.Unreachable, 2)
		unchecked := diagnose.UncheckedIn(v).Others
		require.Equal(c.T, fake.Hosts[1], unchecked[len(unchecked)-1].Host)

		c.returnLocation()
		d, _ := c.oldCluster()
		require.Equal(c.T, advice.SeverityCritical, d.Severity)
		require.Empty(c.T, d.Condition(), "the records prove which cluster is the old one")
		c.Refusal(c.Operator(), membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()}, "own-data")

		for _, name := range fake.Hosts[:2] {
			require.NoError(c.T, c.World.Machines[name].Systemctl(host.Systemctl{Verb: host.Stop, Unit: config.UnitName}))
		}
		c.Settle()
		d, _ = c.oldCluster()
		require.Equal(c.T, advice.SeverityWarning, d.Severity)

		for _, command := range d.Commands() {
			c.execute(command)
		}
		require.Empty(c.T, c.lostHosts())
		require.NotEmpty(c.T, c.World.Machines[fake.Hosts[0]].DirFacts(config.DefaultDataDir).Aside, "the old data is kept")
		c.Must(membership.AddMember{Host: fake.Hosts[0] + "," + fake.Hosts[1]})
	})
}

// Without root, only the answer of an old member shows its cluster ID.
func TestServingOldMemberWhoseClusterIDCannotBeRead(t *testing.T) {
	afterLostLocation(t, func(c *remedyCase) {
		hidden := c.World.Machines[fake.Hosts[0]]
		c.returnLocation()
		c.status() // the fake members start when they are first asked
		hidden.Hidden = true
		c.newRun = c.Plain
		d, _ := c.oldCluster()
		require.Len(c.T, d.Commands(), 1, "only the other host's member is known to be an old one")
		require.Contains(c.T, fmt.Sprint(d.Evidence), hidden.Name+" too, but its cluster ID cannot be read")
		require.Contains(c.T, d.Evidence[0].Details, "answers as a member of cluster", "its data directory is unknown")

		remove := membership.RemoveMember{Host: hidden.Name, Stamp: fake.StampNow()}
		pl, _, err := c.Plain().Runner.Explain(c.T.Context(), remove)
		require.NoError(c.T, err)
		require.Contains(c.T, fmt.Sprint(pl.WarningTexts()), "belongs to a cluster whose ID cannot be read")
		c.Refusal(c.Operator(), remove, "own-data")
	})
}

func TestStoppedOldMemberWhoseClusterIDCannotBeRead(t *testing.T) {
	afterLostLocation(t, func(c *remedyCase) {
		damaged := c.World.Machines[fake.Hosts[0]]
		c.returnLocation()
		c.OnHost(damaged.Name, host.Systemctl{Verb: host.Stop, Unit: config.UnitName})
		c.Settle()
		for _, file := range damaged.Under(config.DefaultDataDir) {
			if path.Ext(file) == ".wal" {
				damaged.Files[file].Content = make([]byte, 512)
			}
		}
		isUnchecked := func() bool {
			return slices.ContainsFunc(diagnose.UncheckedIn(c.status()).Others, func(n advice.Note) bool {
				return n.Host == damaged.Name && strings.Contains(n.Details, "its cluster ID cannot be read")
			})
		}
		require.True(c.T, isUnchecked())

		c.OnHost(damaged.Name, host.Systemctl{Verb: host.Disable, Unit: config.UnitName})
		require.False(c.T, isUnchecked(), "nothing starts it")
	})
}

// Another admin host, or an earlier release, has made the restore.
func TestOldMembersOnClientHostsAreFoundWithoutRecords(t *testing.T) {
	afterLostLocation(t, func(c *remedyCase) {
		for _, h := range c.lostHosts() {
			require.NoError(c.T, os.Remove(h.RecordPath))
		}
		require.NoError(c.T, c.Operator().Site.StateDir().RemoveRestoreRecord())
		c.returnLocation()
		_, isFound := c.oldCluster()
		require.False(c.T, isFound, "no such host is read")

		c.Write(c.Read() + "    db: { hosts: { " + fake.Hosts[0] + ": { etcd_client_files: [] } } }\n")
		d, isFound := c.oldCluster()
		require.True(c.T, isFound)
		require.NotEmpty(c.T, d.Condition(), "only a person knows which cluster is the old one")

		// A cluster that names none of our members is somebody else's.
		c.World.Machines[fake.Hosts[0]].Replace(config.ConfPath, fake.Hosts[2], "10.9.9.9")
		_, isFound = c.oldCluster()
		require.False(c.T, isFound)
	})
}

func TestALostHostWithTheOldIDMayHaveBeenReused(t *testing.T) {
	afterLostLocation(t, func(c *remedyCase) {
		c.returnLocation()
		for _, name := range fake.Hosts[:2] {
			c.World.Machines[name].Replace(config.ConfPath, fake.Hosts[2], "10.9.9.9")
		}
		d, isFound := c.oldCluster()
		require.True(c.T, isFound)
		require.NotEmpty(c.T, d.Condition())
	})
}

// Another admin host has neither the records nor the new inventory, so its majority is the old cluster.
func TestAnOutdatedInventoryTakesNoMemberInUseForAnOldOne(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		c := &remedyCase{Rig: g, newRun: g.Operator}
		outdated := c.Read()
		c.loseLocation()
		added := fake.Hosts[3]
		c.Must(membership.AddMember{Host: added})
		c.returnLocation()
		for _, h := range c.lostHosts() {
			require.NoError(t, os.Remove(h.RecordPath))
		}
		require.NoError(t, c.Operator().Site.StateDir().RemoveRestoreRecord())
		c.Write(outdated + "    db: { hosts: { " + added + ": { etcd_client_files: [] } } }\n")
		d, isFound := c.oldCluster()
		require.False(t, isFound, d.Message)
	})
}
