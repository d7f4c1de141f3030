package procedure_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/etcdrill/etcdrill/internal/testenv"
	"github.com/etcdrill/etcdrill/sop/internal/fake"
	"github.com/etcdrill/etcdrill/sop/plan"
	"github.com/etcdrill/etcdrill/sop/procedure/membership"
	"github.com/etcdrill/etcdrill/sop/state/journal"
	"github.com/etcdrill/etcdrill/sop/view"
)

// moved checks that the cluster is on the target hosts. No other host may be in the endpoint
// lists or the inventory, run etcd, or have member data.
func moved(g *fake.Rig, seqs ...int) {
	g.T.Helper()
	require.Equal(g.T, fake.VotersText(seqs...), g.Roles())
	g.ReferencesName(seqs...)
	require.True(g.T, slices.Contains(seqs, 1+slices.Index(fake.Hosts, view.HostOfURL(g.Etcd().Members[g.Etcd().Leader].PeerURL))), "the leader is one of them")
	for i, h := range fake.Hosts {
		m := g.World.Machines[h]
		if slices.Contains(seqs, i+1) {
			require.Contains(g.T, g.Read(), "        "+h+": { etcd_seq: ")
			continue
		}
		require.NotContains(g.T, g.Read(), "        "+h+":")
		require.Nil(g.T, m.Proc, "etcd on %s", h)
		require.Nil(g.T, m.Files["/data/etcd/member"], "data on %s", h)
	}
}

// watchOver checks after each action how many voters may fail, the numbers of voters and
// learners, and the clients' endpoint lists.
func watchOver(g *fake.Rig, op *fake.Operator, least int) {
	op.On = func(r journal.Record) {
		if r.State != journal.Answered {
			return
		}
		g.World.Mu.Lock()
		defer g.World.Mu.Unlock()
		for _, c := range g.World.Clusters {
			if len(c.Procs) == 0 {
				continue
			}
			n := view.Votes{Voters: len(c.Voters())}
			for _, id := range c.Voters() {
				if !c.Connected(id) {
					n.Dead++
				}
			}
			require.GreaterOrEqual(g.T, n.Spare(), least, "to spare after %s", r.Act)
			require.LessOrEqual(g.T, n.Voters, membership.MaxVoters, "voters after %s", r.Act)
			require.LessOrEqual(g.T, len(c.Members)-n.Voters, 1, "learners after %s", r.Act)
			for _, h := range fake.Hosts {
				living := 0
				content := string(g.World.Machines[h].File("/etc/profile.d/etcdctl.sh").Content)
				if !g.World.Machines[h].On || g.World.Machines[h].Proc == nil || content == "" {
					continue
				}
				for _, e := range c.Members {
					if strings.Contains(content, view.HostOfURL(e.PeerURL)+":2379") {
						require.False(g.T, e.Learner, "after %s clients on %s are told of a learner", r.Act, h)
						if c.Connected(e.ID) {
							living++
						}
					}
				}
				require.GreaterOrEqual(g.T, living, min(2, len(c.Voters()), least+1), "living voters that clients on %s are told of after %s", h, r.Act)
			}
		}
	}
}

func TestMigrate(t *testing.T) {
	testenv.Slow(t)
	for _, c := range []struct {
		from, to []int
		spare    int // minimum throughout the run
	}{
		{[]int{1, 2, 3}, []int{4, 5, 6}, 1},
		{[]int{1, 2, 3}, []int{3, 4, 5}, 1},
		{[]int{1, 2, 3}, []int{6, 2, 4, 1, 5}, 1},
		{[]int{1, 2, 3, 4, 5}, []int{3, 6, 7}, 1},
		{[]int{1, 2, 3, 4, 5}, []int{5, 6, 7, 3, 4}, 2},
		{[]int{1}, []int{2}, 0},
		{[]int{1}, []int{2, 3, 4}, 0},
		{[]int{1, 2, 3}, []int{1, 2, 3, 4, 5}, 1},
		{[]int{1, 2, 3, 4, 5}, []int{1, 2, 3}, 1},
	} {
		t.Run(fmt.Sprint(c.from, " to ", c.to), func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, len(c.from), func(g *fake.Rig) {
				g.UpWith()
				p := fake.To(c.to...)
				op := g.Operator()
				watchOver(g, op, c.spare)
				_, err := op.Do(p)
				require.NoError(g.T, err, op.Transcript())
				g.Settle()
				seqs := slices.Sorted(slices.Values(c.to))
				movedAs(g, c.to, len(c.from), seqs)
				led := 0
				for _, r := range op.Records {
					if r.State == journal.Answered && r.Title == "transfer the leadership" {
						led++
					}
				}
				require.LessOrEqual(g.T, led, 1, "the leadership moves once\n%s", op.Transcript())
				g.NothingToDo(p)
			})
		})
	}
}

// movedAs is like moved for hosts that were not added in address order. Each new member gets
// the next sequence number when it is added.
func movedAs(g *fake.Rig, order []int, before int, seqs []int) {
	g.T.Helper()
	next := before
	text := map[int]string{}
	for _, s := range order {
		n := s
		if s > before {
			next++
			n = next
		}
		text[s] = fmt.Sprintf("%s etcd-%d voter", fake.Hosts[s-1], n)
	}
	var all []string
	for _, s := range seqs {
		all = append(all, text[s])
		require.ElementsMatch(g.T, fake.ClientURLs(seqs...), g.Env(fake.Hosts[s-1]))
		require.Len(g.T, g.Conf(fake.Hosts[s-1]).Initial, len(seqs))
	}
	require.Equal(g.T, strings.Join(all, ", "), g.Roles())
	for i, h := range fake.Hosts {
		m := g.World.Machines[h]
		if slices.Contains(seqs, i+1) {
			require.Contains(g.T, g.Read(), "        "+h+": { etcd_seq: ")
			continue
		}
		require.NotContains(g.T, g.Read(), "        "+h+":")
		require.Nil(g.T, m.Proc, "etcd on %s", h)
		require.Nil(g.T, m.Files["/data/etcd/member"], "data on %s", h)
	}
}

// A dead old member is removed first, because no learner can be promoted until then. After
// that the cluster temporarily tolerates no failure.
func TestMigrateWithOneDead(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		p := fake.To(4, 5, 6)
		op := g.Operator()
		watchOver(g, op, 0)
		_, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		g.Settle()
		moved(g, 4, 5, 6)
		g.NothingToDo(p)
	})
	fake.InFakeTime(t, 5, func(g *fake.Rig) { // two of five are dead; neither blocks the other's removal
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Kill()
		g.World.Machines[fake.Hosts[2]].Kill()
		time.Sleep(6 * time.Second)
		p := fake.To(1, 4, 5, 6, 7)
		op := g.Operator()
		watchOver(g, op, 0)
		_, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		g.Settle()
		moved(g, 1, 4, 5, 6, 7)
		g.NothingToDo(p)
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) { // a dead member that stays must be back first
		g.UpWith()
		g.World.Machines[fake.Hosts[1]].Kill()
		time.Sleep(6 * time.Second)
		g.Refusal(g.Operator(), fake.To(2, 4, 5), "voters-answer")
	})
}

// If the inventory is maintained elsewhere, the plan and the result have the same single patch
// for all added and removed hosts. The inventory file is not changed.
func TestMigrateGivesThePatch(t *testing.T) {
	testenv.Slow(t)
	for _, n := range []int{1, 3} {
		fake.InFakeTime(t, n, func(g *fake.Rig) {
			g.UpWith()
			before := g.Read()
			p := membership.Migrate{Hosts: fake.Hosts[n : 2*n], Stamp: fake.StampNow(), Patient: true}
			op := g.Operator()
			op.Site.Edit = "patch"
			plan, v, err := op.Runner.Explain(context.Background(), p)
			require.NoError(g.T, err)
			patch, err := plan.Patch(v)
			require.NoError(g.T, err)
			require.Equal(g.T, 1, strings.Count(patch, "@@ -"))
			for i := range n {
				require.Contains(g.T, patch, "\n-        "+fake.Hosts[i]+": ")
				require.Contains(g.T, patch, fmt.Sprintf("\n+        %s: { etcd_seq: %d }", fake.Hosts[n+i], n+i+1))
			}
			res, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
			require.Equal(g.T, patch, res.Patch)
			require.Equal(g.T, before, g.Read())

			plan, v, err = g.Operator().Runner.Explain(context.Background(), p)
			require.NoError(g.T, err)
			patch, err = plan.Patch(v)
			require.NoError(g.T, err)
			require.Empty(g.T, patch, "who has it edited here needs none")
		})
	}
}

// If an interrupted migration is rerun with other target hosts, the work begun on the earlier
// targets is rolled back.
func TestMigrateElsewhereMidway(t *testing.T) {
	testenv.Slow(t)
	for _, title := range []string{"write etcd.conf", "promote to voter", "remove the join drop-in", "update etcdctl.sh"} {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.KillAt(fake.To(4, 5, 6), title)
				p := fake.To(3, 7, 6)
				g.Must(p)
				g.Settle()
				require.ElementsMatch(g.T, []string{fake.Hosts[2], fake.Hosts[5], fake.Hosts[6]}, voterHosts(g))
				require.NotContains(g.T, g.Read(), fake.Hosts[3])
				require.Nil(g.T, g.World.Machines[fake.Hosts[3]].Proc)
				g.NothingToDo(p)
			})
		})
	}
}

// A migration that is resumed days later takes a new snapshot before it promotes or removes a
// member.
func TestMigrateGoesOnLater(t *testing.T) {
	testenv.Slow(t)
	for _, title := range []string{"start etcd", "promote to voter", "update etcdctl.sh"} {
		t.Run(title, func(t *testing.T) {
			t.Parallel()
			fake.InFakeTime(t, 3, func(g *fake.Rig) {
				g.UpWith()
				g.KillAt(fake.To(4, 5, 6), title)
				time.Sleep(3 * 24 * time.Hour)
				op, began := g.Operator(), time.Now()
				op.On = func(r journal.Record) {
					if r.State == journal.Recorded && (r.Title == "promote to voter" || strings.HasPrefix(r.Title, "remove member ")) {
						require.True(g.T, op.Site.StateDir().NewestSnapshot(0, op.Site.Now()).Taken.After(began), r.Title)
					}
				}
				_, err := op.Do(fake.To(4, 5, 6))
				require.NoError(g.T, err, op.Transcript())
			})
		})
	}
}

func voterHosts(g *fake.Rig) []string {
	c := g.Etcd()
	var all []string
	for _, id := range c.Voters() {
		all = append(all, view.HostOfURL(c.Members[id].PeerURL))
	}
	return all
}

func TestMigrateRefused(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Refusal(g.Operator(), membership.Migrate{}, "valid-hosts")
		g.Refusal(g.Operator(), membership.Migrate{Hosts: []string{""}}, "valid-hosts")
		g.Refusal(g.Operator(), fake.To(4, 5, 4), "valid-hosts")
		g.Refusal(g.Operator(), membership.Migrate{Hosts: []string{fake.Hosts[3], "a b", fake.Hosts[4]}}, "valid-host"+"s")
		g.Refusal(g.Operator(), fake.To(3, 1, 2), "new-hosts")
		g.Refusal(g.Operator(), fake.To(4), "enough-hosts")
		g.Refusal(g.Operator(), fake.To(2), "enough-hosts")
		g.Refusal(g.Operator(), fake.To(4, 5), "spare")
		g.Refusal(g.Operator(), fake.To(1, 2), "spare")
		g.World.Machines[fake.Hosts[4]].Reach = false
		g.Refusal(g.Operator(), fake.To(4, 5, 6), "reachable")
		g.World.Machines[fake.Hosts[4]].Reach = true
		g.World.Machines[fake.Hosts[5]].Listeners[2380] = "nginx"
		g.Refusal(g.Operator(), fake.To(4, 5, 6), "blank-host")
	})
}

// A member whose peer URL differs from the inventory's is still a member. It must not be
// mistaken for a former member and stopped first.
func TestMigrateFromOtherPeerURLs(t *testing.T) {
	testenv.Slow(t)
	for _, dead := range []bool{false, true} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.Write(fake.InventoryText(3, "", "        etcd_peer_port: 12380\n"))
			g.UpWith()
			g.Write(fake.InventoryText(3, "", "        etcd_peer_port: 2380\n"))
			if dead {
				g.World.Machines[fake.Hosts[0]].Kill()
				time.Sleep(6 * time.Second)
			}
			op := g.Operator()
			op.Runner.Waive = []string{"voters-answer"}
			r := g.Refusal(op, fake.To(4, 5, 6), "inventory-agrees")
			require.Contains(g.T, r.Found, "etcd_peer_port is 2380 in the inventory, and 12380 on")
			require.Contains(g.T, r.Hint.String(), "reloadConfig -settings -restart")
		})
	}
}

// Clients that are connected only to old members are reported before the last old member is
// removed.
func TestMigrateClientsLeftBehind(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const stale, both = "10.10.10.50:4711", "10.10.10.51:4711"
	connect := func(g *fake.Rig) {
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Callers = []string{stale, both, h + ":99", "127.0.0.1:98"}
		}
		for _, h := range fake.Hosts[3:6] {
			g.World.Machines[h].Callers = []string{both}
		}
	}
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		connect(g)
		p := fake.To(4, 5, 6)
		p.Patient = false
		r := g.Refused(g.Operator(), p, "stale-clients")
		require.Contains(g.T, r.Found, "10.10.10.50 (1 connection)")
		require.NotContains(g.T, r.Found, "10.10.10.51")
		require.True(g.T, r.Changed)
		require.Len(g.T, voterHosts(g), 4, "the last old one is still there")

		g.Refused(unaware(g), p, "stale-clients") // also refused from another admin host

		op := g.Operator() // a waiver leaves the clients behind
		op.Runner.Waive = []string{"stale-clients"}
		_, err := op.Do(p)
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, op.Transcript(), "10.10.10.50 (1 connection)", "and named")
		g.Settle()
		moved(g, 4, 5, 6)
	})
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		connect(g)
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State == journal.Waiting && r.Title == "stale-clients" { // the clients restart with the new endpoints
				g.World.Mu.Lock()
				defer g.World.Mu.Unlock()
				for _, h := range fake.Hosts[:3] {
					g.World.Machines[h].Callers = nil
				}
			}
		}
		_, err := op.Do(fake.To(4, 5, 6))
		require.NoError(g.T, err, op.Transcript())
		require.Contains(g.T, op.Transcript(), "10.10.10.50")
		g.Settle()
		moved(g, 4, 5, 6)
	})
	// A client that is connected to only some old members is reported before the last of those
	// is removed, even if another old member stays.
	for _, c := range []struct{ to, knows []int }{
		{[]int{4, 5, 6}, []int{1}},
		{[]int{4, 5, 6}, []int{2}},
		{[]int{1, 4, 5}, []int{2, 3}},
		{[]int{1, 2, 4}, []int{3}},
	} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			var knows []string
			for i, h := range fake.Hosts[:6] {
				if g.World.Machines[h].Callers = []string{both}; slices.Contains(c.knows, i+1) {
					g.World.Machines[h].Callers = []string{both, stale}
					knows = append(knows, h)
				}
			}
			p := fake.To(c.to...)
			p.Patient = false
			r := g.Refused(g.Operator(), p, "stale-clients")
			require.Contains(g.T, r.Found, ": 10.10.10.50 (1 connection)")
			require.NotContains(g.T, r.Found, "10.10.10.51")
			require.Contains(g.T, knows, r.Host)
			require.Contains(g.T, voterHosts(g), r.Host, "it is still there")
		})
	}
}

// A host that is temporarily unreachable is not assumed to have no connected clients.
func TestMigrateStaleClientsOutOfSight(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		for _, h := range fake.Hosts[:3] {
			g.World.Machines[h].Callers = []string{"10.10.10.50:4711"}
		}
		var told []string
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State != journal.Waiting || r.Title != "stale-clients" || !strings.Contains(r.Detail, "10.10.10.50") && !strings.Contains(r.Detail, "cannot be inspected") {
				return
			}
			if len(told) > 0 && r.Detail == told[len(told)-1] { // a long wait repeats its reason
				return
			}
			told = append(told, r.Detail)
			g.World.Mu.Lock()
			defer g.World.Mu.Unlock()
			for _, h := range fake.Hosts[:3] {
				m := g.World.Machines[h]
				m.Reach = len(told) != 1
				if len(told) == 3 { // the clients restart with the new endpoints
					m.Callers = nil
				}
			}
		}
		_, err := op.Do(fake.To(4, 5, 6))
		require.NoError(g.T, err, op.Transcript())
		require.Len(g.T, told, 3, op.Transcript())
		require.Equal(g.T, told[0], told[2])
		g.Settle()
		moved(g, 4, 5, 6)
	})
}

// A member that only the admin host cannot reach still serves other clients, so it is not
// removed as a dead member.
func TestMigrateOneThatIsOutOfReach(t *testing.T) {
	testenv.Slow(t)
	for _, ssh := range []bool{true, false} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.Lead(fake.Hosts[0])
			g.World.Machines[fake.Hosts[2]].Reach = ssh
			for _, p := range []plan.Procedure{fake.To(4, 5, 6), fake.Replace(3, 4)} {
				r := g.Refusal(g.Reaching(fake.Hosts[0], fake.Hosts[1]), p, "silent-members")
				require.Equal(g.T, fake.Hosts[2], r.Host)
				require.Contains(g.T, r.Hint.String(), "-tunnel")
				require.Contains(g.T, r.Risk, "still serves other clients")
			}
		})
	}
}

// If a host cannot be inspected, the clients of its member are unknown. The run refuses before
// any change, and the safeguard can be waived for that host.
func TestMigrateFromOneThatCannotBeLookedAt(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.World.Machines[fake.Hosts[2]].Reach = false
		op := g.Operator()
		op.Runner.Waive = []string{"references-reachable"}
		r := g.Refusal(op, fake.To(4, 5, 6), "stale-clients")
		require.Equal(g.T, fake.Hosts[2], r.Host)
		require.Contains(g.T, r.Hint.String(), "-waive=stale-clients")
		op = g.Operator()
		op.Runner.Waive = []string{"references-reachable", "stale-clients:" + fake.Hosts[2]}
		_, err := op.Do(fake.To(4, 5, 6))
		require.NoError(g.T, err, op.Transcript())
		require.ElementsMatch(g.T, fake.Hosts[3:6], voterHosts(g))
	})
}

// The host of a member that is not in the inventory is not inspected. The run refuses, because
// the member may be running and serving clients.
func TestMigrateFromOneThatIsNotInTheInventory(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		text := g.Read()
		g.Write(regexp.MustCompile(`(?m)^ +`+regexp.QuoteMeta(fake.Hosts[2])+`: .*\n`).ReplaceAllString(text, ""))
		for _, op := range []*fake.Operator{g.Operator(), g.Reaching(fake.Hosts[0], fake.Hosts[1])} {
			r := g.Refusal(op, fake.To(4, 5, 6), "inventory-agrees")
			require.Equal(g.T, fake.Hosts[2], r.Host)
			require.Empty(g.T, r.Risk)
		}
		g.Write(text)
		g.Must(fake.To(4, 5, 6))
	})
}

// A target host may be a removed member that still has its data because the run was
// interrupted. Its data is set aside, and it joins as a new member.
func TestMigrateBackToOneThatWasRemoved(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, elsewhere := range []bool{false, true} {
		fake.InFakeTime(t, 3, func(g *fake.Rig) {
			g.UpWith()
			g.KillAt(fake.To(4, 5, 6), "disable the unit")
			gone := slices.DeleteFunc(slices.Clone(fake.Hosts[:3]), func(h string) bool { return slices.Contains(voterHosts(g), h) })
			require.Len(g.T, gone, 1)
			r := g.Refusal(g.Operator(), membership.AddMember{Host: gone[0]}, "blank-host")
			require.Contains(g.T, r.Hint.String(), "removeMember "+gone[0])
			p := membership.Migrate{Hosts: []string{gone[0], fake.Hosts[4], fake.Hosts[5]}, Stamp: fake.StampNow(), Patient: true}
			op := g.Operator()
			if elsewhere {
				op = unaware(g)
			}
			_, err := op.Do(p)
			require.NoError(g.T, err, op.Transcript())
			g.Settle()
			require.ElementsMatch(g.T, p.Hosts, voterHosts(g))
			require.Len(g.T, g.World.Machines[gone[0]].DirFacts("/data/etcd").Aside, 1)
			if !elsewhere {
				g.NothingToDo(p)
			}
		})
	}
}

// The minimum number of target hosts depends on all members before the migration. It is not
// based only on the members that leave, and it ignores members added by an interrupted run.
func TestMigrateToEnough(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 5, func(g *fake.Rig) {
		g.UpWith()
		r := g.Refusal(g.Operator(), fake.To(1, 2), "enough-hosts")
		require.Contains(g.T, r.Hint.String(), "at least 3 hosts")
	})
	fake.InFakeTime(t, 1, func(g *fake.Rig) { // members added today, but by completed runs
		g.UpWith()
		g.Must(membership.AddMember{Host: fake.Hosts[1]})
		g.Must(membership.AddMember{Host: fake.Hosts[2]})
		g.Refusal(g.Operator(), fake.To(4), "enough-hosts")
	})
	for _, p := range []membership.Migrate{{Hosts: fake.Hosts[1:2]}, {Hosts: fake.Hosts[2:3]}} {
		for _, elsewhere := range []bool{false, true} {
			fake.InFakeTime(t, 1, func(g *fake.Rig) {
				g.UpWith()
				g.KillAt(fake.To(2), "update etcdctl.sh")
				require.Len(g.T, voterHosts(g), 2)
				op := g.Operator()
				if elsewhere {
					op = unaware(g)
				}
				p := membership.Migrate{Hosts: p.Hosts, Stamp: fake.StampNow(), Patient: true}
				_, err := op.Do(p)
				require.NoError(g.T, err, op.Transcript())
				require.Equal(g.T, p.Hosts, voterHosts(g))
			})
		}
	}
}

// The size of a turn does not account for the cost of a learner, so turns is tested on its
// own. The number of voters must stay within the maximum, and must not drop below both the
// initial and the target number.
func TestRelocationBatches(t *testing.T) {
	list := func(n int, prefix string) (all []string) {
		for i := range n {
			all = append(all, fmt.Sprint(prefix, i))
		}
		return all
	}
	for voters := 1; voters <= 7; voters++ {
		for come := range 8 {
			for leave := range voters + 1 {
				left := voters - leave + come
				if left < 1 {
					continue
				}
				r := membership.Relocation{Targets: list(left, "t"), Joining: list(come, "c"), Leaving: list(leave, "l")}
				n, came, gone := voters, 0, 0
				turns := r.Batches(voters)
				for i, turn := range turns {
					n, came = n+len(turn.Joining), came+len(turn.Joining)
					if leave > 0 && left <= 5 {
						require.LessOrEqual(t, n, membership.MaxVoters, "%d voters, %d come, %d leave: %v", voters, come, leave, turns)
					}
					n, gone = n-len(turn.Leaving), gone+len(turn.Leaving)
					if i < len(turns)-1 {
						require.GreaterOrEqual(t, n, min(voters, left, 5), "%d voters, %d come, %d leave: %v", voters, come, leave, turns)
					}
				}
				require.Equal(t, come, came)
				require.Equal(t, leave, gone)
				require.Equal(t, left, n)
			}
		}
	}
}

// Patroni discovers new members only through a running member that it knows. It must never be
// locked out, whichever member it is connected to and however fast the old members are
// removed.
func TestMigrateWithPatroni(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, n := range []int{3, 1} {
		t.Run(fmt.Sprintf("from %d", n), func(t *testing.T) {
			fake.InFakeTime(t, n, func(g *fake.Rig) {
				g.WithClients(n)
				from := len(g.World.Sent)
				g.Must(membership.Migrate{Hosts: fake.Hosts[3:6], Stamp: fake.StampNow(), Patient: true})
				patronisSeeEtcd(g)
				require.Equal(g.T, n == 3, strings.Contains(strings.Join(g.World.Sent[from:], "\n"), "systemctl restart etcd.service"), "with one there is nowhere to go meanwhile, so it is waited for")
			})
		})
	}
}

// Patroni also stays connected if each member is replaced by a separate command.
func TestReplaceAllWithPatroni(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		for i := range 3 {
			g.Must(membership.ReplaceMember{Old: fake.Hosts[i], New: fake.Hosts[3+i], Stamp: fake.StampNow()})
			patronisSeeEtcd(g)
		}
	})
}

// patronisSeeEtcd requires that every Patroni still reaches etcd in its next loop.
func patronisSeeEtcd(g *fake.Rig) {
	g.T.Helper()
	since := time.Now()
	time.Sleep(2 * fake.LoopWait) // two loops of each Patroni, in fake time
	g.World.Mu.Lock()
	defer g.World.Mu.Unlock()
	g.World.Tick()
	for _, h := range fake.PgHosts {
		p := g.World.Machines[h].Patroni
		require.True(g.T, p.Seen.After(since), "Patroni on %s has lost etcd: it knows %v", h, p.Knows)
	}
}

// An inventory that lists only the target hosts does not lead to a second cluster.
func TestMigrateByAnInventoryOfTheNextHosts(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Write("all: {children: {etcd: {hosts: {" + fake.Hosts[3] + ": {etcd_seq: 4}, " + fake.Hosts[4] + ": {etcd_seq: 5}, " + fake.Hosts[5] + ": {etcd_seq: 6}}, vars: {etcd_cluster: etcd}}}}\n")
		require.Contains(g.T, g.Refusal(g.Operator(), fake.To(4, 5, 6), "quorum").Hint.String(), "add the hosts of its current members")
		require.NotEmpty(g.T, g.Refusal(g.Operator(), g.Create(), "moved-away").Risk)
	})
}

// A learner that is not on a target host is removed, even if its host is dead. Its host must
// be in the inventory.
func TestMigrateWithoutALearner(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		old := g.Read()
		g.KillAt(fake.To(4, 5, 6), "promote to voter")
		known := g.Read()
		g.Write(old)
		r := g.Refusal(g.Operator(), fake.To(7, 5, 6), "inventory-agrees")
		require.Equal(g.T, fake.Hosts[3], r.Host)
		g.Write(known)
		g.World.Machines[fake.Hosts[3]].PowerOff()
		time.Sleep(2 * time.Second)
		g.Must(fake.To(7, 5, 6))
		require.ElementsMatch(g.T, fake.Hosts[4:7], voterHosts(g))
	})
}

// A member whose host cannot be inspected is not restarted to make Patroni refresh its member
// list. The run waits for Patroni's periodic refresh instead.
func TestMigrateWithPatroniFromOneThatCannotBeLookedAt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.WithClients(3)
		g.Lead(fake.Hosts[2])
		g.World.Machines[fake.Hosts[2]].Reach = false
		op := g.Operator()
		op.Runner.Waive = []string{"references-reachable:" + fake.Hosts[2], "stale-clients:" + fake.Hosts[2]}
		_, err := op.Do(fake.To(4, 5, 6))
		require.NoError(g.T, err, op.Transcript())
		patronisSeeEtcd(g)
		require.ElementsMatch(g.T, fake.Hosts[3:6], voterHosts(g))
	})
}

// The run does not keep waiting for a member whose host dies during the migration.
func TestMigrateFromOneThatDiesMidway(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Lead(fake.Hosts[0])
		op := g.Operator()
		op.On = func(r journal.Record) {
			if r.State == journal.Answered && r.Title == "transfer the leadership" {
				g.World.Machines[fake.Hosts[1]].PowerOff()
			}
		}
		began := time.Now()
		_, err := op.Do(fake.To(4, 5, 6))
		var r *plan.Refusal
		require.ErrorAs(g.T, err, &r, op.Transcript())
		require.Contains(g.T, r.Hint.String(), "run the same command again")
		require.Less(g.T, time.Since(began), 5*time.Minute)
		op = g.Operator()
		_, err = op.Do(fake.To(4, 5, 6))
		require.NoError(g.T, err, op.Transcript())
	})
}

// A new member that already has the database does not need free space for a second copy.
func TestAddGoesOnWhereTheDataIs(t *testing.T) {
	testenv.Slow(t)
	fake.InFakeTime(t, 3, func(g *fake.Rig) {
		g.UpWith()
		g.Etcd().DBSize = 1 << 30
		g.KillAt(membership.AddMember{Host: fake.Hosts[3]}, "promote to voter")
		g.World.Machines[fake.Hosts[3]].Free = 3 << 29
		g.Must(membership.AddMember{Host: fake.Hosts[3]})
	})
}
