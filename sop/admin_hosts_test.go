package sop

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
)

// The admin host that began adding a member is lost, along with its inventory. The same
// command continues from another admin host, even if the member is already a voter, and
// records the member's own etcd_seq.
func TestAddGoesOnFromAnotherAdminHost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, at := range []string{"add to the inventory", "write etcd.conf", "promote to voter", "remove the join drop-in", "update etcdctl.sh"} {
		t.Run(at, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				before := filepath.Join(scratch(g.t), "other")
				require.NoError(g.t, os.CopyFS(before, os.DirFS(g.dir)))
				g.killAt(AddMember{Host: hosts[3]}, at)
				want := g.w.machines[hosts[3]].file(config.ServerCertPath).Content
				g.dir = before
				op := g.operatorAt(before, "admin2")
				_, err := op.do(AddMember{Host: hosts[3]})
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, votersText(1, 2, 3, 4), g.roles())
				g.referencesName(1, 2, 3, 4)
				require.Contains(g.t, g.read(), hosts[3]+": { etcd_seq: 4 }")
				require.NotContains(g.t, g.w.machines[hosts[3]].files, config.JoinDropInPath)
				if at == "remove the join drop-in" || at == "update etcdctl.sh" {
					require.Equal(g.t, want, g.w.machines[hosts[3]].file(config.ServerCertPath).Content, "a voter keeps its certificate")
				}
				g.nothingToDo(AddMember{Host: hosts[3]})
			})
		})
	}
}

// Wherever a run was interrupted, the same command reaches the same end state from another
// admin host that has the original inventory.
func TestGoesOnFromAnotherAdminHost(t *testing.T) {
	testenv.Slow(t)
	for _, c := range sweeps() {
		if !slices.Contains([]string{"add to 3", "remove follower", "migrate 3 to 3", "replace", "replace dead"}, c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			bubble(t, c.hosts, func(g *ground) {
				c.prepare(g)
				whole := g.clone(filepath.Join(scratch(g.t), "whole"))
				points := whole.count(c.procedure(whole)())
				for _, n := range swept(g, points) {
					cut := g.clone(filepath.Join(scratch(g.t), "cut"))
					p := c.procedure(cut)
					died, at, err := cut.operator().dieAt(n, p())
					require.NoError(g.t, err)
					require.True(g.t, died)
					cut.dir = filepath.Join(scratch(g.t), "other")
					require.NoError(g.t, os.CopyFS(cut.dir, os.DirFS(g.dir)))
					cut.settle()
					op := cut.operatorAt(cut.dir, "admin2")
					_, err = op.do(p())
					require.NoError(g.t, err, "cut off at %+v, then\n%s", at, op.story())
					require.Equal(g.t, whole.roles(), cut.roles(), "cut off at %+v", at)
					require.Equal(g.t, whole.read(), cut.read(), "cut off at %+v", at)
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
	for safeguard, p := range map[string]Procedure{"no-member-yet": AddMember{Host: hosts[3]}, "new-hosts": to(1, 2, 3, 4)} {
		t.Run(p.String(), func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.up()
				g.killAt(p, "remove the join drop-in")
				op := g.unaware()
				_, err := op.do(p)
				require.NoError(g.t, err, op.story())
				g.referencesName(1, 2, 3, 4)
				require.NotContains(g.t, g.w.machines[hosts[3]].files, config.JoinDropInPath)

				late := g.unaware()
				late.Site.Now = func() time.Time { return time.Now().Add(25 * time.Hour) }
				g.refusal(late, p, safeguard)
			})
		})
	}
}

// unaware returns an operator on another admin host, which has no journals of earlier runs.
func (g *ground) unaware() *operator {
	g.t.Helper()
	op := g.other()
	require.NoError(g.t, os.RemoveAll(op.Site.RunsDir()))
	return op
}

// Any admin host can detect that members joined recently. So even one that did not add them
// does not lock Patroni out of etcd before Patroni has reloaded the member list.
func TestPatroniKeepsEtcdFromAnotherAdminHost(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, at := range []string{"transfer the leadership", "restart etcd, so that Patroni reloads the member list"} {
		t.Run("migrate, cut off at "+at, func(t *testing.T) {
			bubble(t, 3, func(g *ground) {
				g.withClients(3)
				g.lead(hosts[2])
				g.killAt(to(4, 5, 6), at)
				require.Equal(g.t, votersText(1, 2, 3, 4, 5, 6), g.roles())
				op := g.unaware()
				res, err := op.do(to(4, 5, 6))
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, "migrate "+strings.Join(hosts[:3], ","), res.Plan.GiveUp)
				g.patronisSeeEtcd()
				require.Contains(g.t, op.story(), "restart etcd", "Patroni is made to ask")
			})
		})
	}
	t.Run("replace", func(t *testing.T) {
		bubble(t, 3, func(g *ground) {
			g.withClients(3)
			for i := range 3 {
				op := g.unaware()
				g.dir = filepath.Dir(op.Site.Inventory)
				_, err := op.do(ReplaceMember{Old: hosts[i], New: hosts[3+i], Stamp: stampNow()})
				require.NoError(g.t, err, op.story())
				g.patronisSeeEtcd()
			}
		})
	})
	t.Run("remove", func(t *testing.T) {
		bubble(t, 1, func(g *ground) {
			g.withClients(1)
			for _, h := range hosts[1:4] {
				g.must(AddMember{Host: h})
			}
			op := g.unaware()
			_, err := op.do(RemoveMember{Host: hosts[0], Stamp: stampNow()})
			require.NoError(g.t, err, op.story())
			g.patronisSeeEtcd()
		})
	})
}

// A user saves the inventory in an editor, which removes the file briefly and then writes it
// in parts. The current run continues, and the user's edit is kept.
func TestInventoryIsSavedMeanwhile(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		op := g.operator()
		op.on = func(r Record) {
			if r.State != Done || r.Title != "start etcd" {
				return
			}
			text := g.read() + "# he was here\n"
			require.NoError(g.t, os.Remove(g.inventory()))
			go func() {
				time.Sleep(320 * time.Millisecond)
				g.write(text[:len(text)/2])
				time.Sleep(20 * time.Millisecond)
				g.write(text)
			}()
		}
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, g.read(), "# he was here")
	})
}

// An inventory that can only be edited by hand is detected before a learner is added.
func TestInventoryToBeEditedByHand(t *testing.T) {
	bubble(t, 3, func(g *ground) {
		g.up()
		g.write(strings.Replace(g.read(), "      hosts:\n", "      hosts: &shared\n", 1) + "    monitor: { hosts: *shared }\n")
		r := g.refusal(g.operator(), AddMember{Host: hosts[3]}, "inventory-writable")
		require.Contains(g.t, r.Hint, "-inventory=none")

		op := g.operator()
		op.Site.Edit = "none"
		_, err := op.do(AddMember{Host: hosts[3]})
		require.NoError(g.t, err, op.story())
	})
}
