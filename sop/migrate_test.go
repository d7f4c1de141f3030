package sop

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
)

// to returns a migration to the test hosts with these sequence numbers.
func to(seqs ...int) Migrate {
	p := Migrate{Stamp: stampNow(), Patient: true}
	for _, s := range seqs {
		p.Hosts = append(p.Hosts, hosts[s-1])
	}
	return p
}

// moved checks that the cluster is on the target hosts. No other host may be in the endpoint
// lists or the inventory, run etcd, or have member data.
func (g *ground) moved(seqs ...int) {
	g.t.Helper()
	require.Equal(g.t, votersText(seqs...), g.roles())
	g.referencesName(seqs...)
	require.True(g.t, slices.Contains(seqs, 1+slices.Index(hosts, hostPart(g.etcd().members[g.etcd().leader].peerURL))), "the leader is one of them")
	for i, h := range hosts {
		m := g.w.machines[h]
		if slices.Contains(seqs, i+1) {
			require.Contains(g.t, g.read(), "        "+h+": { etcd_seq: ")
			continue
		}
		require.NotContains(g.t, g.read(), "        "+h+":")
		require.Nil(g.t, m.proc, "etcd on %s", h)
		require.Nil(g.t, m.files["/data/etcd/member"], "data on %s", h)
	}
}

// watchOver checks after each action how many voters may fail, the numbers of voters and
// learners, and the clients' endpoint lists.
func (g *ground) watchOver(op *operator, least int) {
	op.on = func(r Record) {
		if r.State != Answered {
			return
		}
		g.w.mu.Lock()
		defer g.w.mu.Unlock()
		for _, c := range g.w.clusters {
			if len(c.procs) == 0 {
				continue
			}
			n := Votes{Voters: len(c.voters())}
			for _, id := range c.voters() {
				if !c.connected(id) {
					n.Dead++
				}
			}
			require.GreaterOrEqual(g.t, n.Spare(), least, "to spare after %s", r.Act)
			require.LessOrEqual(g.t, n.Voters, mostVoters, "voters after %s", r.Act)
			require.LessOrEqual(g.t, len(c.members)-n.Voters, 1, "learners after %s", r.Act)
			for _, h := range hosts {
				living := 0
				content := string(g.w.machines[h].file("/etc/profile.d/etcdctl.sh").Content)
				if !g.w.machines[h].on || g.w.machines[h].proc == nil || content == "" {
					continue
				}
				for _, e := range c.members {
					if strings.Contains(content, hostPart(e.peerURL)+":2379") {
						require.False(g.t, e.learner, "after %s clients on %s are told of a learner", r.Act, h)
						if c.connected(e.id) {
							living++
						}
					}
				}
				require.GreaterOrEqual(g.t, living, min(2, len(c.voters()), least+1), "living voters that clients on %s are told of after %s", h, r.Act)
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
			bubble(t, len(c.from), func(g *ground) {
				g.up()
				p := to(c.to...)
				op := g.operator()
				g.watchOver(op, c.spare)
				_, err := op.do(p)
				require.NoError(g.t, err, op.story())
				g.settle()
				seqs := slices.Sorted(slices.Values(c.to))
				g.movedAs(c.to, len(c.from), seqs)
				led := 0
				for _, r := range op.records {
					if r.State == Answered && r.Title == "transfer the leadership" {
						led++
					}
				}
				require.LessOrEqual(g.t, led, 1, "the leadership moves once\n%s", op.story())
				g.nothingToDo(p)
			})
		})
	}
}

// movedAs is like moved for hosts that were not added in address order. Each new member gets
// the next sequence number when it is added.
func (g *ground) movedAs(order []int, before int, seqs []int) {
	g.t.Helper()
	next := before
	text := map[int]string{}
	for _, s := range order {
		n := s
		if s > before {
			next++
			n = next
		}
		text[s] = fmt.Sprintf("%s etcd-%d voter", hosts[s-1], n)
	}
	var all []string
	for _, s := range seqs {
		all = append(all, text[s])
		require.ElementsMatch(g.t, clientURLs(seqs...), g.env(hosts[s-1]))
		require.Len(g.t, g.conf(hosts[s-1]).Initial, len(seqs))
	}
	require.Equal(g.t, strings.Join(all, ", "), g.roles())
	for i, h := range hosts {
		m := g.w.machines[h]
		if slices.Contains(seqs, i+1) {
			require.Contains(g.t, g.read(), "        "+h+": { etcd_seq: ")
			continue
		}
		require.NotContains(g.t, g.read(), "        "+h+":")
		require.Nil(g.t, m.proc, "etcd on %s", h)
		require.Nil(g.t, m.files["/data/etcd/member"], "data on %s", h)
	}
}

// A dead old member is removed first, because no learner can be promoted until then. After
// that the cluster temporarily tolerates no failure.
func TestMigrateWithOneDead(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[1]].kill()
		time.Sleep(6 * time.Second)
		p := to(4, 5, 6)
		op := g.operator()
		g.watchOver(op, 0)
		_, err := op.do(p)
		require.NoError(g.t, err, op.story())
		g.settle()
		g.moved(4, 5, 6)
		g.nothingToDo(p)
	})
	bubble(t, 5, func(g *ground) { // two of five are dead; neither blocks the other's removal
		g.up()
		g.w.machines[hosts[1]].kill()
		g.w.machines[hosts[2]].kill()
		time.Sleep(6 * time.Second)
		p := to(1, 4, 5, 6, 7)
		op := g.operator()
		g.watchOver(op, 0)
		_, err := op.do(p)
		require.NoError(g.t, err, op.story())
		g.settle()
		g.moved(1, 4, 5, 6, 7)
		g.nothingToDo(p)
	})
	bubble(t, 3, func(g *ground) { // a dead member that stays must be back first
		g.up()
		g.w.machines[hosts[1]].kill()
		time.Sleep(6 * time.Second)
		g.refusal(g.operator(), to(2, 4, 5), "voters-answer")
	})
}

// If the inventory is maintained elsewhere, the plan and the result have the same single patch
// for all added and removed hosts. The inventory file is not changed.
func TestMigrateGivesThePatch(t *testing.T) {
	testenv.Slow(t)
	for _, n := range []int{1, 3} {
		bubble(t, n, func(g *ground) {
			g.up()
			before := g.read()
			p := Migrate{Hosts: hosts[n : 2*n], Stamp: stampNow(), Patient: true}
			op := g.operator()
			op.Site.Edit = "patch"
			plan, v, err := op.Runner.Explain(context.Background(), p)
			require.NoError(g.t, err)
			patch, err := plan.Patch(v)
			require.NoError(g.t, err)
			require.Equal(g.t, 1, strings.Count(patch, "@@ -"))
			for i := range n {
				require.Contains(g.t, patch, "\n-        "+hosts[i]+": ")
				require.Contains(g.t, patch, fmt.Sprintf("\n+        %s: { etcd_seq: %d }", hosts[n+i], n+i+1))
			}
			res, err := op.do(p)
			require.NoError(g.t, err, op.story())
			require.Equal(g.t, patch, res.Patch)
			require.Equal(g.t, before, g.read())

			plan, v, err = g.operator().Runner.Explain(context.Background(), p)
			require.NoError(g.t, err)
			patch, err = plan.Patch(v)
			require.NoError(g.t, err)
			require.Empty(g.t, patch, "who has it edited here needs none")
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
			bubble(t, 3, func(g *ground) {
				g.up()
				g.killAt(to(4, 5, 6), title)
				p := to(3, 7, 6)
				g.must(p)
				g.settle()
				require.ElementsMatch(g.t, []string{hosts[2], hosts[5], hosts[6]}, g.voterHosts())
				require.NotContains(g.t, g.read(), hosts[3])
				require.Nil(g.t, g.w.machines[hosts[3]].proc)
				g.nothingToDo(p)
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
			bubble(t, 3, func(g *ground) {
				g.up()
				g.killAt(to(4, 5, 6), title)
				time.Sleep(3 * 24 * time.Hour)
				op, began := g.operator(), time.Now()
				op.on = func(r Record) {
					if r.State == Recorded && (r.Title == "promote to voter" || strings.HasPrefix(r.Title, "remove member ")) {
						require.True(g.t, op.Site.newestSnapshot(0).Taken.After(began), r.Title)
					}
				}
				_, err := op.do(to(4, 5, 6))
				require.NoError(g.t, err, op.story())
			})
		})
	}
}

func (g *ground) voterHosts() []string {
	c := g.etcd()
	var all []string
	for _, id := range c.voters() {
		all = append(all, hostPart(c.members[id].peerURL))
	}
	return all
}

func TestMigrateRefused(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.refusal(g.operator(), Migrate{}, "valid-hosts")
		g.refusal(g.operator(), Migrate{Hosts: []string{""}}, "valid-hosts")
		g.refusal(g.operator(), to(4, 5, 4), "valid-hosts")
		g.refusal(g.operator(), Migrate{Hosts: []string{hosts[3], "a b", hosts[4]}}, "valid-host"+"s")
		g.refusal(g.operator(), to(3, 1, 2), "new-hosts")
		g.refusal(g.operator(), to(4), "enough-hosts")
		g.refusal(g.operator(), to(2), "enough-hosts")
		g.refusal(g.operator(), to(4, 5), "spare")
		g.refusal(g.operator(), to(1, 2), "spare")
		g.w.machines[hosts[4]].reach = false
		g.refusal(g.operator(), to(4, 5, 6), "reachable")
		g.w.machines[hosts[4]].reach = true
		g.w.machines[hosts[5]].listeners[2380] = "nginx"
		g.refusal(g.operator(), to(4, 5, 6), "blank-host")
	})
}

// A member whose peer URL differs from the inventory's is still a member. It must not be
// mistaken for a former member and stopped first.
func TestMigrateFromOtherPeerURLs(t *testing.T) {
	testenv.Slow(t)
	for _, dead := range []bool{false, true} {
		bubble(t, 3, func(g *ground) {
			g.write(inventoryText(3, "", "        etcd_peer_port: 12380\n"))
			g.up()
			g.write(inventoryText(3, "", "        etcd_peer_port: 2380\n"))
			if dead {
				g.w.machines[hosts[0]].kill()
				time.Sleep(6 * time.Second)
			}
			op := g.operator()
			op.Runner.Waive = []string{"voters-answer"}
			r := g.refusal(op, to(4, 5, 6), "no-member")
			require.Contains(g.t, r.Found, "its peer URL is https://"+r.Host+":12380")
			require.Contains(g.t, r.Hint, "etcd_peer_port")
		})
	}
}

// Clients that are connected only to old members are reported before the last old member is
// removed.
func TestMigrateClientsLeftBehind(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	const stale, both = "10.10.10.50:4711", "10.10.10.51:4711"
	connect := func(g *ground) {
		for _, h := range hosts[:3] {
			g.w.machines[h].callers = []string{stale, both, h + ":99", "127.0.0.1:98"}
		}
		for _, h := range hosts[3:6] {
			g.w.machines[h].callers = []string{both}
		}
	}
	bubble(t, 3, func(g *ground) {
		g.up()
		connect(g)
		p := to(4, 5, 6)
		p.Patient = false
		r := g.refused(g.operator(), p, "stale-clients")
		require.Contains(g.t, r.Found, "10.10.10.50 (1 connection)")
		require.NotContains(g.t, r.Found, "10.10.10.51")
		require.True(g.t, r.Changed)
		require.Len(g.t, g.voterHosts(), 4, "the last old one is still there")

		g.refused(g.unaware(), p, "stale-clients") // also refused from another admin host

		op := g.operator() // a waiver leaves the clients behind
		op.Runner.Waive = []string{"stale-clients"}
		_, err := op.do(p)
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, op.story(), "10.10.10.50 (1 connection)", "and named")
		g.settle()
		g.moved(4, 5, 6)
	})
	bubble(t, 3, func(g *ground) {
		g.up()
		connect(g)
		op := g.operator()
		op.on = func(r Record) {
			if r.State == Waiting && r.Title == "stale-clients" { // the clients restart with the new endpoints
				g.w.mu.Lock()
				defer g.w.mu.Unlock()
				for _, h := range hosts[:3] {
					g.w.machines[h].callers = nil
				}
			}
		}
		_, err := op.do(to(4, 5, 6))
		require.NoError(g.t, err, op.story())
		require.Contains(g.t, op.story(), "10.10.10.50")
		g.settle()
		g.moved(4, 5, 6)
	})
	// A client that is connected to only some old members is reported before the last of those
	// is removed, even if another old member stays.
	for _, c := range []struct{ to, knows []int }{
		{[]int{4, 5, 6}, []int{1}},
		{[]int{4, 5, 6}, []int{2}},
		{[]int{1, 4, 5}, []int{2, 3}},
		{[]int{1, 2, 4}, []int{3}},
	} {
		bubble(t, 3, func(g *ground) {
			g.up()
			var knows []string
			for i, h := range hosts[:6] {
				if g.w.machines[h].callers = []string{both}; slices.Contains(c.knows, i+1) {
					g.w.machines[h].callers = []string{both, stale}
					knows = append(knows, h)
				}
			}
			p := to(c.to...)
			p.Patient = false
			r := g.refused(g.operator(), p, "stale-clients")
			require.Contains(g.t, r.Found, ": 10.10.10.50 (1 connection)")
			require.NotContains(g.t, r.Found, "10.10.10.51")
			require.Contains(g.t, knows, r.Host)
			require.Contains(g.t, g.voterHosts(), r.Host, "it is still there")
		})
	}
}

// A host that is temporarily unreachable is not assumed to have no connected clients.
func TestMigrateStaleClientsOutOfSight(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		for _, h := range hosts[:3] {
			g.w.machines[h].callers = []string{"10.10.10.50:4711"}
		}
		var told []string
		op := g.operator()
		op.on = func(r Record) {
			if r.State != Waiting || r.Title != "stale-clients" || !strings.Contains(r.Detail, "10.10.10.50") && !strings.Contains(r.Detail, "cannot be inspected") {
				return
			}
			told = append(told, r.Detail)
			g.w.mu.Lock()
			defer g.w.mu.Unlock()
			for _, h := range hosts[:3] {
				m := g.w.machines[h]
				m.reach = len(told) != 1
				if len(told) == 3 { // the clients restart with the new endpoints
					m.callers = nil
				}
			}
		}
		_, err := op.do(to(4, 5, 6))
		require.NoError(g.t, err, op.story())
		require.Len(g.t, told, 3, op.story())
		require.Equal(g.t, told[0], told[2])
		g.settle()
		g.moved(4, 5, 6)
	})
}

// A member that only the admin host cannot reach still serves other clients, so it is not
// removed as a dead member.
func TestMigrateOneThatIsOutOfReach(t *testing.T) {
	testenv.Slow(t)
	for _, ssh := range []bool{true, false} {
		bubble(t, 3, func(g *ground) {
			g.up()
			g.lead(hosts[0])
			g.w.machines[hosts[2]].reach = ssh
			for _, p := range []Procedure{to(4, 5, 6), replace(3, 4)} {
				r := g.refusal(g.reaching(hosts[0], hosts[1]), p, "silent-members")
				require.Equal(g.t, hosts[2], r.Host)
				require.Contains(g.t, r.Hint, "-tunnel")
				require.Contains(g.t, r.Risk, "still serves other clients")
			}
		})
	}
}

// If a host cannot be inspected, the clients of its member are unknown. The run refuses before
// any change, and the safeguard can be waived for that host.
func TestMigrateFromOneThatCannotBeLookedAt(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.w.machines[hosts[2]].reach = false
		op := g.operator()
		op.Runner.Waive = []string{"references-reachable"}
		r := g.refusal(op, to(4, 5, 6), "stale-clients")
		require.Equal(g.t, hosts[2], r.Host)
		require.Contains(g.t, r.Hint, "-waive=stale-clients")
		op = g.operator()
		op.Runner.Waive = []string{"references-reachable", "stale-clients:" + hosts[2]}
		_, err := op.do(to(4, 5, 6))
		require.NoError(g.t, err, op.story())
		require.ElementsMatch(g.t, hosts[3:6], g.voterHosts())
	})
}

// The host of a member that is not in the inventory is not inspected. The run refuses, because
// the member may be running and serving clients.
func TestMigrateFromOneThatIsNotInTheInventory(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		text := g.read()
		g.write(regexp.MustCompile(`(?m)^ +`+regexp.QuoteMeta(hosts[2])+`: .*\n`).ReplaceAllString(text, ""))
		for _, op := range []*operator{g.operator(), g.reaching(hosts[0], hosts[1])} {
			r := g.refusal(op, to(4, 5, 6), "inventory-agrees")
			require.Equal(g.t, hosts[2], r.Host)
			require.Empty(g.t, r.Risk)
		}
		g.write(text)
		g.must(to(4, 5, 6))
	})
}

// A target host may be a removed member that still has its data because the run was
// interrupted. Its data is set aside, and it joins as a new member.
func TestMigrateBackToOneThatWasRemoved(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	for _, elsewhere := range []bool{false, true} {
		bubble(t, 3, func(g *ground) {
			g.up()
			g.killAt(to(4, 5, 6), "disable the unit")
			gone := slices.DeleteFunc(slices.Clone(hosts[:3]), func(h string) bool { return slices.Contains(g.voterHosts(), h) })
			require.Len(g.t, gone, 1)
			r := g.refusal(g.operator(), AddMember{Host: gone[0]}, "blank-host")
			require.Contains(g.t, r.Hint, "removeMember "+gone[0])
			p := Migrate{Hosts: []string{gone[0], hosts[4], hosts[5]}, Stamp: stampNow(), Patient: true}
			op := g.operator()
			if elsewhere {
				op = g.unaware()
			}
			_, err := op.do(p)
			require.NoError(g.t, err, op.story())
			g.settle()
			require.ElementsMatch(g.t, p.Hosts, g.voterHosts())
			require.Len(g.t, g.w.machines[gone[0]].dirFacts("/data/etcd").Aside, 1)
			if !elsewhere {
				g.nothingToDo(p)
			}
		})
	}
}

// The minimum number of target hosts depends on all members before the migration. It is not
// based only on the members that leave, and it ignores members added by an interrupted run.
func TestMigrateToEnough(t *testing.T) {
	t.Parallel()
	bubble(t, 5, func(g *ground) {
		g.up()
		r := g.refusal(g.operator(), to(1, 2), "enough-hosts")
		require.Contains(g.t, r.Hint, "at least 3 hosts")
	})
	bubble(t, 1, func(g *ground) { // members added today, but by completed runs
		g.up()
		g.must(AddMember{Host: hosts[1]})
		g.must(AddMember{Host: hosts[2]})
		g.refusal(g.operator(), to(4), "enough-hosts")
	})
	for _, p := range []Migrate{{Hosts: hosts[1:2]}, {Hosts: hosts[2:3]}} {
		for _, elsewhere := range []bool{false, true} {
			bubble(t, 1, func(g *ground) {
				g.up()
				g.killAt(to(2), "update etcdctl.sh")
				require.Len(g.t, g.voterHosts(), 2)
				op := g.operator()
				if elsewhere {
					op = g.unaware()
				}
				p := Migrate{Hosts: p.Hosts, Stamp: stampNow(), Patient: true}
				_, err := op.do(p)
				require.NoError(g.t, err, op.story())
				require.Equal(g.t, p.Hosts, g.voterHosts())
			})
		}
	}
}

// The size of a turn does not account for the cost of a learner, so turns is tested on its
// own. The number of voters must stay within the maximum, and must not drop below both the
// initial and the target number.
func TestTurns(t *testing.T) {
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
				r := relocation{to: list(left, "t"), come: list(come, "c"), leave: list(leave, "l")}
				n, came, gone := voters, 0, 0
				turns := r.turns(voters)
				for i, turn := range turns {
					n, came = n+len(turn.come), came+len(turn.come)
					if leave > 0 && left <= 5 {
						require.LessOrEqual(t, n, mostVoters, "%d voters, %d come, %d leave: %v", voters, come, leave, turns)
					}
					n, gone = n-len(turn.leave), gone+len(turn.leave)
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
			bubble(t, n, func(g *ground) {
				g.withClients(n)
				from := len(g.w.sent)
				g.must(Migrate{Hosts: hosts[3:6], Stamp: stampNow(), Patient: true})
				g.patronisSeeEtcd()
				require.Equal(g.t, n == 3, strings.Contains(strings.Join(g.w.sent[from:], "\n"), "systemctl restart etcd.service"), "with one there is nowhere to go meanwhile, so it is waited for")
			})
		})
	}
}

// Patroni also stays connected if each member is replaced by a separate command.
func TestReplaceAllWithPatroni(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		for i := range 3 {
			g.must(ReplaceMember{Old: hosts[i], New: hosts[3+i], Stamp: stampNow()})
			g.patronisSeeEtcd()
		}
	})
}

// patronisSeeEtcd requires that every Patroni still reaches etcd in its next loop.
func (g *ground) patronisSeeEtcd() {
	g.t.Helper()
	since := time.Now()
	time.Sleep(2 * loopWait) // two loops of each Patroni, in fake time
	g.w.mu.Lock()
	defer g.w.mu.Unlock()
	g.w.tick()
	for _, h := range pgHosts {
		p := g.w.machines[h].patroni
		require.True(g.t, p.seen.After(since), "Patroni on %s has lost etcd: it knows %v", h, p.knows)
	}
}

// An inventory that lists only the target hosts does not lead to a second cluster.
func TestMigrateByAnInventoryOfTheNextHosts(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.write("all: {children: {etcd: {hosts: {" + hosts[3] + ": {etcd_seq: 4}, " + hosts[4] + ": {etcd_seq: 5}, " + hosts[5] + ": {etcd_seq: 6}}, vars: {etcd_cluster: etcd}}}}\n")
		require.Contains(g.t, g.refusal(g.operator(), to(4, 5, 6), "quorum").Hint, "add the hosts of its current members")
		require.NotEmpty(g.t, g.refusal(g.operator(), g.create(), "moved-away").Risk)
	})
}

// A learner that is not on a target host is removed, even if its host is dead. Its host must
// be in the inventory.
func TestMigrateWithoutALearner(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		old := g.read()
		g.killAt(to(4, 5, 6), "promote to voter")
		known := g.read()
		g.write(old)
		r := g.refusal(g.operator(), to(7, 5, 6), "inventory-agrees")
		require.Equal(g.t, hosts[3], r.Host)
		g.write(known)
		g.w.machines[hosts[3]].powerOff()
		time.Sleep(2 * time.Second)
		g.must(to(7, 5, 6))
		require.ElementsMatch(g.t, hosts[4:7], g.voterHosts())
	})
}

// A member whose host cannot be inspected is not restarted to make Patroni refresh its member
// list. The run waits for Patroni's periodic refresh instead.
func TestMigrateWithPatroniFromOneThatCannotBeLookedAt(t *testing.T) {
	testenv.Slow(t)
	t.Parallel()
	bubble(t, 3, func(g *ground) {
		g.withClients(3)
		g.lead(hosts[2])
		g.w.machines[hosts[2]].reach = false
		op := g.operator()
		op.Runner.Waive = []string{"references-reachable:" + hosts[2], "stale-clients:" + hosts[2]}
		_, err := op.do(to(4, 5, 6))
		require.NoError(g.t, err, op.story())
		g.patronisSeeEtcd()
		require.ElementsMatch(g.t, hosts[3:6], g.voterHosts())
	})
}

// The run does not keep waiting for a member whose host dies during the migration.
func TestMigrateFromOneThatDiesMidway(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.lead(hosts[0])
		op := g.operator()
		op.on = func(r Record) {
			if r.State == Answered && r.Title == "transfer the leadership" {
				g.w.machines[hosts[1]].powerOff()
			}
		}
		began := time.Now()
		_, err := op.do(to(4, 5, 6))
		var r *Refusal
		require.ErrorAs(g.t, err, &r, op.story())
		require.Contains(g.t, r.Hint, "run the same command again")
		require.Less(g.t, time.Since(began), 5*time.Minute)
		op = g.operator()
		_, err = op.do(to(4, 5, 6))
		require.NoError(g.t, err, op.story())
	})
}

// A new member that already has the database does not need free space for a second copy.
func TestAddGoesOnWhereTheDataIs(t *testing.T) {
	testenv.Slow(t)
	bubble(t, 3, func(g *ground) {
		g.up()
		g.etcd().dbSize = 1 << 30
		g.killAt(AddMember{Host: hosts[3]}, "promote to voter")
		g.w.machines[hosts[3]].free = 3 << 29
		g.must(AddMember{Host: hosts[3]})
	})
}
