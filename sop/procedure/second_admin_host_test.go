package procedure_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/config"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
)

// The admin host that began adding a member is lost, along with its inventory. The same
// command continues from another admin host, even if the member is already a voter, and
// records the member's own etcd_seq.
func TestAddGoesOnFromAnotherAdminHost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, at := range []string{"add to the inventory", "write etcd.conf", "promote to voter", "remove the join drop-in", "update etcdctl.sh"} {
		t.Run(at, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				before := filepath.Join(fake.TempDir(g.T), "other")
				require.NoError(g.T, os.CopyFS(before, os.DirFS(g.Dir)))
				g.KillAt(membership.AddMember{Host: fake.Hosts[3]}, at)
				want := g.World.Machines[fake.Hosts[3]].File(config.ServerCertPath).Content
				g.Dir = before
				op := g.OperatorAt(before, "admin2")
				_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, fake.VotersText(1, 2, 3, 4), g.Roles())
				g.ReferencesName(1, 2, 3, 4)
				require.Contains(g.T, g.Read(), fake.Hosts[3]+": { etcd_seq: 4 }")
				require.NotContains(g.T, g.World.Machines[fake.Hosts[3]].Files, config.JoinDropInPath)
				if at == "remove the join drop-in" || at == "update etcdctl.sh" {
					require.Equal(g.T, want, g.World.Machines[fake.Hosts[3]].File(config.ServerCertPath).Content, "a voter keeps its certificate")
				}
				g.NothingToDo(membership.AddMember{Host: fake.Hosts[3]})
			})
		})
	}
}

// Wherever a run was interrupted, the same command reaches the same end state from another
// admin host that has the original inventory.
func TestGoesOnFromAnotherAdminHost(t *testing.T) {
	testenv.Slow(t)
	for _, c := range fake.Sweeps() {
		if !slices.Contains([]string{"add to 3", "remove follower", "migrate 3 to 3", "replace", "replace dead"}, c.Name) {
			continue
		}
		t.Run(c.Name, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, c.Hosts, func(g *fake.Rig) {
				c.Prepare(g)
				whole := g.Clone(filepath.Join(fake.TempDir(g.T), "whole"))
				points := whole.Count(c.Procedure(whole)())
				for _, n := range fake.SweepPoints(g, points) {
					cut := g.Clone(filepath.Join(fake.TempDir(g.T), "cut"))
					p := c.Procedure(cut)
					died, at, err := cut.Operator().DieAt(n, p())
					require.NoError(g.T, err)
					require.True(g.T, died)
					cut.Dir = filepath.Join(fake.TempDir(g.T), "other")
					require.NoError(g.T, os.CopyFS(cut.Dir, os.DirFS(g.Dir)))
					cut.Settle()
					op := cut.OperatorAt(cut.Dir, "admin2")
					_, err = op.Do(p())
					require.NoError(g.T, err, "cut off at %+v, then\n%s", at, op.Transcript())
					require.Equal(g.T, whole.Roles(), cut.Roles(), "cut off at %+v", at)
					require.Equal(g.T, whole.Read(), cut.Read(), "cut off at %+v", at)
				}
			})
		})
	}
}

// Two admin hosts share an inventory. The new member is a voter and is in the inventory, so
// only its ID shows that endpoint lists may still need an update.
func TestGoesOnFromAnotherAdminHostWithTheSameInventory(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for safeguard, p := range map[string]plan.Procedure{"no-member-yet": membership.AddMember{Host: fake.Hosts[3]}, "new-hosts": fake.To(1, 2, 3, 4)} {
		t.Run(p.String(), func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.KillAt(p, "remove the join drop-in")
				op := unaware(g)
				_, err := op.Do(p)
				require.NoError(g.T, err, op.Transcript())
				g.ReferencesName(1, 2, 3, 4)
				require.NotContains(g.T, g.World.Machines[fake.Hosts[3]].Files, config.JoinDropInPath)

				late := unaware(g)
				late.Site.Now = func() time.Time { return time.Now().Add(25 * time.Hour) }
				g.Refusal(late, p, safeguard)
			})
		})
	}
}

// unaware returns an operator on another admin host, which has no journals of earlier runs.
func unaware(g *fake.Rig) *fake.Operator {
	g.T.Helper()
	op := g.Other()
	require.NoError(g.T, os.RemoveAll(op.Site.StateDir().RunsDir()))
	return op
}

// Any admin host can detect that members joined recently. So even one that did not add them
// does not lock Patroni out of etcd before Patroni has reloaded the member list.
func TestPatroniKeepsEtcdFromAnotherAdminHost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, at := range []string{"transfer the leadership", "restart etcd, so that Patroni reloads the member list"} {
		t.Run("migrate, cut off at "+at, func(t *testing.T) {
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.WithClients(3)
				g.Lead(fake.Hosts[2])
				g.KillAt(fake.To(4, 5, 6), at)
				require.Equal(g.T, fake.VotersText(1, 2, 3, 4, 5, 6), g.Roles())
				op := unaware(g)
				res, err := op.Do(fake.To(4, 5, 6))
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, "migrate "+strings.Join(fake.Hosts[:6], ","), res.Plan.GiveUp.String(),
					"without the journal, it is not known which voters the migration has added")
				patronisSeeEtcd(g)
				require.Contains(g.T, op.Transcript(), "restart etcd", "Patroni is made to ask")
			})
		})
	}
	t.Run("replace", func(t *testing.T) {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.WithClients(3)
			for i := range 3 {
				op := unaware(g)
				g.Dir = filepath.Dir(op.Site.Inventory)
				_, err := op.Do(membership.ReplaceMember{Old: fake.Hosts[i], New: fake.Hosts[3+i], Stamp: fake.StampNow()})
				require.NoError(g.T, err, op.Transcript())
				patronisSeeEtcd(g)
			}
		})
	})
	t.Run("remove", func(t *testing.T) {
		fake.InFakeTime(t, 1, func(g *fake.Rig) {
			g.WithClients(1)
			for _, h := range fake.Hosts[1:4] {
				g.Must(membership.AddMember{Host: h})
			}
			op := unaware(g)
			_, err := op.Do(membership.RemoveMember{Host: fake.Hosts[0], Stamp: fake.StampNow()})
			require.NoError(g.T, err, op.Transcript())
			patronisSeeEtcd(g)
		})
	})
}

// A user saves the inventory in an editor, which removes the file briefly and then writes it
// in parts. The current run continues, and the user's edit is kept.
func TestInventoryIsSavedMeanwhile(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State != journal.Done || r.Title != "start etcd" {
				return
			}
			text := g.Read() + "# he was here\n"
			require.NoError(g.T, os.Remove(g.Inventory()))
			go func() {
				time.Sleep(320 * time.Millisecond)
				g.Write(text[:len(text)/2])
				time.Sleep(20 * time.Millisecond)
				g.Write(text)
			}()
		}
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, g.Read(), "# he was here")
	})
}

// An inventory that can only be edited by hand is detected before a learner is added.
func TestInventoryToBeEditedByHand(t *testing.T) {
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Write(strings.Replace(g.Read(), "      hosts:\n", "      hosts: &shared\n", 1) + "    monitor: { hosts: *shared }\n")
		r := g.Refusal(g.Operator(), membership.AddMember{Host: fake.Hosts[3]}, "inventory-writable")
		require.Contains(g.T, r.Hint.String(), "-inventory=none")

		op := g.Operator()
		op.Site.Edit = "none"
		_, err := op.Do(membership.AddMember{Host: fake.Hosts[3]})
		require.NoError(g.T, err, op.Transcript())
	})
}
